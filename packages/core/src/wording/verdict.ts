/** The verdict of a phase in words. */

import { judgePhase } from '../rotation/model/verdict.ts';
import { formatInstant } from './age.ts';
import { periods } from './explanations.ts';
import { citeCommand } from './fix.ts';
import { countOf } from './phrases.ts';
import { printable } from './printable.ts';
import { nameOf } from './problems.ts';

interface Row {
  readonly who: string;
  readonly code: string;
  readonly until?: string;
  readonly problem?: string;
  readonly place?: string;
  readonly accepted?: unknown;
  readonly isWarning?: boolean;
}

/** Completes a sentence whose subject is the phase. */
export function describeVerdict(status: {
  readonly blockers: readonly Row[];
  readonly unverified?: readonly Row[];
}): string {
  const { verdict, unverified, accepted } = judgePhase(status);
  if (verdict === 'blocked') return 'is blocked';
  if (verdict === 'waiting' || status.unverified?.some(({ code }) => code === 'jwt_key_recent')) return 'is waiting';
  if (verdict === 'proven') return 'has no blockers';
  const kind = accepted.some(({ isWarning }) => isWarning) ? 'unverified item' : 'accepted item';
  return unverified.length > 0 ? 'is unverified' : `can end, with ${countOf(accepted.length, kind)}`;
}

const steps: Readonly<Record<string, string>> = {
  switch_pending: 'switch',
  version_unused: 'switch',
  scan_pending: 'search for copies',
  reencryption_running: 're-encrypt',
  reencryption_pending: 'get the turn to re-encrypt',
  restart_waiting: 'restart',
  token_file_not_reloaded: 'reload',
  token_file_outdated: 'reload',
  certificate_files_outdated: 'reload',
  hub_not_probed: 'be tested',
  listener_not_probed: 'be tested',
  service_not_probed: 'be tested',
  set_command_pending: 'run its set command',
};

function periodOf(code: string): string | undefined {
  return (periods as Readonly<Record<string, string>>)[code];
}

function stepOfPods(problem: string | undefined, place = ''): string | undefined {
  if (problem === 'jobs_running') return `see jobs end (${printable(place)})`;
  return problem === 'rollout_unfinished' || problem === 'pods_updating'
    ? `update pods (${printable(place)})`
    : undefined;
}

/** One sentence for everything that needs only time, and one for a wait that only an operator knows to be needless. */
export function describeWaiting(waiting: readonly Row[], nowMs: number): string {
  const job = waiting.find(({ problem }) => problem === 'run_process_running');
  const cutover = waiting.find(({ code }) => code === 'cutover_pending');
  const rest = waiting.filter((one) => one !== cutover);
  if (cutover !== undefined)
    return `The cutover ${printable(cutover.place ?? '')}.${rest.length === 0 ? '' : ` ${describeWaiting(rest, nowMs)}`}`;
  const groups = Map.groupBy(waiting, ({ code, problem, place }) =>
    job !== undefined && problem === job.problem
      ? `end a program (${printable(job.place ?? '')}; a daemon needs \`rollcall run --restart\`)`
      : (stepOfPods(problem, place) ?? periodOf(code) ?? steps[code] ?? 'report'),
  );
  const parts = [...groups].map(([what, rows]) => {
    if (rows.some(({ code }) => periodOf(code) === what)) {
      const end = rows.reduce((latest, { until = '' }) => (until > latest ? until : latest), '');
      return end === '' ? what : `${what}, until ${formatInstant(end, nowMs)}`;
    }
    const [first = '', ...others] = new Set(rows.map(({ who }) => who));
    return `${nameOf(first)}${others.length === 0 ? '' : ` and ${others.length} more`} to ${what}`;
  });
  const commands = waiting
    .filter(({ code }) => code === 'pool_hosts_returning')
    .map(({ place = 'POOL' }) => citeCommand('pool expire', printable(place)));
  const hint = commands.length === 0 ? '' : ` If all running hosts are back, run ${commands.join(' and ')}.`;
  return `Waiting for ${parts.join('; ')}.${hint}`;
}
