/** The steps of a start or restart, and what follows if one fails. */
import { NO_ANSWER } from '@rollcall/core/internal/run';
import {
  areAccepted,
  type Cause,
  canGoBack,
  type Failure,
  type SupervisorAction,
  type SupervisorState,
  type Transition,
  to,
  versionsOf,
} from './state.ts';

/** How long a program with a port must stay up after it is ready. */
const PROOF_MS = 5_000;
/** The limit of each wait for a process whose version is refused. */
const URGENT_MS = 2_000;
const RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;

export function beginSwitch(state: SupervisorState, nowMs: number): Transition {
  return replaceRun({ ...state, purpose: 'switch', beganAtMs: nowMs, previous: state.run.tokens }, nowMs);
}

function replaceRun(state: SupervisorState, nowMs: number): Transition {
  const { settings, run, step, leaving } = state;
  const hasTraffic = settings.handover !== 'closes' && step.name !== 'starting' && run.ending === undefined;
  if (!hasTraffic) return stopRun(state);
  if (settings.handover === 'overlaps' && leaving === undefined) return startRun({ ...state, standby: run }, nowMs);
  return to({ ...state, step: { name: 'draining' } }, { type: 'drain', run: run.id });
}

export function stopRun(state: SupervisorState): Transition {
  return to({ ...state, step: { name: 'stopping' } }, { type: 'stop', run: state.run.id });
}

export function startRun(state: SupervisorState, nowMs: number): Transition {
  const id = state.runCount + 1;
  const wayBack = state.purpose === 'back' ? state.previous && versionsOf(state.previous) : undefined;
  // The old versions stay claimed until the event `started` names the new ones.
  const run = { id, tokens: state.run.tokens };
  const step = { name: 'starting', isSilent: false } as const;
  return to(
    { ...state, step, run, runCount: id, startedAtMs: nowMs, isWorse: false },
    { type: 'start', run: id, wayBack },
  );
}

export function beginProof(state: SupervisorState, nowMs: number): Transition {
  const { settings, purpose, run, standby } = state;
  const tookMs = nowMs - state.beganAtMs;
  const hasPort = settings.handover !== 'closes';
  const adapts = hasPort && purpose === 'first' && settings.adaptsStartTimeout;
  const proofMs = hasPort ? Math.min(PROOF_MS, settings.startTimeoutMs) : settings.startTimeoutMs;
  const next: SupervisorState = {
    ...state,
    step: { name: 'proving', untilMs: nowMs + proofMs },
    restartMs: purpose === 'back' ? state.restartMs : tookMs,
    startTimeoutMs: adapts ? Math.max(state.startTimeoutMs, 2 * tookMs) : state.startTimeoutMs,
  };
  return hasPort && standby === undefined ? to(next, { type: 'serve', run: run.id }) : to(next);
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
  return to(
    { ...next, standby: undefined, leaving: standby, missedSignals: [], isWorse: false },
    { type: 'serve', run: run.id },
    { type: 'retire', run: standby.id },
    ...state.missedSignals.map((signal): SupervisorAction => ({ type: 'signal', run: run.id, signal })),
    ...log,
  );
}

export function hasWayBack(state: SupervisorState): boolean {
  return state.standby !== undefined || canGoBack(state);
}

/** Requires `hasWayBack`. */
export function goBack(state: SupervisorState, nowMs: number, cause: Cause): Transition {
  const { purpose, previous = [], run } = state;
  if (purpose === 'back') return keepStandby(state);
  const failed = { ...state, failure: failureOf(state, nowMs, cause), reported: versionsOf(previous) };
  const version = run.tokens.find(({ token }, at) => token !== previous[at]?.token)?.version ?? 0;
  const next = state.standby ? keepStandby(failed) : replaceRun({ ...failed, purpose: 'back' }, nowMs);
  return to(next.state, { type: 'log_failure', cause, version }, ...next.actions);
}

/** Gives up the new process. The old one has had the traffic all along. */
export function keepStandby(state: SupervisorState): Transition {
  const { run, standby } = state;
  if (standby === undefined) return to(state);
  const kept = { run: standby, standby: undefined, leaving: run, previous: undefined, missedSignals: [] };
  const reported = versionsOf(standby.tokens);
  return to({ ...state, ...kept, reported, step: { name: 'running' } }, { type: 'stop', run: run.id });
}

export function isLate({ step, startedAtMs, startTimeoutMs }: SupervisorState, nowMs: number): boolean {
  return step.name === 'starting' && !step.isSilent && nowMs - startedAtMs >= startTimeoutMs;
}

/** Without a way back, a slow program is better than none. */
export function onLate(state: SupervisorState, nowMs: number): Transition {
  const cause = { kind: 'failed', detail: NO_ANSWER } as const;
  if (hasWayBack(state)) return goBack(state, nowMs, cause);
  const failure = state.purpose === 'switch' ? failureOf(state, nowMs, cause) : state.failure;
  return to({ ...state, failure, step: { name: 'starting', isSilent: true } }, { type: 'log_silence' });
}

function failureOf(state: SupervisorState, nowMs: number, cause: Cause): Failure {
  const versions = versionsOf(state.run.tokens);
  const count = state.failure?.versions.join() === versions.join() ? state.failure.count + 1 : 1;
  // A refusal may show only in real requests, so another attempt would lose some again.
  const waitMs =
    cause.kind === 'refused' ? Number.POSITIVE_INFINITY : Math.min(MAX_RETRY_MS, RETRY_MS * 4 ** (count - 1));
  return { ...cause, versions, count, retryAtMs: nowMs + waitMs, hadWayBack: canGoBack(state) };
}

/** How long `drain`, `retire` and `stop` may each wait for this run. It can shrink meanwhile. */
export function waitLimitMs(state: SupervisorState, id: number): number {
  const { settings, step, purpose } = state;
  const run = [state.run, state.standby, state.leaving].find((one) => one?.id === id);
  const delaysWayBack =
    step.name === 'draining' ? purpose === 'back' : id === state.leaving?.id && state.isWorse && canGoBack(state);
  const isUrgent = delaysWayBack || !areAccepted(state, run?.tokens ?? []);
  return isUrgent ? Math.min(settings.drainTimeoutMs, URGENT_MS) : settings.drainTimeoutMs;
}
