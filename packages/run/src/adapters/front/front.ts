/** What stands in front of the program, and keeps its port open through a restart. */
import type { Claim } from '@rollcall/core/internal/run';
import type { Address, Token, Tokens } from '../../plan.ts';
import type { UseLog } from '../../proxy/use-log.ts';

/** One process of the program. */
export interface Backend {
  /** Its first port. */
  readonly to: Address;
  /** The token of the program's first secret. */
  readonly token: Token;
  readonly isRollback: boolean;
}

/**
 * `worse`: it is ready, but judges tokens worse than the previous process. `taken`: another user has its port.
 * `unguarded`: the first process does not refuse a wrong token, so its port cannot be shared.
 */
export type Readiness = 'waiting' | 'ready' | 'worse' | 'taken' | 'unguarded';

export interface Front {
  /** In a pod, where the agent comes to ask. */
  readonly log?: UseLog | undefined;
  /** Connections are held until `serve`. */
  listen(): Promise<void>;
  /** Call this several times a second. It keeps the time limits. */
  poll(tokens: Tokens | undefined): void;
  /** For the run file of the first secret. */
  claims(): Claim[];
  /** Whether the process that has the traffic refuses what the previous one accepted. */
  isWorse(): boolean;
  /** `isLate`: the start has taken `timeoutMs` already. */
  probe(backend: Backend, timeoutMs: number, isLate: boolean): Promise<Readiness>;
  serve(backend: Backend): void;
  /** Holds new connections, and waits for the running requests. */
  drain(timeoutMs: () => number): Promise<void>;
  /** Waits for the requests and streams of a process that no longer has the traffic. */
  awaitEnd(backend: Backend, timeoutMs: () => number): Promise<void>;
  /** Ends what would keep the process from stopping. If it has the traffic, new connections are held. */
  disconnect(backend: Backend): void;
  /** Holds new requests, because the process may have been replaced. Running ones go on. */
  pause?(): void;
  /** Ends the connections that wait for a program which does not listen. `isStopped`: it is not meant to. */
  turnAway?(isStopped: boolean): void;
  /** Keeps serving while callers move to other pods, or to the program itself. */
  linger?(): Promise<void>;
  /** Undoes `linger`. */
  resume?(): void;
  /** Closes the port when the program closes its own. */
  followStop(): Promise<void>;
  close(isOrderly: boolean): Promise<void>;
}
