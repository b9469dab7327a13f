/**
 * Lists the blockers or the unverified items of a rotation, each with its cause, its remedy and, where the dashboard
 * can apply the remedy, a button. A blocker keeps the current phase from finishing. An unverified item is something
 * that Rollcall cannot observe, and that an operator must confirm.
 */
import { withPathOf } from '@rollcall/core/internal/dependents';
import { hostOf } from '@rollcall/core/internal/fixes';
import { describeProblem, fillFacts } from '@rollcall/core/internal/remedies';
import { nameOf, type Problem } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { type ComponentChildren, Fragment } from 'preact';
import { ActionButton } from '../actions/action-button.tsx';
import { links } from '../app/address.ts';
import { useNowMs } from '../app/live.tsx';
import { resumeHost } from '../host/host-actions.tsx';
import { counted, formatNumber } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { Advice } from './advice.tsx';
import { type BlockerGroup, groupsOf } from './group-blockers.ts';
import { dismiss, exclude, scan } from './rotation-actions.tsx';

const LISTED_NAMES = 6;

interface Props {
  readonly problem: BlockerGroup;
  readonly status: RotationStatus;
}

interface ListProps {
  readonly status: RotationStatus;
  readonly list?: 'blockers' | 'unverified';
  /** Text before each title, for use where no heading says what the list contains. */
  readonly prefix?: string;
  /** How many groups of blockers to show. */
  readonly most: number;
  /** Tells the operator where to find the groups that are not shown. */
  readonly rest: ComponentChildren;
}

/**
 * Renders the first `most` groups of the chosen list, and the number of remaining groups. Each group is one problem
 * with all the hosts that it affects. Renders nothing if the list is empty.
 */
export function Blockers({ status, list = 'blockers', prefix = '', most, rest }: ListProps) {
  const { groups, total } = groupsOf(status, list);
  if (total === 0) return null;
  const shown = groups.slice(0, most);
  const more = total - shown.length;
  return (
    <ul class="notices">
      {shown.map((problem) => (
        <li key={[problem.code, problem.names[0], problem.address, problem.userAgent, problem.place].join()}>
          {problem.code === 'copy_found' ? (
            <Copy
              problem={problem}
              status={status}
              isExplained={shown.find((other) => hasSameFix(other, problem, status.rotation.secret)) !== problem}
            />
          ) : (
            <Blocker problem={problem} status={status} prefix={prefix} />
          )}
        </li>
      ))}
      {more > 0 && (
        <li class="card-foot muted">
          {counted(more, list === 'blockers' ? 'more blocker' : 'more item')}: {rest}
        </li>
      )}
    </ul>
  );
}

function hasSameFix(a: Problem, b: Problem, secret: string): boolean {
  return describeProblem(a, secret).advice === describeProblem(b, secret).advice;
}

/**
 * Renders a copy of the secret that a scan has found, with its location as the title. `isExplained` means that an
 * earlier copy already shows the same fix, so it is not repeated.
 */
function Copy({ problem, status, isExplained }: Props & { readonly isExplained: boolean }) {
  const { rotation } = status;
  const nowMs = useNowMs();
  const fill = (part: string): string => fillFacts(part, problem, rotation.secret, nowMs);
  const hasTarget = problem.isProcess !== true || problem.pid !== undefined;
  return (
    <Notice
      tone="warn"
      title={
        <>
          <Untrusted text={fill('There is a copy of {version} in {place}{more}')} /> on{' '}
          <Names problem={problem} status={status} />
        </>
      }
      action={
        <>
          {!isExplained && <ActionButton action={scan(rotation)} />}
          {hasTarget && <ActionButton action={dismiss(rotation, problem)} />}
        </>
      }
    >
      {!isExplained && (
        <p class="muted">
          <Prose text={describeProblem(problem, rotation.secret).advice} fill={fill} />
        </p>
      )}
    </Notice>
  );
}

function Blocker({ problem, status, prefix }: Props & { readonly prefix: string }) {
  const { rotation } = status;
  const nowMs = useNowMs();
  const { cause, advice, remedy } = describeProblem(problem, rotation.secret);
  const fill = (part: string) => fillFacts(part, problem, rotation.secret, nowMs);
  return (
    <Notice
      tone={problem.accepted ? 'neutral' : remedy.kind === 'wait' ? 'busy' : 'warn'}
      title={
        <>
          {prefix}
          <Names problem={problem} status={status} />
        </>
      }
      action={<Remedy problem={problem} status={status} />}
    >
      <p>
        <Prose text={cause} fill={fill} />
      </p>
      <p class="muted">
        {problem.accepted ? (
          <Untrusted text={`Accepted by ${problem.accepted.by}: ${problem.accepted.reason}`} />
        ) : (
          <Advice kind={remedy.kind} text={advice} fill={fill} />
        )}
      </p>
    </Notice>
  );
}

/** Lists the first affected hosts and services, each with a link to its host if it has one. */
function Names({ problem: { names, size }, status: { rotation, managedFiles } }: Props) {
  return (
    <>
      {names.slice(0, LISTED_NAMES).map((who, at, shown) => {
        const host = hostOf(who, rotation.secret);
        const name = nameOf(withPathOf(who, managedFiles));
        return (
          <Fragment key={who}>
            {at > 0 && ' '}
            <span class="host-name">
              {host === undefined ? (
                <Untrusted text={name} />
              ) : (
                <a href={links.host(host)}>
                  <Untrusted text={name} />
                </a>
              )}
              {at < shown.length - 1 && ','}
            </span>
          </Fragment>
        );
      })}
      {size > LISTED_NAMES && ` and ${formatNumber(size - LISTED_NAMES)} more`}
    </>
  );
}

/** Renders the buttons for a fix that needs no work on a host, or nothing if the problem has no such fix. */
function Remedy({ problem, status }: Props) {
  const { rotation } = status;
  const { code, names } = problem;
  const only = names.length === 1 ? names[0] : undefined;
  switch (code) {
    case 'host_offline':
    case 'host_not_joined':
    case 'service_missing':
    case 'usage_unreported':
      return <ActionButton action={exclude(status, names)} />;
    case 'host_suspended':
      return (
        <>
          {only !== undefined && <ActionButton action={resumeHost(only)} />}
          <ActionButton action={exclude(status, names)} />
        </>
      );
    case 'path_unreadable':
      return (
        <>
          <ActionButton action={scan(rotation)} />
          <ActionButton action={dismiss(rotation, problem)} />
        </>
      );
    case 'scan_timed_out':
    case 'many_paths_unreadable':
    case 'many_copies':
      return <ActionButton action={scan(rotation)} />;
    default:
      return null;
  }
}
