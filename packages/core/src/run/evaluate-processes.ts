/** Decides what the processes of one token file mean for a rotation. */

import type { ErrorCode } from '../errors.ts';
import { type Claim, NO_ANSWER } from './claims.ts';
import { versionIn } from './holding.ts';

export interface ProcessVerdict {
  /** Some process has other versions than a new one would get. */
  readonly isBehind: boolean;
  readonly problem?: ErrorCode;
  readonly cause?: string;
}

const NAMED_PROCESSES = 3;

/** `wanted` is the holding that a new process would get. */
export function evaluateProcesses(
  claims: readonly Claim[],
  wanted: number | null,
  accept: readonly number[],
): ProcessVerdict {
  const behind = claims.filter(({ kind, version }) => kind === 'holds' && version !== wanted);
  const isBehind = behind.length > 0;
  const failure = claims.find(({ kind, version }) => (kind === 'failed' || kind === 'refused') && version === wanted);
  if (failure !== undefined) {
    const problem = failure.kind === 'failed' ? 'run_restart_failed' : 'run_token_refused';
    return { isBehind, problem, cause: describeStartFailure(failure) };
  }
  const restarting = new Set(
    claims.filter(({ kind }) => kind === 'restarts').map(({ id, version }) => `${id} ${version}`),
  );
  // A restart comes first, because the next host must wait for it, but not for a job.
  if (!isBehind || behind.some(({ id, version }) => restarting.has(`${id} ${version}`))) return { isBehind };
  const retired = behind.filter(({ version }) => !accept.includes(versionIn(version)));
  if (retired.length > 0) return { isBehind, problem: 'run_version_retired', cause: describeHolders(retired) };
  return { isBehind, problem: 'run_process_running', cause: describeHolders(behind) };
}

/** The switch has interrupted a program, and would do the same on the next host. */
export function isStartFailure(problem: string | null): boolean {
  return problem === 'run_restart_failed' || problem === 'run_token_refused';
}

export function describeStartFailure(
  { kind, version, detail = 0 }: Omit<Claim, 'id'>,
  token: string = `version ${versionIn(version)}`,
): string {
  if (kind === 'refused') return `with ${token}, it answered 401 or 403`;
  return `with ${token}, it ${detail === NO_ANSWER ? 'did not answer in time' : `exited with status ${detail}`}`;
}

function describeHolders(holders: readonly Claim[]): string {
  const all = [
    ...new Set(
      holders
        .toSorted((a, b) => a.id - b.id)
        .map(
          ({ id, version }) =>
            `process ${id} has version ${versionIn(version)}${version === versionIn(version) ? '' : ' and a second key'}`,
        ),
    ),
  ];
  const more = all.length > NAMED_PROCESSES ? [`and ${all.length - NAMED_PROCESSES} more`] : [];
  return [...all.slice(0, NAMED_PROCESSES), ...more].join(', ');
}
