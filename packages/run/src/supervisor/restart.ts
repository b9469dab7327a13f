/** Replaces the wrapper's process, one after the other or side by side. `test-health.ts` decides whether that has worked. */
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

/** The limit of each wait for a process whose version is refused. */
const URGENT_MS = 2_000;
/** A shell's status for a program that it cannot execute. */
export const CANNOT_START = 126;

export function beginSwitch(state: SupervisorState, nowMs: number): Transition {
  return replaceRun({ ...state, purpose: 'switch', beganAtMs: nowMs, previous: state.run.tokens }, nowMs);
}

/** No process can start with the wanted versions, so the old process stays. */
export function refuseSwitch(state: SupervisorState, nowMs: number): Transition {
  const versions = state.files.map((file) => wantedHolding(file) ?? 0);
  const retry = { count: 1, retryAtMs: nowMs + RETRY_MS, wasRollbackPossible: true };
  return to({ ...state, failure: { kind: 'failed', detail: CANNOT_START, versions, ...retry } });
}

function replaceRun(state: SupervisorState, nowMs: number): Transition {
  const { settings, run, step, leaving } = state;
  const isServing = settings.handover !== 'closes' && step.name !== 'starting' && run.ending === undefined;
  if (!isServing) return stopRun(state);
  const mayStay = leaving === undefined && areAccepted(state, run.tokens);
  if (settings.handover === 'overlaps' && mayStay) return startRun({ ...state, standby: run }, nowMs);
  return to({ ...state, step: { name: 'draining' } }, { type: 'drain', run: run.id });
}

export function stopRun(state: SupervisorState): Transition {
  return to({ ...state, step: { name: 'stopping' } }, { type: 'stop', run: state.run.id });
}

export function startRun(state: SupervisorState, nowMs: number): Transition {
  const id = state.runCount + 1;
  const rollbackTo = state.purpose === 'back' ? state.previous && versionsOf(state.previous) : undefined;
  // The old versions stay claimed until the event `started` names the new ones.
  const run = { id, tokens: state.run.tokens };
  const step = { name: 'starting', isSilent: false } as const;
  return to(
    { ...state, step, run, runCount: id, startedAtMs: nowMs, isWorse: false },
    { type: 'start', run: id, rollbackTo },
  );
}

export function beginProof(state: SupervisorState, nowMs: number): Transition {
  const { settings, purpose, run, standby } = state;
  const tookMs = nowMs - state.beganAtMs;
  const hasPort = settings.handover !== 'closes';
  const adapts = hasPort && purpose === 'first' && settings.adaptsStartTimeout;
  const proof = { name: 'proving', readyAtMs: nowMs } as const;
  const next: SupervisorState = {
    ...state,
    // A crash in the first half costs no request. The second half shows one that only requests cause.
    step: standby === undefined ? proof : { ...proof, handoverAtMs: nowMs + timingsOf(state).stayUpMs / 2 },
    restartMs: purpose === 'back' ? state.restartMs : tookMs,
    startTimeoutMs: adapts ? Math.max(state.startTimeoutMs, 2 * tookMs) : state.startTimeoutMs,
  };
  return hasPort && standby === undefined ? to(next, { type: 'serve', run: run.id }) : to(next);
}

/** Gives the traffic to a process that is being proven beside the old one. A delay does not shorten its time with traffic. */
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

/** The process has stayed up. */
export function endProof(state: SupervisorState): Transition {
  const { purpose, run, standby } = state;
  const reported = versionsOf(run.tokens);
  const next: SupervisorState = {
    ...state,
    step: { name: 'running' },
    reported,
    // The way back gets the current versions if the previous ones have ended meanwhile.
    failure: purpose === 'back' && state.failure?.versions.join() !== reported.join() ? state.failure : undefined,
  };
  const log: SupervisorAction[] = purpose === 'switch' ? [{ type: 'log_restart' }] : [];
  if (standby === undefined) return to(next, ...log);
  return to({ ...next, standby: undefined, leaving: standby }, { type: 'retire', run: standby.id }, ...log);
}

export function hasRollbackVersions(state: SupervisorState): boolean {
  return state.standby !== undefined || canRollBack(state);
}

/** Requires `hasRollbackVersions`. */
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

/** Gives up the new process, and leaves the traffic to the old one. */
export function keepStandby(state: SupervisorState): Transition {
  const { run, standby } = state;
  if (standby === undefined) return to(state);
  const kept = { run: standby, standby: undefined, leaving: run, previous: undefined, missedSignals: [] };
  const next: SupervisorState = { ...state, ...kept, reported: versionsOf(standby.tokens), step: { name: 'running' } };
  if (!hasTraffic(state)) return to(next, { type: 'stop', run: run.id });
  return to(next, { type: 'serve', run: standby.id }, { type: run.ending ? 'stop' : 'retire', run: run.id });
}

/** Gives up the old process. The restart goes on as if it had stopped that process first. */
export function dropStandby(state: SupervisorState, nowMs: number): Transition {
  const { standby, step } = state;
  if (standby === undefined) return to(state);
  const next = handOver(state, nowMs);
  const canFinish = step.name === 'proving' && standby.ending === undefined;
  return to(
    { ...next.state, standby: undefined, leaving: standby, missedSignals: [], isWorse: false },
    ...next.actions,
    {
      type: canFinish ? 'retire' : 'stop',
      run: standby.id,
    },
  );
}

/** Returns whether the process has just failed its health test by not becoming ready in time. */
export function isLate(state: SupervisorState, nowMs: number): boolean {
  const { step } = state;
  return step.name === 'starting' && !step.isSilent && testRun(state, nowMs).is === 'failed';
}

/** Without a way back, a slow program is better than none. */
export function onLate(state: SupervisorState, nowMs: number): Transition {
  const cause = { kind: 'failed', detail: NO_ANSWER } as const;
  if (hasRollbackVersions(state)) return goBack(state, nowMs, cause);
  const failure = state.purpose === 'switch' ? failureOf(state, nowMs, cause) : state.failure;
  return to({ ...state, failure, step: { name: 'starting', isSilent: true } }, { type: 'log_silence' });
}

function failureOf(state: SupervisorState, nowMs: number, cause: Cause): Failure {
  const versions = versionsOf(state.run.tokens);
  const count = state.failure?.versions.join() === versions.join() ? state.failure.count + 1 : 1;
  // A refusal may show only in real requests, so another attempt would lose some again.
  const waitMs = cause.kind === 'refused' ? Number.POSITIVE_INFINITY : retryDelayMs(count);
  return { ...cause, versions, count, retryAtMs: nowMs + waitMs, wasRollbackPossible: canRollBack(state) };
}

/** How long `drain`, `retire` and `stop` may each wait for this run. It can shrink meanwhile. */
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
