/** The events that a check can observe. A check throws a `Violation` when a guarantee is broken. */
import type { AgentState } from '@rollcall/agent';
import type { TransportAnswer, TransportRequest } from '@rollcall/core/ports';
import type { Hub } from '@rollcall/hub/parts';
import type { Call } from '../acts/callers.ts';
import { type Task, Violation } from '../engine/scheduler.ts';
import type { Bearer } from '../ledger.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { Request } from '../machines/exchange.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';

/** A request that the hub is handling, with the state at its arrival. */
export interface Handling {
  readonly request: Request;
  /** The host that the request claims to come from. */
  readonly host: string | undefined;
  /** The real version and incarnation of the bearer; `undefined` if it does not belong to this host. */
  readonly bearer: Bearer | undefined;
  readonly before: StoreSnapshot;
  readonly hubNowMs: number;
  readonly nowMs: number;
}

export interface Check {
  /** `by` is the task that committed. */
  readonly onCommit?: (world: World, before: StoreSnapshot, after: StoreSnapshot, by: Task | undefined) => void;
  readonly onHandling?: (world: World, handling: Handling) => void;
  readonly onAnswered?: (world: World, handling: Handling, answer: TransportAnswer) => void;
  readonly onRequest?: (world: World, machine: AgentMachine, request: TransportRequest) => void;
  readonly onLoaded?: (world: World, machine: AgentMachine, wasEmpty: boolean, initial: AgentState) => void;
  readonly onAgentState?: (world: World, machine: AgentMachine, state: AgentState) => void;
  /** The agent exited with this error code. */
  readonly onEnded?: (world: World, machine: AgentMachine, code: string) => void;
  /** `before` is the database when the start began. */
  readonly onHubStarted?: (world: World, hub: Hub, before: StoreSnapshot) => void;
  readonly onLog?: (world: World, line: string) => void;
  /** A caller got a response from the hub or from the listener of a host. */
  readonly onCalled?: (world: World, call: Call, status: number) => void;
  readonly onStep?: (world: World, hub: Hub) => void;
  /** Unlike `onStep`, it also runs while the hub is down. */
  readonly onEveryStep?: (world: World) => void;
}

export type Guarantee =
  | 'containment'
  | 'no trust from a bearer'
  | 'certificates need proof'
  | 'trust before signing'
  | 'revoked at the hub'
  | 'sealed delivery'
  | 'atomic and forward'
  | 'proof by use'
  | 'whole registry'
  | 'hub clock'
  | 'no cached refusals'
  | 'scoped writes'
  | 'one owner'
  | 'unreadable is not absent'
  | 'durable first'
  | 'no secret in output'
  | 'uniform refusal'
  | 'witnessed log'
  | 'two versions';

export function assertThat(holds: boolean, guarantee: Guarantee, otherwise: () => string): asserts holds {
  if (!holds) throw new Violation(guarantee, otherwise());
}
