/** What a recovery adds for the host of a pool, which the hub may no longer have. */

import { isDrop } from '@rollcall/core/seal';
import type { KeyProofBody } from '@rollcall/protocol';
import type { AgentState, Moment } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';

/** So many fit into a key proof. A restore loses the newest ones. */
const ASSIGNMENTS_SHOWN = 128;

export function describeReturn({ membership, assignments }: DurableState): Pick<KeyProofBody, 'ticket' | 'held'> {
  if (membership === undefined) return {};
  const held = [...assignments.values()]
    .filter((one) => one.secret !== 'master' && !isDrop(one))
    .sort((a, b) => Date.parse(b.issuedAt) - Date.parse(a.issuedAt))
    .slice(0, ASSIGNMENTS_SHOWN)
    .map(({ secret, epoch, revision, accept, send }) => ({
      secret,
      epoch,
      revision,
      accept: accept.map(({ version }) => version),
      send,
    }));
  return { ticket: membership.ticket, held };
}

/** Returns the same object if the host was not away. */
export function asReturned(durable: DurableState): DurableState {
  if (durable.membership?.away === undefined) return durable;
  const { away: _away, ...membership } = durable.membership;
  return { ...durable, membership };
}

/** Only the hub's `host_forgotten` starts a new join, so that an evicted or removed host stays out. */
export function joinAgain(state: AgentState, { random }: Moment): AgentState {
  return { ...state, joiningRefused: false, ...state.preparePoolJoin?.(state.durable, random) };
}
