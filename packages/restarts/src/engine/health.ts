/**
 * The health test, which decides whether a restart has worked. A program is healthy once a new run (a new execution of
 * it) listens on the same addresses as the previous run, has a process, receives traffic from its front (the proxy that
 * holds its requests), passes its check command, and has stayed up for a while. Each tied unit, which systemd restarts
 * together with the program, must become ready too.
 */
import { type Activity, hasProcess, NO_ACTIVITY, type Observation, type ProgramObservation } from './observation.ts';
import type { Timings } from './timings.ts';

/** What the new run must do to count as ready. */
export interface Expected {
  readonly activity: Activity;
  /** The same for each tied unit that was running before the restart. */
  readonly tied?: Readonly<Record<string, Activity>> | undefined;
}

/** The progress of one health test. */
export interface Progress {
  /** The run that the restart replaces. */
  readonly from: string;
  /** The new run, once it has been observed. */
  readonly to?: string | undefined;
  /** Since when the new run and all tied units have been ready. */
  readonly readyAtMs?: number | undefined;
  /**
   * The runs of the tied units that this restart, or a failed one, has stopped. If such a run is still stopped, that is
   * a failure, and not a stop by an operator.
   */
  readonly stoppedRuns?: Readonly<Record<string, string>> | undefined;
}

export type Health =
  | { readonly is: 'pending'; readonly to: string | undefined; readonly readyAtMs: number | undefined }
  | { readonly is: 'healthy'; readonly readyAtMs: number }
  /** Someone has stopped the program, or it has exited because it was idle. */
  | { readonly is: 'stopped' }
  /** `cause` completes the sentence "The program ...". `tiedUnit` is set if that unit failed, not the program. */
  | { readonly is: 'failed'; readonly cause: string; readonly tiedUnit?: string; readonly of?: 'check' };

/** The cause if the supervisor has refused a start, for example because a unit file is broken. */
export const NOT_STARTED = 'was stopped, and could not be started again';

type Readiness =
  /** `changing`: the supervisor is still working on the program. `unready`: it runs, and may yet become ready. */
  { readonly is: 'changing' | 'unready' | 'ready' } | Extract<Health, { is: 'stopped' | 'failed' }>;

/** Returns what a new run must do to match the program and the running tied units of this observation. */
export function expectedFrom({ activity = NO_ACTIVITY, tied = {} }: Observation): Expected {
  const running = Object.entries(tied).filter(([, { facts }]) => hasProcess(facts) || facts.isQueued);
  if (running.length === 0) return { activity };
  return { activity, tied: Object.fromEntries(running.map(([unit, one]) => [unit, one.activity ?? NO_ACTIVITY])) };
}

/** Returns the result of the health test at one observation. If it is pending, pass its fields to the next call. */
export function testHealth(progress: Progress, expected: Expected, observation: Observation, timings: Timings): Health {
  const { facts, nowMs } = observation;
  const ownReadiness = testReadiness(progress.from, expected.activity, observation, timings);
  if (ownReadiness.is === 'failed' || ownReadiness.is === 'stopped') return ownReadiness;
  const to = isNewRun(progress.from, observation) ? facts.invocation : progress.to;
  const earlierReadyAtMs = to === progress.to ? progress.readyAtMs : undefined;
  if (ownReadiness.is === 'changing') return { is: 'pending', to, readyAtMs: earlierReadyAtMs };
  const tied = testTiedUnits(progress, expected, observation, timings);
  if (tied.is === 'failed') return tied;
  if (ownReadiness.is !== 'ready' || tied.is !== 'ready') return { is: 'pending', to, readyAtMs: undefined };

  const readyAtMs = earlierReadyAtMs ?? nowMs;
  const showsReadiness = expected.activity.addresses.length > 0 || facts.isHealthy === true;
  const verdict = testStay(readyAtMs, showsReadiness ? timings.stayUpMs : timings.stayUpUnseenMs, observation);
  return verdict ?? { is: 'pending', to, readyAtMs };
}

/**
 * Tests whether a run that has been ready since `readyAtMs` has stayed up for `stayUpMs` and passed its check command.
 * Returns `undefined` while the test continues.
 */
export function testStay(
  readyAtMs: number,
  stayUpMs: number,
  { check, nowMs }: Observation,
): Extract<Health, { is: 'healthy' | 'failed' }> | undefined {
  if (check?.is === 'failed') return { is: 'failed', of: 'check', cause: `failed its check (${check.cause})` };
  return check?.is !== 'running' && nowMs - readyAtMs >= stayUpMs ? { is: 'healthy', readyAtMs } : undefined;
}

/** Returns whether the supervisor reports a run other than `from`. */
export function isNewRun(from: string, { facts }: ProgramObservation): boolean {
  return facts.invocation !== '' && facts.invocation !== from;
}

/** Returns a phrase that describes a missing process or listening address, or `undefined` if nothing is missing. */
export function findMissingActivity(expected: Activity, actual: Activity | undefined): string | undefined {
  if (expected.hasProcesses && actual?.hasProcesses !== true) return 'has no running process';
  // A fixed port in the kernel's ephemeral range cannot be told from a random one, which differs in each run. So for
  // ports in that range, only their number is compared.
  const { first = Number.POSITIVE_INFINITY, count = 0 } = expected.ephemeral ?? {};
  const hasAsManyEphemeral = (actual?.ephemeral?.count ?? 0) >= count;
  const isReplaced = (address: string): boolean => hasAsManyEphemeral && portOf(address) >= first;
  const closed = expected.addresses.find(
    (address) => actual?.addresses.includes(address) !== true && !isReplaced(address),
  );
  return closed && `no longer listens at ${closed}`;
}

/** Returns the port of an address such as `127.0.0.1:80` or `:80`. */
export function portOf(address: string): number {
  return Number(address.split(':').at(-1));
}

/** Returns whether a run other than `from` is ready, may still become ready, has failed, or was stopped. */
function testReadiness(from: string, expected: Activity, program: ProgramObservation, timings: Timings): Readiness {
  const { facts, activity, ending, front } = program;
  const isNew = isNewRun(from, program);
  const exited: Readiness = { is: 'failed', cause: ending?.exit ?? 'did not stay up' };
  if (isNew && facts.hasCrashed) return exited;
  if (isNew && facts.hangsForMs > timings.startedWithinMs) return { is: 'failed', cause: 'did not finish starting' };
  // The supervisor applies the program's own limits to its stop and its start.
  if (facts.isQueued || facts.state === 'starting' || facts.state === 'stopping') return { is: 'changing' };
  if (!hasProcess(facts)) {
    const isIdle = facts.state === 'inactive' && facts.isOnDemand;
    return ending?.wasStopped || isIdle ? { is: 'stopped' } : exited;
  }
  if (!isNew && facts.hasContainers) return { is: 'failed', cause: ending?.exit ?? 'was not restarted by Docker' };
  if (!isNew) return { is: 'failed', cause: 'was not restarted by systemd' };
  if (facts.isHealthy === false) return { is: 'failed', cause: 'failed its health check' };
  const isServed = front === undefined || front.serving === facts.invocation;
  if (isServed && front?.isWorse) return { is: 'failed', cause: 'answered 401 or 403' };
  const missing = findMissingActivity(expected, activity) ?? (isServed ? undefined : 'did not answer in time');
  if (missing === undefined) return { is: 'ready' };
  const cannotBecomeReady = facts.runningForMs >= timings.readyWithinMs || activity?.hasProcesses === false;
  return cannotBecomeReady ? { is: 'failed', cause: missing } : { is: 'unready' };
}

/** Returns the first failure of a tied unit, else `unready` while any of them is not ready yet, else `ready`. */
function testTiedUnits(progress: Progress, expected: Expected, observation: Observation, timings: Timings): Readiness {
  let result: Readiness = { is: 'ready' };
  for (const [unit, activity] of Object.entries(expected.tied ?? {})) {
    const readiness = testTiedUnit(progress.stoppedRuns?.[unit], activity, observation.tied?.[unit], timings);
    if (readiness.is === 'failed')
      return { is: 'failed', cause: `took down ${unit}, which ${readiness.cause}`, tiedUnit: unit };
    if (readiness.is === 'changing' || readiness.is === 'unready') result = { is: 'unready' };
  }
  return result;
}

/**
 * Returns the readiness of one tied unit. Any run of it can be ready, not only a new one, because systemd may have had
 * no reason to restart it. The result is `stopped`, which does not fail the restart, if an operator has stopped or
 * removed the unit, or if it is a task without a port that has finished. The unit fails if the restart itself stopped
 * it (`stoppedRun`), and it has not started again.
 */
export function testTiedUnit(
  stoppedRun: string | undefined,
  expected: Activity,
  program: ProgramObservation | undefined,
  timings: Timings,
): Readiness {
  if (program === undefined) return { is: 'stopped' };
  const { facts, ending } = program;
  const readiness = testReadiness('', expected, program, timings);
  const isStillStopped = stoppedRun !== undefined && ending?.wasStopped === true && !isNewRun(stoppedRun, program);
  if (readiness.is === 'stopped' && isStillStopped) return { is: 'failed', cause: NOT_STARTED };
  const hasFinished = facts.state === 'inactive' && facts.mayFinish === true && expected.addresses.length === 0;
  return readiness.is === 'failed' && hasFinished ? { is: 'stopped' } : readiness;
}
