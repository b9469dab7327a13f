/**
 * The transitions with which the supervisor (`supervise.ts`) replaces the process of a program under `rollcall run`. A
 * "switch" is a restart with new versions of the secrets. It runs in one of two ways:
 * - In sequence: drain the old process if it serves the wrapper's port, stop it, and start the new process.
 * - Side by side: start the new process while the old one (the "standby") keeps serving, then move the traffic.
 *
 * The new process must then stay up for a while (the "proof"), which `test-health.ts` evaluates. If it fails, the
 * supervisor rolls back to the standby or to the previous versions, where it can. All functions here are pure.
 */
import { NO_ANSWER } from '@rollcall/core/internal/run';
import { RETRY_MS, retryDelayMs } from '@rollcall/restarts/internal/engine';
import { wantedHolding } from '../credentials/choose-token.ts';
import {
  areAccepted,
  type Cause,
  canRollBack,
  type Failure,
  hasTraffic,
  type SupervisorAction,
  type SupervisorState,
  type Transition,
  to,
  versionsOf,
} from './state.ts';
import { testRun, timingsOf } from './test-health.ts';

/** The shorter limit that `waitLimitMs` applies to each wait when stopping a process is urgent. */
const URGENT_MS = 2_000;
/** The exit status that a shell reports for a program that it cannot execute. */
export const CANNOT_START = 126;

/** Begins a restart with the current versions, and remembers the old tokens for a rollback. */
export function beginSwitch(state: SupervisorState, nowMs: number): Transition {
  return replaceRun({ ...state, purpose: 'switch', beganAtMs: nowMs, previous: state.run.tokens }, nowMs);
}

/**
 * Records a failed switch without touching the old process, and schedules a retry after `RETRY_MS`. Used when the
 * wrapper knows in advance that no process can start with the current versions.
 */
export function refuseSwitch(state: SupervisorState, nowMs: number): Transition {
  const versions = state.files.map((file) => wantedHolding(file) ?? 0);
  const retry = { count: 1, retryAtMs: nowMs + RETRY_MS, wasRollbackPossible: true };
  return to({ ...state, failure: { kind: 'failed', detail: CANNOT_START, versions, ...retry } });
}

/**
 * Begins to replace the current process: stops it if it is not serving the wrapper's port, starts the new process
 * beside it if that is possible, and otherwise drains it first.
 */
function replaceRun(state: SupervisorState, nowMs: number): Transition {
  const { settings, run, step, leaving } = state;
  const isServing = settings.handover !== 'closes' && step.name !== 'starting' && run.ending === undefined;
  if (!isServing) return stopRun(state);
  const canBeStandby = leaving === undefined && areAccepted(state, run.tokens);
  if (settings.handover === 'overlaps' && canBeStandby) return startRun({ ...state, standby: run }, nowMs);
  return to({ ...state, step: { name: 'draining' } }, { type: 'drain', run: run.id });
}

/** Enters the step `stopping`, and stops the current process. */
export function stopRun(state: SupervisorState): Transition {
  return to({ ...state, step: { name: 'stopping' } }, { type: 'stop', run: state.run.id });
}

/** Enters the step `starting`, and starts a new process. During a rollback, it requests the previous versions. */
export function startRun(state: SupervisorState, nowMs: number): Transition {
  const id = state.runCount + 1;
  const rollbackTo = state.purpose === 'back' ? state.previous && versionsOf(state.previous) : undefined;
  // Keep reporting the old versions as in use until the event `started` supplies the new ones.
  const run = { id, tokens: state.run.tokens };
  const step = { name: 'starting', isSilent: false } as const;
  return to(
    { ...state, step, run, runCount: id, startedAtMs: nowMs, isWorse: false },
    { type: 'start', run: id, rollbackTo },
  );
}

/**
 * Enters the step `proving` for a process that is ready. If the wrapper has a port, the process receives the traffic
 * immediately, or halfway through the proof if a standby is serving. After a first start, an adaptive start timeout is
 * raised to at least twice the time that this start took.
 */
export function beginProof(state: SupervisorState, nowMs: number): Transition {
  const { settings, purpose, run, standby } = state;
  const tookMs = nowMs - state.beganAtMs;
  const hasPort = settings.handover !== 'closes';
  const adaptsTimeout = hasPort && purpose === 'first' && settings.adaptsStartTimeout;
  const proof = { name: 'proving', readyAtMs: nowMs } as const;
  const next: SupervisorState = {
    ...state,
    // A crash in the first half loses no request. The second half reveals crashes that only requests cause.
    step: standby === undefined ? proof : { ...proof, handoverAtMs: nowMs + timingsOf(state).stayUpMs / 2 },
    restartMs: purpose === 'back' ? state.restartMs : tookMs,
    startTimeoutMs: adaptsTimeout ? Math.max(state.startTimeoutMs, 2 * tookMs) : state.startTimeoutMs,
  };
  return hasPort && standby === undefined ? to(next, { type: 'serve', run: run.id }) : to(next);
}

/**
 * Moves the traffic from the standby to the new process, and sends that process the signals that it missed. Does
 * nothing unless a handover is pending. A late handover extends the proof, so that the time with traffic is not
 * shortened.
 */
export function handOver(state: SupervisorState, nowMs: number): Transition {
  const { step, run, missedSignals } = state;
  if (step.name !== 'proving' || step.handoverAtMs === undefined) return to(state);
  const readyAtMs = step.readyAtMs + Math.max(0, nowMs - step.handoverAtMs);
  return to(
    { ...state, step: { name: 'proving', readyAtMs }, missedSignals: [], isWorse: false },
    { type: 'serve', run: run.id },
    ...missedSignals.map((signal): SupervisorAction => ({ type: 'signal', run: run.id, signal })),
  );
}

/**
 * Completes the proof of a process that has stayed up: enters the step `running`, reports the process's versions to the
 * agent, and retires the standby. The recorded failure is cleared, unless this was a rollback to other versions.
 */
export function endProof(state: SupervisorState): Transition {
  const { purpose, run, standby } = state;
  const reported = versionsOf(run.tokens);
  const next: SupervisorState = {
    ...state,
    step: { name: 'running' },
    reported,
    // A rollback starts with the current versions if the previous ones are no longer accepted. If the versions that
    // failed have now stayed up, the failure is over.
    failure: purpose === 'back' && state.failure?.versions.join() !== reported.join() ? state.failure : undefined,
  };
  const log: SupervisorAction[] = purpose === 'switch' ? [{ type: 'log_restart' }] : [];
  if (standby === undefined) return to(next, ...log);
  return to({ ...next, standby: undefined, leaving: standby }, { type: 'retire', run: standby.id }, ...log);
}

/** Returns whether a failed start has a fallback: a standby, or previous versions that are still accepted. */
export function hasRollbackVersions(state: SupervisorState): boolean {
  return state.standby !== undefined || canRollBack(state);
}

/**
 * Rolls back a failed switch, and records and logs `cause`. Keeps the standby if there is one, and otherwise restarts
 * the program with the previous versions. If the failed start was itself a rollback, it only keeps the standby. The
 * caller must first check `hasRollbackVersions`.
 */
export function goBack(state: SupervisorState, nowMs: number, cause: Cause): Transition {
  const { purpose, previous = [], run } = state;
  if (purpose === 'back') return keepStandby(state);
  const failed = { ...state, failure: failureOf(state, nowMs, cause), reported: versionsOf(previous) };
  const changed = run.tokens.find(
    ({ token, other }, at) => token !== previous[at]?.token || other?.token !== previous[at].other?.token,
  );
  const version = changed?.version ?? 0;
  const next = state.standby ? keepStandby(failed) : replaceRun({ ...failed, purpose: 'back' }, nowMs);
  return to(next.state, { type: 'log_failure', cause, version }, ...next.actions);
}

/** Abandons the new process, and leaves or returns the traffic to the standby. Does nothing without a standby. */
export function keepStandby(state: SupervisorState): Transition {
  const { run, standby } = state;
  if (standby === undefined) return to(state);
  const kept = { run: standby, standby: undefined, leaving: run, previous: undefined, missedSignals: [] };
  const next: SupervisorState = { ...state, ...kept, reported: versionsOf(standby.tokens), step: { name: 'running' } };
  if (!hasTraffic(state)) return to(next, { type: 'stop', run: run.id });
  return to(next, { type: 'serve', run: standby.id }, { type: run.ending ? 'stop' : 'retire', run: run.id });
}

/**
 * Abandons the standby, and continues the restart as if that process had been stopped first. Does nothing without a
 * standby.
 */
export function dropStandby(state: SupervisorState, nowMs: number): Transition {
  const { standby, step } = state;
  if (standby === undefined) return to(state);
  const next = handOver(state, nowMs);
  const canFinishRequests = step.name === 'proving' && standby.ending === undefined;
  return to(
    { ...next.state, standby: undefined, leaving: standby, missedSignals: [], isWorse: false },
    ...next.actions,
    {
      type: canFinishRequests ? 'retire' : 'stop',
      run: standby.id,
    },
  );
}

/** Returns whether the process has failed its health test by not becoming ready in time, and `onLate` is still due. */
export function isLate(state: SupervisorState, nowMs: number): boolean {
  const { step } = state;
  return step.name === 'starting' && !step.isSilent && testRun(state, nowMs).is === 'failed';
}

/**
 * Handles a process that did not become ready in time, and rolls back if possible. Otherwise it logs the problem and
 * keeps waiting, because a slow program is better than none.
 */
export function onLate(state: SupervisorState, nowMs: number): Transition {
  const cause = { kind: 'failed', detail: NO_ANSWER } as const;
  if (hasRollbackVersions(state)) return goBack(state, nowMs, cause);
  const failure = state.purpose === 'switch' ? failureOf(state, nowMs, cause) : state.failure;
  return to({ ...state, failure, step: { name: 'starting', isSilent: true } }, { type: 'log_silence' });
}

/**
 * Returns the failure record for the current process. The retry delay grows with each consecutive failure of the same
 * versions. After `refused`, there is no timed retry.
 */
function failureOf(state: SupervisorState, nowMs: number, cause: Cause): Failure {
  const versions = versionsOf(state.run.tokens);
  const count = state.failure?.versions.join() === versions.join() ? state.failure.count + 1 : 1;
  // A rejection may show only in real requests, so another attempt would make more of them fail.
  const waitMs = cause.kind === 'refused' ? Number.POSITIVE_INFINITY : retryDelayMs(count);
  return { ...cause, versions, count, retryAtMs: nowMs + waitMs, wasRollbackPossible: canRollBack(state) };
}

/**
 * Returns how long the actions `drain`, `retire` and `stop` may each wait for the run `id`. This is normally `usualMs`.
 * It is at most 2 seconds if the wait delays a rollback, or if this run or the current one uses a version that is no
 * longer accepted. The limit can shrink during a wait, so callers must ask repeatedly.
 */
export function waitLimitMs(
  state: SupervisorState,
  id: number,
  usualMs: number = state.settings.drainTimeoutMs,
): number {
  const { step, purpose } = state;
  const run = [state.run, state.standby, state.leaving].find((one) => one?.id === id);
  const delaysRollback =
    step.name === 'draining' ? purpose === 'back' : id === state.leaving?.id && state.isWorse && canRollBack(state);
  const isUrgent = delaysRollback || [run, state.run].some((one) => !areAccepted(state, one?.tokens ?? []));
  return isUrgent ? Math.min(usualMs, URGENT_MS) : usualMs;
}
