/**
 * Describes in words whether the current phase of a rotation can finish (its verdict), and what it is waiting for. The
 * command line and the dashboard use these texts.
 */

import { formatText } from '../remedies/fill.ts';
import { EXPIRE_POOL } from '../remedies/steps.ts';
import { judgePhase } from '../rotation/model/verdict.ts';
import { formatInstant } from './age.ts';
import { periods } from './explanations.ts';
import { countOf } from './phrases.ts';
import { printable } from './printable.ts';
import { nameOf } from './problem.ts';

interface Row {
  readonly who: string;
  readonly code: string;
  readonly until?: string;
  readonly problem?: string;
  readonly place?: string;
  readonly accepted?: unknown;
  readonly isWarning?: boolean;
  readonly stuckSince?: string;
}

/**
 * Returns the rest of a sentence whose subject is the phase, such as "is blocked" (an operator must fix something), "is
 * waiting" (only time is needed), "is stuck" (a wait has lasted far too long) or "is unverified" (an operator must
 * confirm something that Rollcall cannot observe).
 */
export function describeVerdict(status: {
  readonly blockers: readonly Row[];
  readonly unverified?: readonly Row[];
}): string {
  const { verdict, unverified, accepted } = judgePhase(status);
  if (verdict === 'blocked') return 'is blocked';
  if (status.blockers.some(({ stuckSince }) => stuckSince !== undefined)) return 'is stuck';
  if (verdict === 'waiting' || status.unverified?.some(({ code }) => code === 'jwt_key_recent')) return 'is waiting';
  if (verdict === 'proven') return 'has no blockers';
  const kind = accepted.some(({ isWarning }) => isWarning) ? 'unverified item' : 'accepted item';
  return unverified.length > 0 ? 'is unverified' : `can end, with ${countOf(accepted.length, kind)}`;
}

/** For each blocker code, the words that complete "Waiting for HOST to". The default is "report". */
const steps: Readonly<Record<string, string>> = {
  switch_pending: 'switch',
  version_unused: 'switch',
  scan_pending: 'search for copies',
  reencryption_running: 're-encrypt',
  reencryption_pending: 'start re-encrypting',
  restart_waiting: 'restart',
  token_file_not_reloaded: 'reload or restart',
  token_file_outdated: 'reload or restart',
  certificate_files_outdated: 'reload',
  hub_not_probed: 'be tested',
  listener_not_probed: 'be tested',
  service_not_probed: 'be tested',
  set_command_pending: 'run its set command',
};

function periodOf(code: string): string | undefined {
  return (periods as Readonly<Record<string, string>>)[code];
}

/** Returns the words that complete "Waiting for HOST to" for a wait in Kubernetes, and otherwise `undefined`. */
function stepOfPods(problem: string | undefined, place = ''): string | undefined {
  if (problem === 'jobs_running') return `finish running jobs (${printable(place)})`;
  return problem === 'rollout_unfinished' || problem === 'pods_updating'
    ? `update pods (${printable(place)})`
    : undefined;
}

/**
 * Describes the blockers that only need time. The text has up to three sentences: the state of a cutover, everything
 * else that is awaited, and the command with which an operator can shorten the wait, if there is one.
 */
export function describeWaiting(waiting: readonly Row[], nowMs: number): string {
  const cutover = waiting.find(isCutover);
  const rest = waiting.filter((one) => one !== cutover);
  const sentences = [
    ...(cutover === undefined ? [] : [`The cutover ${printable(cutover.place ?? '')}.`]),
    ...(rest.length === 0 && cutover !== undefined ? [] : [`Waiting for ${listAwaited(rest, nowMs).join('; ')}.`]),
    ...listShortcuts(rest),
  ];
  return sentences.join(' ');
}

/** Like `describeWaiting`, as the entries of a list under the heading "Waiting for". */
export function listWaits(waiting: readonly Row[], nowMs: number): string[] {
  const rest = waiting.filter((one) => !isCutover(one));
  const cutover = waiting.filter(isCutover).map(({ place = '' }) => `the cutover, which ${printable(place)}`);
  return [...cutover, ...listAwaited(rest, nowMs), ...listShortcuts(rest)];
}

function isCutover({ code }: Row): boolean {
  return code === 'cutover_pending';
}

/** Returns one phrase per kind of wait: a period with its end, or the first host or service with what it must do. */
function listAwaited(waiting: readonly Row[], nowMs: number): string[] {
  const job = waiting.find(({ problem }) => problem === 'run_process_running');
  const groups = Map.groupBy(waiting, ({ code, problem, place }) =>
    job !== undefined && problem === job.problem
      ? `finish running a program (${printable(job.place ?? '')}; a daemon needs \`rollcall run --restart\`)`
      : (stepOfPods(problem, place) ?? periodOf(code) ?? steps[code] ?? 'report'),
  );
  return [...groups].map(([what, rows]) => {
    if (rows.some(({ code }) => periodOf(code) === what)) {
      const end = rows.reduce((latest, { until = '' }) => (until > latest ? until : latest), '');
      return end === '' ? what : `${what}, until ${formatInstant(end, nowMs)}`;
    }
    const [first = '', ...others] = new Set(rows.map(({ who }) => who));
    return `${nameOf(first)}${others.length === 0 ? '' : ` and ${others.length} more`} to ${what}`;
  });
}

/** Returns the sentence that says how to stop waiting for the hosts of a pool, or nothing if no pool is awaited. */
function listShortcuts(waiting: readonly Row[]): string[] {
  const commands = waiting
    .filter(({ code }) => code === 'pool_hosts_returning')
    .map(({ place }) => formatText([EXPIRE_POOL], { place }));
  return commands.length === 0 ? [] : [`If all running hosts have rejoined, run ${commands.join(' and ')}.`];
}
