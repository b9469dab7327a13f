/**
 * The states of the restart engine, which restarts a program so that it loads a new version of its secrets. An attempt
 * runs through the steps `draining`, `holding`, `stopping` (only if needed), `writing`, and then either `reloading`, or
 * `restarting` and `verifying`. If it fails, a rollback runs through the steps again with the previous versions.
 * docs/ARCHITECTURE.md has the diagram of the transitions.
 * - The owner is the code that uses the engine. It writes the files, and can store a state, which is plain data.
 * - The supervisor is what starts and stops the program, such as systemd or Docker.
 * - A run is one execution of the program, identified by the supervisor's invocation id.
 * - A tied unit is another unit that systemd restarts together with the program.
 * - A front is a small proxy that holds the program's requests while it restarts.
 * - `Versions` is whatever the owner needs to know about the versions of the program's secrets.
 */
import type { Expected } from './health.ts';
import { RETRY_MS } from './timings.ts';

export type RestartState<Versions> =
  | { readonly name: 'idle' }
  | (Step<Versions> & { readonly attempt: Attempt<Versions> })
  /** An attempt has failed. The program goes through the steps again, with the versions of its baseline. */
  | { readonly name: 'rollingBack'; readonly step: Step<Versions>; readonly attempt: Rollback<Versions> }
  /**
   * The attempt has failed. This state lasts until a retry succeeds, or until the owner sees that the program was
   * repaired or stopped.
   */
  | { readonly name: 'failed'; readonly baseline: Baseline<Versions>; readonly failure: Failure };

export type Step<Versions> =
  /** The operator's drain command waits for running jobs. `urgentSinceMs` is when a rotation's deadline passed. */
  | { readonly name: 'draining'; readonly urgentSinceMs?: number | undefined }
  /**
   * Fronts hold new requests, and wait for the running ones. A `drained` program may be out of service, so the attempt
   * must go on to start it.
   */
  | { readonly name: 'holding'; readonly program: 'serving' | 'drained' }
  /** The program stops before its files change, because it overwrites them when it stops. */
  | ({ readonly name: 'stopping' } & Requested)
  /** The owner writes the files. */
  | { readonly name: 'writing'; readonly program: 'serving' | 'drained' }
  | ({ readonly name: 'writing'; readonly program: 'stopped' } & Requested)
  /** The program reloads. `readyAtMs` is when it showed that it has loaded the versions in `written`. */
  | ({ readonly name: 'reloading'; readonly written: Versions; readonly readyAtMs?: number | undefined } & Requested)
  /** The supervisor is replacing the run, and the health test of the new run has not begun. */
  | ({ readonly name: 'restarting'; readonly written: Versions; readonly request: StartRequest } & Requested)
  /** The new run `to` is in its health test. */
  | ({
      readonly name: 'verifying';
      readonly written: Versions;
      readonly to: string;
      readonly readyAtMs?: number | undefined;
    } & Requested);

/** Describes the last request that was sent to the supervisor. */
export interface Requested {
  /** The run that was current at the time of the request. `tiedFrom` contains the same for each tied unit. */
  readonly from: string;
  readonly tiedFrom?: Readonly<Record<string, string>> | undefined;
  readonly askedAtMs: number;
  /** Set after the owner or the machine has restarted. The request may then have been lost. */
  readonly interruptedBy?: 'crash' | 'boot' | undefined;
}

/**
 * A request that starts a new run. `try-restart` restarts only a running program, and so leaves one alone that an
 * operator has just stopped. `restart` also starts a stopped program, and `start` only starts a stopped one. `restart`
 * and `start` also start the tied units of the baseline.
 */
export type StartRequest = 'try-restart' | 'restart' | 'start';
export type Request = StartRequest | 'reload' | 'stop';

/**
 * How an attempt makes the program load its files. `reload` falls back to a restart unless the owner can prove what a
 * reload has loaded. `stopFirst` writes the files while the program is stopped.
 */
export type Method = 'reload' | 'restart' | 'stopFirst';

/** The state that worked before the first attempt: the versions to roll back to, and what a healthy run looks like. */
export interface Baseline<Versions> extends Expected {
  readonly versions: Versions;
}

export interface Attempt<Versions> {
  readonly baseline: Baseline<Versions>;
  readonly method: Method;
  /** The failure that this attempt retries or rolls back. */
  readonly failure?: Failure | undefined;
}

export type Rollback<Versions> = Attempt<Versions> & { readonly failure: Failure };

export interface Failure {
  /**
   * What has failed. `start` means that the supervisor refused to start a program that the attempt had stopped.
   * `heldPort` means that neither the new nor the previous version started while a front kept the port open, so the
   * retry closes the port.
   */
  readonly of: 'drain' | 'reload' | 'restart' | 'start' | 'check' | 'heldPort';
  readonly cause: string;
  /** The tied unit that has failed, if the program itself has started. */
  readonly tiedUnit?: string | undefined;
  /**
   * The condition of the program after the failure. With `down`, an inactive program must not be mistaken for one that
   * an operator has stopped. With `misconfigured`, the program still runs, but its reload fails, so it would not
   * survive a restart.
   */
  readonly program: 'down' | 'running' | 'misconfigured';
  /** The run that the last failed step left behind. If this run stays up, that does not count as a repair. */
  readonly run?: string | undefined;
  /** Identifies the versions that the attempt tried to load. `count` is the number of failures with this target. */
  readonly target: string;
  readonly count: number;
  readonly retryAtMs: number;
}

export const IDLE = { name: 'idle' } as const;

/** Returns the current step of an attempt or a rollback, or `undefined` if none is in progress. */
export function stepOf<Versions>(state: RestartState<Versions>): Step<Versions> | undefined {
  if (state.name === 'idle' || state.name === 'failed') return undefined;
  if (state.name === 'rollingBack') return state.step;
  const { attempt: _attempt, ...step } = state;
  return step;
}

/** Returns the state with another step of the same attempt or rollback. */
export function withStep<Versions>(state: ActiveState<Versions>, step: Step<Versions>): ActiveState<Versions> {
  return state.name === 'rollingBack' ? { ...state, step } : { ...step, attempt: state.attempt };
}

/** Returns the state with another method for the rest of its attempt or rollback, or unchanged if none is given. */
export function withMethod<Versions>(state: ActiveState<Versions>, method: Method | undefined): ActiveState<Versions> {
  return method === undefined ? state : ({ ...state, attempt: { ...state.attempt, method } } as ActiveState<Versions>);
}

export type ActiveState<Versions> = Exclude<RestartState<Versions>, { readonly name: 'idle' | 'failed' }>;

/** Returns whether an attempt or a rollback is in progress. */
export function isActive<Versions>(state: RestartState<Versions>): state is ActiveState<Versions> {
  return state.name !== 'idle' && state.name !== 'failed';
}

/** Returns the last request of the current attempt, or `undefined` if the supervisor has not received one yet. */
export function requestedOf<Versions>(state: RestartState<Versions>): (Step<Versions> & Requested) | undefined {
  const step = stepOf(state);
  return step !== undefined && 'from' in step ? step : undefined;
}

/** Returns the last failure, also while it is being retried or rolled back. */
export function failureOf<Versions>(state: RestartState<Versions>): Failure | undefined {
  return isActive(state) ? state.attempt.failure : state.name === 'failed' ? state.failure : undefined;
}

/** Returns what worked before the first attempt, or `undefined` in the state `idle`. */
export function baselineOf<Versions>(state: RestartState<Versions>): Baseline<Versions> | undefined {
  return isActive(state) ? state.attempt.baseline : state.name === 'failed' ? state.baseline : undefined;
}

/** Returns whether the engine or the drain command may have stopped the program, with no start requested since. */
export function isStoppedByEngine<Versions>(state: RestartState<Versions>): boolean {
  const step = stepOf(state);
  if (step === undefined) return false;
  return step.name === 'draining' || step.name === 'stopping' || ('program' in step && step.program !== 'serving');
}

/**
 * Cancels an attempt that has not affected the program yet, and returns the state before it: `idle`, or `failed` if the
 * attempt was a retry. Returns any other state unchanged.
 */
export function cancel<Versions>(state: RestartState<Versions>): RestartState<Versions> {
  if (state.name !== 'holding' && state.name !== 'writing') return state;
  if (state.program !== 'serving') return state;
  const { baseline, failure } = state.attempt;
  return failure === undefined ? IDLE : { name: 'failed', baseline, failure };
}

/**
 * Returns the state with which a new process continues a stored one, after a crash of the owner or a boot of the
 * machine. An attempt that has not affected the program is canceled. All times are reset, because monotonic times are
 * valid only within one process.
 */
export function resume<Versions>(
  stored: RestartState<Versions>,
  interruptedBy: 'crash' | 'boot',
  nowMs: number,
): RestartState<Versions> {
  const state = cancel(stored);
  const resumeFailure = (failure: Failure): Failure => ({
    ...failure,
    retryAtMs: nowMs + RETRY_MS,
    // After a boot, a program is inactive only if it is not enabled.
    ...(interruptedBy === 'boot' && { program: 'running' }),
  });
  if (state.name === 'idle') return state;
  if (state.name === 'failed') return { ...state, failure: resumeFailure(state.failure) };
  const step = resumeStep(stepOf(state) as Step<Versions>, interruptedBy, nowMs);
  if (state.name !== 'rollingBack') {
    const { failure } = state.attempt;
    return { ...step, attempt: { ...state.attempt, failure: failure && resumeFailure(failure) } };
  }
  const failure = resumeFailure(state.attempt.failure);
  // The boot has already started the program with whatever its files contained.
  if (interruptedBy === 'boot' && !('from' in step))
    return { name: 'failed', baseline: state.attempt.baseline, failure };
  return { name: 'rollingBack', step, attempt: { ...state.attempt, failure } };
}

/** Returns the step with its times reset, and with a note that its request to the supervisor may have been lost. */
function resumeStep<Versions>(step: Step<Versions>, cause: 'crash' | 'boot', nowMs: number): Step<Versions> {
  if (step.name === 'draining') return { name: 'draining' };
  if (!('from' in step)) return step;
  const interruptedBy = step.interruptedBy === 'boot' ? 'boot' : cause;
  const requested: Requested = { from: step.from, tiedFrom: step.tiedFrom, askedAtMs: nowMs, interruptedBy };
  if (step.name !== 'reloading' && step.name !== 'verifying') return { ...step, ...requested };
  // After a boot, the program's first run counts as the result of the unfinished restart.
  if (cause === 'boot') return { name: 'restarting', request: 'try-restart', written: step.written, ...requested };
  return { ...step, askedAtMs: nowMs, readyAtMs: undefined };
}
