/** Tracks the current agent process of a host. `instance` and `seq` tell restarts, replays and clones apart. */

import { limits } from '../limits.ts';

/** An earlier instance that sends this many heartbeats while a newer one is active is a clone. */
const CLONE_RETURNS = 2;

export interface AgentInstance {
  /** Random, new at each start of the agent. */
  readonly instance: string;
  /** The highest `seq` that the hub received from it. */
  seq: number;
}

export interface SupersededInstance extends AgentInstance {
  /** How many heartbeats it sent after another instance replaced it. */
  readonly returns: number;
}

/** What the hub remembers for each host. Limited by `limits.supersededInstances`. */
export interface InstanceState {
  readonly current: AgentInstance | null;
  /** Newest first. */
  readonly superseded: readonly SupersededInstance[];
}

export const noInstances: InstanceState = { current: null, superseded: [] };

/** Every heartbeat is answered as usual, but only those with `moves` update the registry. */
export interface InstanceNote {
  readonly kind:
    | 'new' // a new instance; it replaces the current one
    | 'rising' // the current instance, with a higher seq
    | 'replay' // seq is not higher than before
    | 'superseded' // one heartbeat of a replaced instance, which may be a late packet
    | 'clone' // repeated heartbeats of a replaced instance: two machines share an identity
    | 'returned'; // a replaced instance is back, and the current one is offline
  readonly moves: boolean;
  /** For `clone`: the two active instances. */
  readonly evidence: { readonly current: string; readonly other: string } | null;
  readonly state: InstanceState;
}

/** Evaluates one authenticated heartbeat. `currentIsFresh`: whether the current instance was seen recently. */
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

/** The newest instance stays the current one, so that the registry does not alternate between two machines. */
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
 * Whether `own` is known to come from a later heartbeat than what another replica has `stored`. If the order is unknown,
 * the stored state wins on every replica, and the next heartbeat corrects it.
 */
export function isAhead(own: InstanceState, stored: InstanceState): boolean {
  if (own.current === null) return false;
  if (stored.current === null) return true;
  if (own.current.instance === stored.current.instance) return own.current.seq > stored.current.seq;
  const knownHere = findReplaced(own, stored.current);
  const knownThere = findReplaced(stored, own.current);
  if (knownHere === undefined) return false;
  // After a return, each instance has replaced the other. The later state knows the last heartbeat of both.
  return knownThere === undefined || (knownHere.seq >= stored.current.seq && own.current.seq > knownThere.seq);
}

function findReplaced({ superseded }: InstanceState, { instance }: AgentInstance): AgentInstance | undefined {
  return superseded.find((former) => former.instance === instance);
}
