/**
 * Lets the hub tell restarts, replayed heartbeats and cloned machines apart. An "instance" is one run of a host's
 * agent, identified by a random id. Each heartbeat carries that id and `seq`, a counter that increases with every
 * heartbeat. The hub remembers the current instance of each host, and those that it "superseded" (replaced).
 */

import { limits } from '../limits.ts';

/** A superseded instance counts as a clone once it has sent this many heartbeats while a newer one is active. */
const CLONE_RETURNS = 2;

export interface AgentInstance {
  /** A random id, which the agent generates each time it starts. */
  readonly instance: string;
  /** The highest `seq` that the hub received from it. */
  seq: number;
}

export interface SupersededInstance extends AgentInstance {
  /** How many heartbeats it sent after another instance replaced it. */
  readonly returns: number;
}

/** What the hub remembers for each host. */
export interface InstanceState {
  readonly current: AgentInstance | null;
  /** The replaced instances, newest first, up to `limits.supersededInstances`. */
  readonly superseded: readonly SupersededInstance[];
}

export const noInstances: InstanceState = { current: null, superseded: [] };

/** The evaluation of one heartbeat. The hub responds to every heartbeat as usual, whatever its kind. */
export interface InstanceNote {
  readonly kind:
    | 'new' // a new instance; it replaces the current one
    | 'rising' // the current instance, with a higher seq
    | 'replay' // seq is not higher than before
    | 'superseded' // one heartbeat of a replaced instance, which may be a late packet
    | 'clone' // repeated heartbeats of a replaced instance: two machines share an identity
    | 'returned'; // a replaced instance is back, and the current one is offline
  /** Whether the heartbeat may update the hub's record of the host. */
  readonly moves: boolean;
  /** For `clone`: the two active instances. */
  readonly evidence: { readonly current: string; readonly other: string } | null;
  /** The state to store for the next heartbeat. */
  readonly state: InstanceState;
}

/**
 * Classifies one authenticated heartbeat, and returns the next state without changing `state`. `currentIsFresh` says
 * whether the current instance has sent a heartbeat recently.
 */
export function noteInstance(
  state: InstanceState,
  instance: string,
  seq: number,
  currentIsFresh: boolean,
): InstanceNote {
  const { current } = state;
  if (current === null) return replaceCurrent(state, 'new', { instance, seq });
  if (current.instance === instance) {
    if (!(seq > current.seq)) return recordReplay(state);
    return { kind: 'rising', moves: true, evidence: null, state: { ...state, current: { instance, seq } } };
  }
  const former = state.superseded.find((other) => other.instance === instance);
  if (former === undefined) return replaceCurrent(state, 'new', { instance, seq });
  if (!(seq > former.seq)) return recordReplay(state);
  if (!currentIsFresh) return replaceCurrent(state, 'returned', { instance, seq });
  return recordSuperseded(state, current, { instance, seq, returns: former.returns + 1 });
}

/**
 * Records a heartbeat from a superseded instance. The newest instance stays the current one, so that the host's record
 * does not alternate between two machines.
 */
function recordSuperseded(state: InstanceState, current: AgentInstance, former: SupersededInstance): InstanceNote {
  const superseded = state.superseded.map((other) => (other.instance === former.instance ? former : other));
  const isClone = former.returns >= CLONE_RETURNS;
  return {
    kind: isClone ? 'clone' : 'superseded',
    moves: false,
    evidence: isClone ? { current: current.instance, other: former.instance } : null,
    state: { current, superseded },
  };
}

function replaceCurrent(state: InstanceState, kind: 'new' | 'returned', next: AgentInstance): InstanceNote {
  const others = state.superseded.filter((other) => other.instance !== next.instance);
  const former = state.current === null ? [] : [{ ...state.current, returns: 0 }];
  const superseded = [...former, ...others].slice(0, limits.supersededInstances);
  return { kind, moves: true, evidence: null, state: { current: next, superseded } };
}

function recordReplay(state: InstanceState): InstanceNote {
  return { kind: 'replay', moves: false, evidence: null, state };
}

/**
 * Returns whether this hub replica's `own` state is known to come from a later heartbeat than the state that another
 * replica has `stored`. Returns `false` if the order is unknown, so that the stored state wins on every replica, and
 * the next heartbeat corrects it.
 */
export function isAhead(own: InstanceState, stored: InstanceState): boolean {
  if (own.current === null) return false;
  if (stored.current === null) return true;
  if (own.current.instance === stored.current.instance) return own.current.seq > stored.current.seq;
  const knownHere = findReplaced(own, stored.current);
  const knownThere = findReplaced(stored, own.current);
  if (knownHere === undefined) return false;
  // After a `returned` heartbeat, each instance has superseded the other. The later state is the one that knows the
  // last heartbeat of both.
  return knownThere === undefined || (knownHere.seq >= stored.current.seq && own.current.seq > knownThere.seq);
}

function findReplaced({ superseded }: InstanceState, { instance }: AgentInstance): AgentInstance | undefined {
  return superseded.find((former) => former.instance === instance);
}
