/** A stop may be a reboot, and the hub admits an instance a second time only with the key that it left with. */

import { pendingJwtJoin } from '../hub/join-by-jwt.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { DurableState, Membership } from '../state/durable-state.ts';

/** Keeps what the host needs to return, and nothing that another host accepts. */
export function stateAfterStop({ durable }: AgentState, membership: Membership): DurableState {
  return {
    ...durable,
    membership: { ...membership, away: 'stopped' },
    assignments: new Map([...durable.assignments].filter(([secret]) => secret === 'master')),
    certificates: new Map([...durable.certificates].filter(([use]) => use === 'client')),
  };
}

/** For a hub of release 0.3.0: the state of a host that has yet to join with a JWT. The host key is its only secret. */
export function stateAfterLeaving({ durable, instance }: AgentState): DurableState {
  const { host, hubRoot, trustDomain, hubs, knownSpki, hubKeySerial, hostKeys } = durable;
  return {
    host,
    hubRoot,
    trustDomain,
    hubs,
    knownSpki,
    hubKeySerial,
    hostKeys: hostKeys.slice(0, 1),
    roots: [],
    assignments: new Map(),
    statements: new Map(),
    redeemed: [],
    certificates: new Map(),
    joining: pendingJwtJoin(hubs, instance),
  };
}
