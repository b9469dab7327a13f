import { fillIn, nameOf, type Problem, templatesOf } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { Fragment } from 'preact';
import { ActionButton } from '../actions/action-button.tsx';
import { links } from '../app/address.ts';
import { useNowMs } from '../app/live.tsx';
import { resumeHost } from '../host/host-actions.tsx';
import { Notice } from '../ui/notice.tsx';
import { formatNumber } from '../ui/numbers.ts';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { groupBlockers, hostOf, needsOperator } from './group-blockers.ts';
import { dismiss, exclude, scan } from './rotation-actions.tsx';

const LISTED_NAMES = 6;

interface Props {
  readonly problem: Problem;
  readonly rotation: RotationRow;
}

/** `most`: how many groups of blockers to show. */
export function Blockers({ status, most }: { readonly status: RotationStatus; readonly most: number }) {
  const { rotation, blockers } = status;
  const groups = groupBlockers(blockers);
  const more = groups.slice(most).reduce((sum, { names }) => sum + names.length, 0);
  return (
    <ul class="notices">
      {groups.slice(0, most).map((problem) => (
        <li key={[problem.code, problem.names[0], problem.address, problem.place].join()}>
          <Blocker problem={problem} rotation={rotation} />
        </li>
      ))}
      {more > 0 && (
        <li class="card-foot muted">
          <Prose text={`${formatNumber(more)} more: \`rollcall rotation status ${rotation.secret} --json\``} />
        </li>
      )}
    </ul>
  );
}

function Blocker({ problem, rotation }: Props) {
  const nowMs = useNowMs();
  const [sentence = '', fix = ''] = templatesOf(problem);
  const fill = (part: string) => fillIn(fillInHost(part, problem, rotation), problem, rotation.secret, nowMs);
  return (
    <Notice
      tone={needsOperator(problem) ? 'warn' : 'busy'}
      title={<Names problem={problem} rotation={rotation} />}
      action={<Remedy problem={problem} rotation={rotation} />}
    >
      <p>
        <Prose text={sentence} fill={fill} />
      </p>
      <p class="muted">
        <Prose text={fix} fill={fill} />
      </p>
    </Notice>
  );
}

/** A command for one host names it. PLACE stays a placeholder, because the host chooses its paths. */
function fillInHost(template: string, { names: [who = '', ...others] }: Problem, { secret }: RotationRow): string {
  const host = hostOf(who, secret);
  if (others.length > 0) return template;
  return template.replaceAll(/HOST(?:\/NAME)?/g, (word) => (word === 'HOST' ? (host ?? word) : who));
}

function Names({ problem: { names }, rotation }: Props) {
  return (
    <>
      {names.slice(0, LISTED_NAMES).map((who, at) => {
        const host = hostOf(who, rotation.secret);
        return (
          <Fragment key={who}>
            {at > 0 && ', '}
            {host === undefined ? <Untrusted text={nameOf(who)} /> : <a href={links.host(host)}>{nameOf(who)}</a>}
          </Fragment>
        );
      })}
      {names.length > LISTED_NAMES && ` and ${formatNumber(names.length - LISTED_NAMES)} more`}
    </>
  );
}

/** The button for a fix that needs no work on a host. */
function Remedy({ problem, rotation }: Props) {
  const { code, names } = problem;
  const only = names.length === 1 ? names[0] : undefined;
  switch (code) {
    case 'host_offline':
    case 'host_not_joined':
    case 'service_missing':
    case 'usage_unreported':
      return <ActionButton action={exclude(rotation, names)} />;
    case 'host_suspended':
      return only === undefined ? null : <ActionButton action={resumeHost(only)} />;
    case 'copy_found':
    case 'path_unreadable':
      return (
        <>
          <ActionButton action={scan(rotation)} />
          {only !== undefined && <ActionButton action={dismiss(rotation, only, problem)} />}
        </>
      );
    case 'scan_timed_out':
    case 'many_paths_unreadable':
      return <ActionButton action={scan(rotation)} />;
    default:
      return null;
  }
}
