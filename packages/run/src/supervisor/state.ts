/**
 * Defines the state, events and actions of the supervisor (`supervise.ts`), the state machine that decides when the
 * wrapper (the `rollcall run` process) starts, restarts and stops its program.
 *
 * A "run" is one process of the program. A "switch" is a restart with new versions of the secrets. A new process is
 * "proving" while it must stay up for its health test. The agent writes each secret's versions to a "token file", and
 * the wrapper reports to the agent with "claims", which are file locks.
 */

import type { ErrorCode } from '@rollcall/core/errors';
import type { AgentAnswer, Claim, Handover, ProgramState } from '@rollcall/core/internal/run';
import { holdingOfToken, wantedHolding } from '../credentials/choose-token.ts';
import type { RunPlan, Token, Tokens } from '../plan.ts';

/** The supervisor's configuration, which does not change while the wrapper runs. */
export interface Settings
  extends Pick<
    RunPlan,
    'restarts' | 'service' | 'budget' | 'drainTimeoutMs' | 'startTimeoutMs' | 'adaptsStartTimeout'
  > {
  /** A random id that identifies the program in its claims. */
  readonly id: number;
  /** The names of the program's secrets. All per-secret arrays in the state use this order. */
  readonly secrets: readonly string[];
  /**
   * How a restart treats callers. With `closes`, the wrapper has no port, and nothing answers during the restart. With
   * `holds`, the wrapper holds requests. With `overlaps`, the new process starts before the old one stops.
   */
  readonly handover: Handover;
}

/** The name of a signal, or its number for a real-time signal, which has no name. */
export type Signal = NodeJS.Signals | number;

/** How a process exited. */
export interface Ending {
  /** The exit status as a shell reports it: 128 plus the signal number if a signal killed the process. */
  readonly status: number;
  readonly signal?: NodeJS.Signals;
}

/** One process of the program, with its descendants. */
export interface Run {
  readonly id: number;
  /** The token that the process received for each secret. */
  readonly tokens: readonly Token[];
  /** Set once the process has exited. */
  readonly ending?: Ending;
}

/**
 * Why a restart failed. `failed`: the process exited or did not answer, and `detail` is its exit status or `NO_ANSWER`.
 * `refused`: the process rejects requests that the previous process accepted.
 */
export type Cause = Pick<Claim, 'detail'> & { readonly kind: 'failed' | 'refused' };

/** The record of a failed restart, which delays the next attempt with the same versions. */
export interface Failure extends Cause {
  /** The versions with which the program failed, one for each secret. */
  readonly versions: readonly number[];
  /** The number of consecutive failures with these versions. */
  readonly count: number;
  readonly retryAtMs: number;
  /** Whether the previous versions were still accepted at the time of the failure. */
  readonly wasRollbackPossible: boolean;
}

export interface WrapperError {
  readonly code: ErrorCode;
  readonly cause?: string;
}

/** How the wrapper exits: in the same way as the program, or with an error of its own. */
export type Exit = Ending | WrapperError;
/**
 * The final state that the agent is told. `stopped`: an intended stop. `crashed`: the program failed outside a restart.
 * `lost`: a restart failed, and no rollback could keep the program running.
 */
export type Outcome = Extract<ProgramState, 'stopped' | 'crashed' | 'lost'>;

/**
 * The supervisor's current step. A restart passes through the first five steps in order. It skips `draining` if no
 * process is serving the wrapper's port, and begins at `starting` if the new process starts beside the old one.
 */
export type Step =
  | { readonly name: 'draining' }
  | { readonly name: 'stopping' }
  /**
   * `isSilent`: the process did not become ready in time, but the wrapper keeps waiting because it cannot roll back.
   */
  | { readonly name: 'starting'; readonly isSilent: boolean }
  /**
   * The process is ready, and must now stay up. `handoverAtMs` is set while the old process still receives the traffic,
   * and is the time at which the traffic moves to the new process.
   */
  | { readonly name: 'proving'; readonly readyAtMs: number; readonly handoverAtMs?: number }
  | { readonly name: 'running' }
  | { readonly name: 'closing'; readonly outcome: Outcome; readonly exit: Exit }
  /** The wrapper waits for the agent to record the outcome, and exits at `untilMs` at the latest. */
  | { readonly name: 'closed'; readonly outcome: Outcome; readonly exit: Exit; readonly untilMs: number };

export interface SupervisorState {
  readonly settings: Settings;
  /** For each secret, the last content of its token file that could be read. */
  readonly files: readonly (Tokens | undefined)[];
  readonly step: Step;
  /** Why the last start or restart began: the first start, a switch to new versions, or a rollback (`back`). */
  readonly purpose: 'first' | 'switch' | 'back';
  /** When the first start or the last switch began. A rollback does not change this time. */
  readonly beganAtMs: number;
  /** The process to which `step` refers. */
  readonly run: Run;
  /**
   * The old process, which keeps running as a fallback while `run` starts and is tested beside it, as long as its
   * versions are accepted.
   */
  readonly standby: Run | undefined;
  /** A process that receives no more traffic, and has not been stopped yet. */
  readonly leaving: Run | undefined;
  /** The number of processes started so far, which is also the id of the newest run. */
  readonly runCount: number;
  /** When the newest process was started. */
  readonly startedAtMs: number;
  /** The tokens that the program used before the last switch. A rollback returns to them. */
  readonly previous: readonly Token[] | undefined;
  /** The versions that are reported to the agent. A switch changes them only once the new process has stayed up. */
  readonly reported: readonly number[];
  readonly failure: Failure | undefined;
  /** Whether the program rejects requests that it accepted before the last switch. */
  readonly isWorse: boolean;
  /** How long the first start or the last switch took until the process was ready. */
  readonly restartMs: number | undefined;
  /** The current start timeout, which a slow first start can raise above the configured one. */
  readonly startTimeoutMs: number;
  /** Set after the wrapper has received a stop signal. The program may survive the signal unless `isFinal` is set. */
  readonly stop: { readonly isFinal: boolean; readonly atMs: number } | undefined;
  /** The signals that were forwarded only to `standby`. `run` receives them when it takes over the traffic. */
  readonly missedSignals: readonly Signal[];
}

/**
 * The agent's answer, in which `hasTurn` means that the program has a restart slot (the hub's permission to restart).
 * With `cluster`, the program runs in a pod, and the cluster's agent queries the wrapper over the network.
 */
export type Answer = Omit<AgentAnswer, 'agent'> & { readonly agent: AgentAnswer['agent'] | 'cluster' };

export type SupervisorEvent =
  /** Sent several times a second, which also enforces the time limits. An unreadable token file is `undefined`. */
  | { readonly type: 'polled'; readonly files: readonly (Tokens | undefined)[]; readonly isWorse: boolean }
  /** The result of `ask_agent`. `cannotStart`: the wrapper already knows that a new process would fail to start. */
  | { readonly type: 'answered'; readonly answer: Answer; readonly cannotStart?: boolean }
  | { readonly type: 'started'; readonly tokens: readonly Token[] }
  | { readonly type: 'ready'; readonly run: number; readonly isWorse: boolean }
  /** Another Unix user is listening on the port of this run. */
  | { readonly type: 'port_taken'; readonly run: number }
  | { readonly type: 'exited'; readonly run: number; readonly ending: Ending }
  | { readonly type: 'drained' }
  | { readonly type: 'stopped'; readonly run: number }
  /**
   * The wrapper has received a signal. `isStop` defaults to whether the signal is one of `STOP_SIGNALS`, and `isFinal`
   * to whether it is SIGTERM.
   */
  | { readonly type: 'signaled'; readonly signal: Signal; readonly isStop?: boolean; readonly isFinal?: boolean }
  /**
   * The start cannot continue. Sent instead of `started` if no credential is available, or after it if the program does
   * not reject a wrong token on a shared port.
   */
  | { readonly type: 'aborted'; readonly error: WrapperError }
  | { readonly type: 'closed' };

export type SupervisorAction =
  /** Reads the agent's answer, and completes with the event `answered`. */
  | { readonly type: 'ask_agent' }
  /**
   * Starts a process with the current versions, or with those in `rollbackTo` if they are still accepted. The event
   * `started` precedes the process's other events. If the wrapper has a port, `ready` follows when the process answers.
   * `exited` follows whenever the process exits, even after `stop`.
   */
  | { readonly type: 'start'; readonly run: number; readonly rollbackTo: readonly number[] | undefined }
  /** Routes new and held connections to this run. */
  | { readonly type: 'serve'; readonly run: number }
  /** Holds new connections, and lets the requests in progress finish. Completes with `drained`. */
  | { readonly type: 'drain'; readonly run: number }
  /** Stops the run. If it is receiving the traffic, new connections are held from now on. Completes with `stopped`. */
  | { readonly type: 'stop'; readonly run: number }
  /** Lets the run finish its requests and streams, and then stops it. Completes with `stopped`. */
  | { readonly type: 'retire'; readonly run: number }
  | { readonly type: 'signal'; readonly run: number; readonly signal: Signal }
  | { readonly type: 'log_restart' }
  | { readonly type: 'log_silence' }
  | { readonly type: 'log_failure'; readonly cause: Cause; readonly version: number }
  /** Stops all remaining processes of a daemon, and closes the port. Completes with `closed`. */
  | { readonly type: 'close'; readonly isOrderly: boolean }
  | { readonly type: 'exit'; readonly exit: Exit };

export interface Transition {
  readonly state: SupervisorState;
  readonly actions: readonly SupervisorAction[];
}

/** Returns the transition to `state` that performs `actions`. */
export function to(state: SupervisorState, ...actions: readonly SupervisorAction[]): Transition {
  return { state, actions };
}

/**
 * Returns one number for each token, normally its version. For a list of keys, the number encodes both versions in the
 * list (a "holding", see `holdingOf`), which the supervisor treats like any other version.
 */
export function versionsOf(tokens: readonly Token[]): number[] {
  return tokens.map(holdingOfToken);
}

/** Returns whether `versions` are the versions that a new process would receive now. */
export function areWanted({ files }: SupervisorState, versions: readonly number[]): boolean {
  return versions.every((version, at) => version === wantedHolding(files[at]));
}

/** Returns whether each token is still listed as accepted in its secret's token file. */
export function areAccepted({ files }: SupervisorState, tokens: readonly Token[]): boolean {
  return tokens.every(({ token }, at) => files[at]?.accept.some((one) => one.token === token));
}

/** Returns whether `state.run` receives the new requests. */
export function hasTraffic({ step }: SupervisorState): boolean {
  return step.name === 'running' || (step.name === 'proving' && step.handoverAtMs === undefined);
}

/** Returns whether the last restart was a switch, and the tokens from before it are still accepted. */
export function canRollBack(state: SupervisorState): boolean {
  return state.purpose === 'switch' && state.previous !== undefined && areAccepted(state, state.previous);
}
