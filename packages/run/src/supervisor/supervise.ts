/**
 * The supervisor decides when the wrapper (the `rollcall run` process) starts, restarts and stops its program. It is a
 * pure function from the state, the time and one event to the next state and a list of actions. `adapters/wrapper.ts`
 * publishes the next state to the agent as "claims" (file locks, see `describe.ts`), and then performs the actions.
 *
 * A restart passes through the steps `draining`, `stopping`, `starting`, `proving` (the new process must stay up) and
 * `running`. If the new process starts beside the old one (the "standby"), the first two steps are skipped. The
 * supervisor does not restart a program that exits by itself outside a restart. It passes through `closing` and
 * `closed`, and the wrapper exits too. `restart.ts` contains the restart's transitions, and `when-to-restart.ts` its
 * conditions.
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

/** The longest time that the wrapper waits for the agent to record the program's outcome before it exits. */
const AGENT_WAIT_MS = 2_000;
/** The signals that count as a request to stop the program by default. */
export const STOP_SIGNALS: readonly Signal[] = ['SIGTERM', 'SIGINT', 'SIGQUIT'];

/** Returns the initial state and the action that starts the first process. `files` has each secret's token file. */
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

/** Returns the next state and the actions to perform after `event`. Events that no longer apply change nothing. */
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

/**
 * Records a poll, and performs the first transition that is due. A secret without any accepted version has been
 * withdrawn, which stops the program. A program that is never restarted (`restarts` is false) is left alone.
 */
function onPolled(before: SupervisorState, nowMs: number, poll: SupervisorEvent & { type: 'polled' }): Transition {
  const state = recordPoll(before, nowMs, poll);
  const { settings, step, files, run, standby } = state;
  if (!settings.restarts) return to(state);
  const withdrawn = settings.secrets.find((_, at) => files[at]?.accept.length === 0);
  if (withdrawn !== undefined) return close(state, 'stopped', { code: 'run_secret_withdrawn', cause: withdrawn });
  // A program that is shutting down must not be started again.
  if (state.stop !== undefined) return to(state);
  if (standby !== undefined && !areAccepted(state, standby.tokens)) return dropStandby(state, nowMs);
  if (standby !== undefined && !areAccepted(state, run.tokens)) return keepStandby(state);
  if (isLate(state, nowMs)) return onLate(state, nowMs);
  // While a token file is unreadable, it is unknown which versions the program needs.
  const isReadable = !poll.files.includes(undefined);
  if (isReadable && mustGoBack(state)) return goBack(state, nowMs, { kind: 'refused' });
  if (step.name === 'proving' && nowMs >= (step.handoverAtMs ?? Number.POSITIVE_INFINITY))
    return handOver(state, nowMs);
  if (step.name === 'proving' && hasTraffic(state) && testRun(state, nowMs).is === 'healthy') return endProof(state);
  return isReadable && isRestartDue(state, nowMs) ? to(state, { type: 'ask_agent' }) : to(state);
}

/**
 * Stores the token files that were readable. Also forgets a non-final stop signal that the program has survived for
 * longer than the drain timeout, and a failure that is obsolete because the running versions are the wanted ones again.
 */
function recordPoll(
  state: SupervisorState,
  nowMs: number,
  poll: SupervisorEvent & { type: 'polled' },
): SupervisorState {
  const { settings, step, run, stop, failure } = state;
  const next = { ...state, files: poll.files.map((file, at) => file ?? state.files[at]), isWorse: poll.isWorse };
  // Some programs survive a stop signal that is not final. For example, Java only prints its threads on SIGQUIT.
  const hasSurvived = stop !== undefined && !stop.isFinal && nowMs - stop.atMs > settings.drainTimeoutMs;
  const isRolledBack =
    step.name === 'running' && areWanted(next, versionsOf(run.tokens)) && !areWanted(next, failure?.versions ?? []);
  return { ...next, stop: hasSurvived ? undefined : stop, failure: isRolledBack ? undefined : failure };
}

/** Returns whether the serving process rejects requests that its predecessor accepted, and a rollback can begin now. */
function mustGoBack(state: SupervisorState): boolean {
  return hasTraffic(state) && state.leaving === undefined && state.isWorse && canRollBack(state);
}

/**
 * Begins a switch to the current versions if one is due and the agent's answer permits it. If the new process is known
 * to be unable to start, the old process keeps running for as long as its versions are accepted.
 */
function onAnswered(state: SupervisorState, nowMs: number, event: SupervisorEvent & { type: 'answered' }): Transition {
  if (!isRestartDue(state, nowMs) || !mayRestart(state, event.answer)) return to(state);
  const keepsRun = event.cannotStart === true && areAccepted(state, state.run.tokens);
  return keepsRun ? refuseSwitch(state, nowMs) : beginSwitch(state, nowMs);
}

function onDrained(state: SupervisorState): Transition {
  if (state.step.name !== 'draining') return to(state);
  if (state.stop === undefined || state.run.ending !== undefined) return stopRun(state);
  // A stop signal arrived during the drain. The program may be slow to stop, so let it serve the held requests.
  return to({ ...state, step: { name: 'running' }, previous: undefined }, { type: 'serve', run: state.run.id });
}

function onStopped(state: SupervisorState, nowMs: number, id: number): Transition {
  if (id === state.leaving?.id) return to({ ...state, leaving: undefined });
  if (id !== state.run.id || state.step.name !== 'stopping') return to(state);
  return state.stop === undefined ? startRun(state, nowMs) : close(state, 'stopped', state.run.ending ?? { status: 0 });
}

/** Records the new process's tokens. Without a port, there is no readiness check, so the proof begins immediately. */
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

/**
 * Handles the exit of a process. If the new process of a restart exits unasked, the supervisor rolls back, or closes
 * with the outcome `lost` if it cannot. An unrequested exit outside a restart is `stopped` after status 0 or SIGTERM,
 * and `crashed` otherwise.
 */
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

/** Forwards a signal. A stop signal also ends a side-by-side restart in favor of the process that has the traffic. */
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
  // Defer the signal for the new process, which may have no handler yet. It still needs the signal later, because it
  // may have read its configuration before a reload.
  return to({ ...state, missedSignals: [...new Set([...missedSignals, signal])] }, forwardTo(standby));
}

function close(state: SupervisorState, outcome: Outcome, exit: Exit): Transition {
  const isOrderly = outcome === 'stopped' && 'status' in exit;
  return to({ ...state, step: { name: 'closing', outcome, exit } }, { type: 'close', isOrderly });
}

/**
 * Handles an event in the steps `closing` and `closed`. Claims disappear when the wrapper exits, so the wrapper of a
 * daemon waits up to `AGENT_WAIT_MS` for the agent to record the outcome.
 */
function superviseExit(
  state: SupervisorState,
  step: SupervisorState['step'] & { name: 'closing' | 'closed' },
  nowMs: number,
  event: SupervisorEvent,
): Transition {
  const exit: SupervisorAction = { type: 'exit', exit: step.exit };
  if (event.type === 'signaled') {
    // systemd signals the program too, so the wrapper can notice the program's exit before its own stop signal.
    const isStop = event.isFinal === true || STOP_SIGNALS.includes(event.signal);
    const outcome = isStop && step.outcome === 'crashed' ? 'stopped' : step.outcome;
    return to({ ...state, step: { ...step, outcome } }, { type: 'signal', run: state.run.id, signal: event.signal });
  }
  if (event.type === 'closed') {
    const closed: SupervisorState = { ...state, step: { ...step, name: 'closed', untilMs: nowMs + AGENT_WAIT_MS } };
    return to(closed, takesTurns(state) ? { type: 'ask_agent' } : exit);
  }
  if (step.name === 'closing') return to(state);
  if (event.type === 'polled') return to(state, nowMs >= step.untilMs ? exit : { type: 'ask_agent' });
  const isDone = event.type === 'answered' && (event.answer.agent !== 'current' || event.answer.isNoted);
  return isDone ? to(state, exit) : to(state);
}
