/**
 * The supervisor as a pure function: maps the state, the time and one event to the next state and actions. Its adapter
 * places the claims of the next state (`describe.ts`) before it performs them.
 */
import { NO_ANSWER } from '@rollcall/core/internal/run';
import type { Token } from '../plan.ts';
import { takesTurns } from './describe.ts';
import {
  beginProof,
  beginSwitch,
  dropStandby,
  endProof,
  goBack,
  handOver,
  hasRollbackVersions,
  isLate,
  keepStandby,
  onLate,
  refuseSwitch,
  startRun,
  stopRun,
} from './restart.ts';
import {
  areAccepted,
  areWanted,
  canRollBack,
  type Ending,
  type Exit,
  hasTraffic,
  type Outcome,
  type Run,
  type Settings,
  type Signal,
  type SupervisorAction,
  type SupervisorEvent,
  type SupervisorState,
  type Transition,
  to,
  versionsOf,
} from './state.ts';
import { testRun } from './test-health.ts';
import { isRestartDue, mayRestart } from './when-to-restart.ts';

/** How long the wrapper waits for the agent before it exits. */
const NOTE_MS = 2_000;
export const STOP_SIGNALS: readonly Signal[] = ['SIGTERM', 'SIGINT', 'SIGQUIT'];

export function startSupervisor(settings: Settings, files: SupervisorState['files'], nowMs: number): Transition {
  const state: SupervisorState = {
    settings,
    files,
    step: { name: 'stopping' },
    purpose: 'first',
    beganAtMs: nowMs,
    run: { id: 0, tokens: [] },
    standby: undefined,
    leaving: undefined,
    runCount: 0,
    startedAtMs: nowMs,
    previous: undefined,
    reported: [],
    failure: undefined,
    isWorse: false,
    restartMs: undefined,
    startTimeoutMs: settings.startTimeoutMs,
    stop: undefined,
    missedSignals: [],
  };
  return startRun(state, nowMs);
}

export function supervise(state: SupervisorState, nowMs: number, event: SupervisorEvent): Transition {
  const { step } = state;
  if (step.name === 'closing' || step.name === 'closed') return superviseExit(state, step, nowMs, event);
  switch (event.type) {
    case 'polled':
      return onPolled(state, nowMs, event);
    case 'answered':
      return onAnswered(state, nowMs, event);
    case 'drained':
      return onDrained(state);
    case 'stopped':
      return onStopped(state, nowMs, event.run);
    case 'started':
      return onStarted(state, nowMs, event.tokens);
    case 'ready':
      return isStarting(state, event.run) ? onReady(state, nowMs, event.isWorse) : to(state);
    case 'port_taken':
      return isStarting(state, event.run) ? onPortTaken(state, nowMs) : to(state);
    case 'exited':
      return onExited(state, nowMs, event.run, event.ending);
    case 'signaled':
      return onSignaled(state, nowMs, event);
    case 'aborted':
      return state.standby === undefined ? close(state, 'stopped', event.error) : keepStandby(state);
    case 'closed':
      return to(state);
  }
}

function onPolled(before: SupervisorState, nowMs: number, look: SupervisorEvent & { type: 'polled' }): Transition {
  const state = recordPoll(before, nowMs, look);
  const { settings, step, files, run, standby } = state;
  if (!settings.restarts) return to(state);
  const withdrawn = settings.secrets.find((_, at) => files[at]?.accept.length === 0);
  if (withdrawn !== undefined) return close(state, 'stopped', { code: 'run_secret_withdrawn', cause: withdrawn });
  // A program that is shutting down must not be started again.
  if (state.stop !== undefined) return to(state);
  if (standby !== undefined && !areAccepted(state, standby.tokens)) return dropStandby(state, nowMs);
  if (standby !== undefined && !areAccepted(state, run.tokens)) return keepStandby(state);
  if (isLate(state, nowMs)) return onLate(state, nowMs);
  // Without its files, nobody knows which versions the program needs.
  const isReadable = !look.files.includes(undefined);
  if (isReadable && mustGoBack(state)) return goBack(state, nowMs, { kind: 'refused' });
  if (step.name === 'proving' && nowMs >= (step.handoverAtMs ?? Number.POSITIVE_INFINITY))
    return handOver(state, nowMs);
  if (step.name === 'proving' && hasTraffic(state) && testRun(state, nowMs).is === 'healthy') return endProof(state);
  return isReadable && isRestartDue(state, nowMs) ? to(state, { type: 'ask_agent' }) : to(state);
}

function recordPoll(
  state: SupervisorState,
  nowMs: number,
  look: SupervisorEvent & { type: 'polled' },
): SupervisorState {
  const { settings, step, run, stop, failure } = state;
  const next = { ...state, files: look.files.map((file, at) => file ?? state.files[at]), isWorse: look.isWorse };
  // Some programs survive the other signals: Java prints its threads on SIGQUIT.
  const hasSurvived = stop !== undefined && !stop.isFinal && nowMs - stop.atMs > settings.drainTimeoutMs;
  const isRolledBack =
    step.name === 'running' && areWanted(next, versionsOf(run.tokens)) && !areWanted(next, failure?.versions ?? []);
  return { ...next, stop: hasSurvived ? undefined : stop, failure: isRolledBack ? undefined : failure };
}

function mustGoBack(state: SupervisorState): boolean {
  return hasTraffic(state) && state.leaving === undefined && state.isWorse && canRollBack(state);
}

function onAnswered(state: SupervisorState, nowMs: number, event: SupervisorEvent & { type: 'answered' }): Transition {
  if (!isRestartDue(state, nowMs) || !mayRestart(state, event.answer)) return to(state);
  const keepsRun = event.cannotStart === true && areAccepted(state, state.run.tokens);
  return keepsRun ? refuseSwitch(state, nowMs) : beginSwitch(state, nowMs);
}

function onDrained(state: SupervisorState): Transition {
  if (state.step.name !== 'draining') return to(state);
  if (state.stop === undefined || state.run.ending !== undefined) return stopRun(state);
  // The program may take its time to stop, and the held requests must not wait for that.
  return to({ ...state, step: { name: 'running' }, previous: undefined }, { type: 'serve', run: state.run.id });
}

function onStopped(state: SupervisorState, nowMs: number, id: number): Transition {
  if (id === state.leaving?.id) return to({ ...state, leaving: undefined });
  if (id !== state.run.id || state.step.name !== 'stopping') return to(state);
  return state.stop === undefined ? startRun(state, nowMs) : close(state, 'stopped', state.run.ending ?? { status: 0 });
}

function onStarted(state: SupervisorState, nowMs: number, tokens: readonly Token[]): Transition {
  const reported = state.purpose === 'first' ? versionsOf(tokens) : state.reported;
  const next = { ...state, run: { ...state.run, tokens }, reported };
  return state.settings.handover === 'closes' ? beginProof(next, nowMs) : to(next);
}

function isStarting({ step, run }: SupervisorState, id: number): boolean {
  return step.name === 'starting' && run.id === id;
}

function onReady(state: SupervisorState, nowMs: number, isWorse: boolean): Transition {
  const hasFailed = state.stop === undefined && testRun(state, nowMs, isWorse).is === 'failed';
  if (hasFailed && isWorse && canRollBack(state)) return goBack(state, nowMs, { kind: 'refused' });
  if (hasFailed && isLate(state, nowMs) && hasRollbackVersions(state)) return onLate(state, nowMs);
  return beginProof(state, nowMs);
}

function onPortTaken(state: SupervisorState, nowMs: number): Transition {
  if (state.standby !== undefined) return goBack(state, nowMs, { kind: 'failed', detail: NO_ANSWER });
  return close(state, state.purpose === 'first' ? 'crashed' : 'lost', { code: 'run_backend_taken' });
}

function onExited(before: SupervisorState, nowMs: number, id: number, ending: Ending): Transition {
  if (id === before.standby?.id) return dropStandby({ ...before, standby: { ...before.standby, ending } }, nowMs);
  if (id !== before.run.id) return to(before);
  const state = { ...before, run: { ...before.run, ending } };
  const { step, purpose, stop } = state;
  if (stop !== undefined) return close(state, 'stopped', ending);
  if (step.name === 'draining' || step.name === 'stopping') return to(state);
  if (step.name === 'running' || purpose === 'first')
    return close(state, ending.status === 0 || ending.signal === 'SIGTERM' ? 'stopped' : 'crashed', ending);
  if (!hasRollbackVersions(state)) return close(state, 'lost', ending);
  return goBack(state, nowMs, { kind: 'failed', detail: ending.status });
}

function onSignaled(state: SupervisorState, nowMs: number, event: SupervisorEvent & { type: 'signaled' }): Transition {
  const { signal, isStop = STOP_SIGNALS.includes(signal), isFinal = signal === 'SIGTERM' } = event;
  const { run, standby, missedSignals, stop } = state;
  const forwardTo = ({ id }: Run): SupervisorAction => ({ type: 'signal', run: id, signal });
  if (isStop) {
    const stopping = { ...state, stop: stop?.isFinal ? stop : { isFinal, atMs: nowMs } };
    const next = hasTraffic(state) ? dropStandby(stopping, nowMs) : keepStandby(stopping);
    return to(next.state, forwardTo(next.state.run), ...next.actions);
  }
  if (standby === undefined) return to(state, forwardTo(run));
  if (hasTraffic(state)) return to(state, forwardTo(run), forwardTo(standby));
  // A process that is still starting may have no handler yet, and may have read its configuration before a reload.
  return to({ ...state, missedSignals: [...new Set([...missedSignals, signal])] }, forwardTo(standby));
}

function close(state: SupervisorState, outcome: Outcome, exit: Exit): Transition {
  const isOrderly = outcome === 'stopped' && 'status' in exit;
  return to({ ...state, step: { name: 'closing', outcome, exit } }, { type: 'close', isOrderly });
}

/** Claims end with the wrapper, so the agent must see the outcome before the exit. */
function superviseExit(
  state: SupervisorState,
  step: SupervisorState['step'] & { name: 'closing' | 'closed' },
  nowMs: number,
  event: SupervisorEvent,
): Transition {
  const exit: SupervisorAction = { type: 'exit', exit: step.exit };
  if (event.type === 'signaled') {
    // systemd signals the program too, whose exit can be noticed first.
    const isStop = event.isFinal === true || STOP_SIGNALS.includes(event.signal);
    const outcome = isStop && step.outcome === 'crashed' ? 'stopped' : step.outcome;
    return to({ ...state, step: { ...step, outcome } }, { type: 'signal', run: state.run.id, signal: event.signal });
  }
  if (event.type === 'closed') {
    const closed: SupervisorState = { ...state, step: { ...step, name: 'closed', untilMs: nowMs + NOTE_MS } };
    return to(closed, takesTurns(state) ? { type: 'ask_agent' } : exit);
  }
  if (step.name === 'closing') return to(state);
  if (event.type === 'polled') return to(state, nowMs >= step.untilMs ? exit : { type: 'ask_agent' });
  const isDone = event.type === 'answered' && (event.answer.agent !== 'current' || event.answer.isNoted);
  return isDone ? to(state, exit) : to(state);
}
