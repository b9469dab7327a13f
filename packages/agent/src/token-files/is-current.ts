/** Decides whether a program can start with a token file. `rollcall agent wait` waits for this. */
import { isDrop } from '@rollcall/core/seal';
import { isIdentity } from '@rollcall/protocol';
import { findIdentity, useOf } from '../identities/held-identities.ts';
import { stampOf } from '../identities/svid.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { TokenFileState } from '../state/token-file-state.ts';

/**
 * Whether the file holds what the hub has last assigned. A pending reload does not matter: it cannot succeed before the
 * program runs, and the program reads the file when it starts.
 */
export function isCurrent(agent: AgentState, { secret, state, revision, stamp }: TokenFileState): boolean {
  if (!hasCaughtUp(agent) || state === 'unwritten' || state === 'drifted') return false;
  if (!isIdentity(secret)) {
    const held = agent.durable.assignments.get(secret);
    return held !== undefined && !isDrop(held) && held.revision === revision && !agent.refused.has(secret);
  }
  const isRenewalFailing = agent.renewals.get(useOf(secret))?.problem !== undefined;
  return stamp !== undefined && stamp === stampOf(findIdentity(agent, secret)) && !isRenewalFailing;
}

/** Whether the agent has applied everything that the hub has assigned, so that no token file can be ahead of it. */
export function isStateConfirmed(agent: AgentState): boolean {
  return hasCaughtUp(agent) && agent.refused.size === 0;
}

/** Whether the hub has accepted the agent's latest heartbeat, and no write or request follows from the answer. */
function hasCaughtUp({ lastAnswer, failures, sentEarly, doing }: AgentState): boolean {
  if (lastAnswer === undefined || failures > 0 || sentEarly) return false;
  return doing.kind === 'waiting' || (doing.kind === 'asking' && doing.route === 'heartbeat');
}
