/**
 * Shows the callers that are refused because they send a disabled version of a secret, or cannot log in with it. It
 * offers to enable that version again for a limited time, and to disable it early.
 */
import { MAY_BE_INTRUDER } from '@rollcall/core/internal/leak-wording';
import { nameOf } from '@rollcall/core/wording';
import type { RefusedCallerRow, SecretRow } from '@rollcall/protocol';
import type { Action } from '../actions/action.ts';
import { ActionButton } from '../actions/action-button.tsx';
import { Age } from '../ui/age.tsx';
import { Card } from '../ui/card.tsx';
import { counted } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { Caller, CallerList, keyOfCaller } from './caller.tsx';

type Version = SecretRow['versions'][number];

const HOUR_MS = 3_600_000;

/**
 * Renders a notice for each version that has refused callers or is enabled again, and a table of the callers. Renders
 * nothing if there is no such version.
 */
export function RefusedCallers({ secret }: { readonly secret: SecretRow }) {
  const { name, versions, refusedCallers = [] } = secret;
  const callersOf = ({ version }: Version) => refusedCallers.filter((caller) => caller.version === version);
  const concerned = versions.filter((version) => version.state === 'enabled' || callersOf(version).length > 0);
  if (concerned.length === 0) return null;
  return (
    <Card title={`Refused callers of ${name}`}>
      <ul class="notices">
        {concerned.map((version) => (
          <li key={version.version}>
            <VersionNotice secret={name} version={version} callers={callersOf(version)} detour={secret.detour} />
          </li>
        ))}
      </ul>
      {refusedCallers.length > 0 && (
        <Table
          label="Refused callers"
          rows={refusedCallers}
          keyOf={(caller) => keyOfCaller(caller) + caller.version}
          columns={{
            Caller: (caller) => <Caller caller={caller} />,
            From: ({ address }) => <Untrusted text={address} />,
            Version: ({ version }) => version,
            'Sent to': ({ verifier }) => <Untrusted text={nameOf(verifier)} />,
            Sent: ({ count }) => counted(count, 'time'),
            'Last reported': ({ lastAt }) => <Age time={lastAt} />,
          }}
        />
      )}
    </Card>
  );
}

interface Props {
  readonly secret: string;
  readonly version: Version;
  readonly callers: readonly RefusedCallerRow[];
  /** Set if programs must temporarily move to a second database login so that an old password can work again. */
  readonly detour?: SecretRow['detour'];
}

/** Explains the state of one version, with the applicable button. A leaked or destroyed version has no button. */
function VersionNotice(props: Props) {
  const { version, state, verifyUntil } = props.version;
  const { detour } = props;
  if (state === 'enabled' && detour?.waitsFor !== undefined) {
    return (
      <Notice
        tone="warn"
        title={`Version ${version} is not accepted yet`}
        action={<ActionButton action={disable(props)} />}
      >
        Programs first move to a second login, which takes one quiet window.
      </Notice>
    );
  }
  if (state === 'enabled') {
    return (
      <Notice
        tone="warn"
        title={`Version ${version} is accepted again`}
        action={<ActionButton action={disable(props)} />}
      >
        The hub disables it <Age time={verifyUntil} />. Give its callers the current version before then.
      </Notice>
    );
  }
  if (props.callers.every(({ isVersionValid }) => isVersionValid)) {
    const earlier = props.callers.find(({ earlierVersion }) => earlierVersion !== undefined)?.earlierVersion;
    const action = earlier !== undefined && <ActionButton action={enable(props, earlier)} />;
    return (
      <Notice tone="bad" title={`These callers could not log in with the user of version ${version}`} action={action}>
        If they are yours, check that they have the current version, and that the server allows that user to log in from
        their address.
      </Notice>
    );
  }
  const hasLeaked = props.callers.some(({ isLeaked }) => isLeaked);
  const mayEnable = state === 'disabled' && !hasLeaked;
  const action = mayEnable && <ActionButton action={enable(props, version)} isPrimary />;
  return (
    <Notice tone="bad" title={`Version ${version} is ${state}, and these callers sent it`} action={action}>
      {hasLeaked ? MAY_BE_INTRUDER : 'Make sure that they have the current version.'}
      {action && ' Until then, you can accept the old one again.'}
    </Notice>
  );
}

/** Returns the action that accepts a disabled version again, for a time that the operator chooses. */
function enable({ secret, callers }: Props, version: number): Action<'enableVersion'> {
  return {
    label: 'Let them back in',
    question: `Accept version ${version} of ${secret} again?`,
    effects: (
      <>
        <p>
          Every verifier accepts this version from <strong>anyone who has it</strong>, for the time that you choose. No
          planned rotation of {secret} can start meanwhile.
        </p>
        <Notice tone="neutral" title="These callers were refused:">
          <CallerList callers={callers} />
        </Notice>
      </>
    ),
    isDangerous: true,
    field: { label: 'Accept it for', options: { 1: '1 hour', 8: '8 hours', 24: '24 hours', 168: '7 days' } },
    route: 'enableVersion',
    input: (hours) => ({ params: { name: secret }, body: { version, forMs: Number(hours) * HOUR_MS } }),
    result: `Version ${version} is enabled. Hosts accept it after their next heartbeat, unless programs must first move to a second login.`,
  };
}

/** Returns the action that disables an enabled version before its time is up. */
function disable({ secret, version: { version }, callers }: Props): Action<'disableVersion'> {
  return {
    label: 'Disable now',
    question: `Disable version ${version} of ${secret} again?`,
    effects: (
      <>
        <p>Verifiers reject every caller that still sends this version.</p>
        {callers.length > 0 && (
          <Notice tone="warn" title="These callers were refused before:">
            <CallerList callers={callers} />
          </Notice>
        )}
      </>
    ),
    isDangerous: true,
    route: 'disableVersion',
    input: () => ({ params: { name: secret }, body: { version } }),
    result: `Version ${version} is disabled.`,
  };
}
