/**
 * The dashboard's page for one rotation: its phases and progress, the next step, its blockers, what Rollcall could not
 * verify, and who still uses the old version.
 */
import { citeCommand } from '@rollcall/core/internal/fixes';
import { chooseProfile } from '@rollcall/core/internal/kind-profiles';
import { describePass } from '@rollcall/core/internal/pass-wording';
import type { RotationStatus } from '@rollcall/protocol';
import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Card } from '../ui/card.tsx';
import { formatNumber } from '../ui/format.ts';
import { Loaded } from '../ui/loaded.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';
import { WithCharts } from '../ui/with-charts.tsx';
import { Blockers } from './blockers.tsx';
import { CutoverNotice } from './cutover-notice.tsx';
import { isRunning, kindOf, newOf, oldOf, stateOf, titleOf } from './describe-rotation.ts';
import { fewBlockers, groupsOf } from './group-blockers.ts';
import { Issuers } from './issuers.tsx';
import { LeftBehind } from './left-behind.tsx';
import { Interventions, NextStep, ReportHint } from './next-step.tsx';
import { OldVersionUsers } from './old-version-users.tsx';
import { RefusedCallers } from './refused-callers.tsx';
import { Timeline } from './timeline.tsx';
import { UnrevokedNotice } from './unrevoked-notice.tsx';
import { VerificationNotice } from './verification-notice.tsx';

const LISTED_BLOCKERS = 25;

/** Shows a rotation. `id` is the rotation's id, or the name of a secret, which selects its newest rotation. */
export function RotationPage({ id }: { readonly id: string }) {
  const query = useQuery('showRotation', 'rotations', { params: { id }, query: fewBlockers });
  const secrets = useQuery('listSecrets', 'rotations');
  const status = query.data;
  return (
    <Page title="Rotation" {...(status && headingOf(status))}>
      <Loaded query={query}>
        {(loaded) => (
          <>
            <VerificationNotice status={loaded} />
            <CutoverNotice status={loaded} />
            <UnrevokedNotice status={loaded} />
            <LeftBehind status={loaded} />
            <div class="card">
              <Timeline rotation={loaded.rotation} />
              <PassNote status={loaded} />
              {isRunning(loaded.rotation) && <Progress status={loaded} />}
              {isRunning(loaded.rotation) && <NextStep status={loaded} />}
              <ReportHint rotation={loaded.rotation} />
            </div>
            <Issuers secrets={[{ ...loaded, name: loaded.rotation.secret }]} />
            <Loaded query={secrets}>
              {(list) =>
                list.secrets
                  .filter(({ name }) => name === loaded.rotation.secret)
                  .map((secret) => <RefusedCallers key={secret.name} secret={secret} />)
              }
            </Loaded>
            {isRunning(loaded.rotation) ? <Evidence status={loaded} /> : <Unverified status={loaded} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

/**
 * For a database rotation in two passes (to a temporary login, then back to the original one), says which pass this is
 * and links to the other. The status calls a pass `leg`.
 */
function PassNote({ status: { rotation, leg } }: { readonly status: RotationStatus }) {
  if (leg === undefined) return null;
  const { number, other, login } = leg;
  const text = describePass({ rotation, leg: { ...leg, login: '{login}' } });
  return (
    <p>
      <Prose text={`Pass ${text}.`} fill={(part) => part.replace('{login}', () => login)} />{' '}
      {other !== undefined && <a href={links.rotation(other)}>Show pass {number === 1 ? 2 : 1}</a>}
    </p>
  );
}

const reasons = { planned: 'Planned rotation', leak: 'Rotation after a leak', rehearsal: 'Rehearsal' } as const;

function headingOf(status: RotationStatus) {
  const { rotation, verifyUntil } = status;
  const [tone, state] = stateOf(status);
  return {
    title: titleOf(rotation),
    badge: <Badge tone={tone}>{state}</Badge>,
    subtitle: (
      <>
        {reasons[rotation.reason]}, started <Age time={rotation.startedAt} />
        {isRunning(rotation) && verifyUntil !== null && (
          <>
            {' '}
            · deadline for {oldOf(rotation)}: <Age time={verifyUntil} />
          </>
        )}{' '}
        · <a href={links.audit({ target: rotation.secret })}>audit log</a>
      </>
    ),
    actions: <Interventions status={status} />,
  };
}

function Unverified({ status }: { readonly status: RotationStatus }) {
  const { rotation } = status;
  if (groupsOf(status, 'unverified').total === 0) return null;
  const plan = <Prose text={citeCommand('rotation plan', rotation.secret, '--json')} />;
  return (
    <Card title="Unverified">
      <Blockers status={status} list="unverified" most={LISTED_BLOCKERS} rest={plan} />
    </Card>
  );
}

/** For a running rotation, shows its blockers, its unverified items and the use of the old version. */
function Evidence({ status }: { readonly status: RotationStatus }) {
  const { rotation, blockers } = status;
  const [first] = blockers;
  return (
    <>
      {first !== undefined && (
        <Card
          title="Blockers"
          aside={
            <span class="muted">
              This phase began <Age time={first.since} />
            </span>
          }
        >
          <Blockers
            status={status}
            most={LISTED_BLOCKERS}
            rest={<Prose text={citeCommand('rotation status', rotation.secret, '--json')} />}
          />
        </Card>
      )}
      <Unverified status={status} />
      {/* The hub does not count uses of certificates. */}
      {kindOf(rotation) !== 'authority' && (
        <div class="halves">
          {chooseProfile(status).isSent && <OldVersionUsers status={status} />}
          <WithCharts>{({ OldVersionChart }) => <OldVersionChart status={status} />}</WithCharts>
        </div>
      )}
    </>
  );
}

/** Shows two progress bars: the hosts that were told or allowed to switch, and those seen with the new credential. */
export function Progress({ status: { rotation, progress } }: { readonly status: RotationStatus }) {
  const { accepting, switched, proven, total } = progress;
  return (
    <div class="meters">
      {kindOf(rotation) === 'auth-method' ? (
        <Meter label="Hosts allowed to use a stronger auth method" value={accepting} total={total} />
      ) : (
        <Meter label="Hosts told to switch" value={switched} total={total} />
      )}
      <Meter label={`Hosts seen with ${newOf(rotation)}`} value={proven} total={total} />
    </div>
  );
}

function Meter({ label, value, total }: { readonly label: string; readonly value: number; readonly total: number }) {
  return (
    <label class="meter">
      <span class="muted">{label}</span>
      <span>
        <strong>{formatNumber(value)}</strong> of {formatNumber(total)}
      </span>
      <progress value={value} max={Math.max(1, total)} />
    </label>
  );
}
