/** What the supervisor knows, what it hears, and what it asks for. */

import type { ErrorCode } from '@rollcall/core/errors';
import type { AgentAnswer, Claim, Handover, ProgramState } from '@rollcall/core/internal/run';
import { holdingOfToken, wantedHolding } from '../credentials/choose-token.ts';
import type { RunPlan, Token, Tokens } from '../plan.ts';

export interface Settings
  extends Pick<
    RunPlan,
    'restarts' | 'service' | 'budget' | 'drainTimeoutMs' | 'startTimeoutMs' | 'adaptsStartTimeout'
  > {
  /** Names the program in its claims. */
  readonly id: number;
  readonly secrets: readonly string[];
  /** With `closes`, the wrapper has no port. */
  readonly handover: Handover;
}

/** A real-time signal has only a number. */
export type Signal = NodeJS.Signals | number;

export interface Ending {
  /** As a shell reports it. */
  readonly status: number;
  readonly signal?: NodeJS.Signals;
}

/** One process of the program, with its descendants. */
export interface Run {
  readonly id: number;
  /** One for each secret. */
  readonly tokens: readonly Token[];
  readonly ending?: Ending;
}

export type Cause = Pick<Claim, 'detail'> & { readonly kind: 'failed' | 'refused' };

export interface Failure extends Cause {
  /** Those with which the program failed. */
  readonly versions: readonly number[];
  readonly count: number;
  readonly retryAtMs: number;
  /** Whether the previous versions were still accepted then. */
  readonly wasRollbackPossible: boolean;
}

export interface WrapperError {
  readonly code: ErrorCode;
  readonly cause?: string;
}

/** The wrapper exits as the program did, or with an error of its own. */
export type Exit = Ending | WrapperError;
export type Outcome = Extract<ProgramState, 'stopped' | 'crashed' | 'lost'>;

/** A restart takes the first five steps in order. If the new process starts beside the old one, it begins at `starting`. */
export type Step =
  | { readonly name: 'draining' }
  | { readonly name: 'stopping' }
  /** `isSilent`: the program has not become ready in time, and there is no other version to try. */
  | { readonly name: 'starting'; readonly isSilent: boolean }
  /** The program is ready, and must stay up. `handoverAtMs` is set while the old process still has the traffic. */
  | { readonly name: 'proving'; readonly readyAtMs: number; readonly handoverAtMs?: number }
  | { readonly name: 'running' }
  | { readonly name: 'closing'; readonly outcome: Outcome; readonly exit: Exit }
  /** The agent has until then to note the outcome. */
  | { readonly name: 'closed'; readonly outcome: Outcome; readonly exit: Exit; readonly untilMs: number };

export interface SupervisorState {
  readonly settings: Settings;
  /** For each secret, the last that could be read. */
  readonly files: readonly (Tokens | undefined)[];
  readonly step: Step;
  /** Why the last start or restart began, and when. `back` is the way back to the previous versions. */
  readonly purpose: 'first' | 'switch' | 'back';
  readonly beganAtMs: number;
  /** The process that `step` is about. */
  readonly run: Run;
  /** The old process, which stays as the way back while `run` starts beside it, and while its versions are accepted. */
  readonly standby: Run | undefined;
  /** A process that gets no more traffic, and has not been stopped yet. */
  readonly leaving: Run | undefined;
  /** How many processes were started, and when the last one was. */
  readonly runCount: number;
  readonly startedAtMs: number;
  /** What the program had before the last switch. */
  readonly previous: readonly Token[] | undefined;
  /** The versions that the agent is told. They change only once a new process has stayed up. */
  readonly reported: readonly number[];
  readonly failure: Failure | undefined;
  /** The program refuses requests that it accepted before the last switch. */
  readonly isWorse: boolean;
  readonly restartMs: number | undefined;
  readonly startTimeoutMs: number;
  /** Someone has asked the program to stop. It may survive a signal that is not final. */
  readonly stop: { readonly isFinal: boolean; readonly atMs: number } | undefined;
  /** What `standby` got, and `run` gets when it takes over. */
  readonly missedSignals: readonly Signal[];
}

/** `cluster`: the program runs in a pod, and the agent of the cluster asks it over the network. */
export type Answer = Omit<AgentAnswer, 'agent'> & { readonly agent: AgentAnswer['agent'] | 'cluster' };

export type SupervisorEvent =
  /** Several times a second. It also keeps the time limits. An unreadable file is `undefined`. */
  | { readonly type: 'polled'; readonly files: readonly (Tokens | undefined)[]; readonly isWorse: boolean }
  | { readonly type: 'answered'; readonly answer: Answer; readonly cannotStart?: boolean }
  | { readonly type: 'started'; readonly tokens: readonly Token[] }
  | { readonly type: 'ready'; readonly run: number; readonly isWorse: boolean }
  /** Another user listens on the port of this run. */
  | { readonly type: 'port_taken'; readonly run: number }
  | { readonly type: 'exited'; readonly run: number; readonly ending: Ending }
  | { readonly type: 'drained' }
  | { readonly type: 'stopped'; readonly run: number }
  /** `isStop` defaults to whether it is one of `STOP_SIGNALS`, and `isFinal` to whether it is SIGTERM. */
  | { readonly type: 'signaled'; readonly signal: Signal; readonly isStop?: boolean; readonly isFinal?: boolean }
  /** In place of `started`: there is nothing to start the program with. */
  | { readonly type: 'aborted'; readonly error: WrapperError }
  | { readonly type: 'closed' };

export type SupervisorAction =
  /** Ends with `answered`. */
  | { readonly type: 'ask_agent' }
  /**
   * Takes the current versions, or those of `rollbackTo` while they are accepted. `started` follows before any other event.
   * With a port, `ready` follows when the process answers. `exited` follows whenever it ends, also after `stop`.
   */
  | { readonly type: 'start'; readonly run: number; readonly rollbackTo: readonly number[] | undefined }
  /** Gives new and held connections to this run. */
  | { readonly type: 'serve'; readonly run: number }
  /** Holds new connections, and lets the running requests finish. Ends with `drained`. */
  | { readonly type: 'drain'; readonly run: number }
  /** If the run has the traffic, new connections are held from now on. Ends with `stopped`. */
  | { readonly type: 'stop'; readonly run: number }
  /** Lets the run finish its requests and streams, and then stops it. Ends with `stopped`. */
  | { readonly type: 'retire'; readonly run: number }
  | { readonly type: 'signal'; readonly run: number; readonly signal: Signal }
  | { readonly type: 'log_restart' }
  | { readonly type: 'log_silence' }
  | { readonly type: 'log_failure'; readonly cause: Cause; readonly version: number }
  /** Stops all that is left of a daemon, and closes the port. Ends with `closed`. */
  | { readonly type: 'close'; readonly isOrderly: boolean }
  | { readonly type: 'exit'; readonly exit: Exit };

export interface Transition {
  readonly state: SupervisorState;
  readonly actions: readonly SupervisorAction[];
}

export function to(state: SupervisorState, ...actions: readonly SupervisorAction[]): Transition {
  return { state, actions };
}

/** The supervisor treats the holding of a list of keys like any other version. */
export function versionsOf(tokens: readonly Token[]): number[] {
  return tokens.map(holdingOfToken);
}

/** Whether these are the versions that a new process would get. */
export function areWanted({ files }: SupervisorState, versions: readonly number[]): boolean {
  return versions.every((version, at) => version === wantedHolding(files[at]));
}

export function areAccepted({ files }: SupervisorState, tokens: readonly Token[]): boolean {
  return tokens.every(({ token }, at) => files[at]?.accept.some((one) => one.token === token));
}

/** Whether `run` gets the new requests. */
export function hasTraffic({ step }: SupervisorState): boolean {
  return step.name === 'running' || (step.name === 'proving' && step.handoverAtMs === undefined);
}

export function canRollBack(state: SupervisorState): boolean {
  return state.purpose === 'switch' && state.previous !== undefined && areAccepted(state, state.previous);
}
