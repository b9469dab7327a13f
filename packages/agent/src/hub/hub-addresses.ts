/** The addresses of the hub. The agent stays with one until a request fails or the hub advertises a new list. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { orderHubs } from '@rollcall/core/liveness';
import type { AgentState } from '../state/agent-state.ts';
import { type DurableState, hubAddresses } from '../state/durable-state.ts';

/** The stored addresses, in the order in which this host tries them. */
export function knownHubs({ host, advertised = [], formerHubs = [], hubs }: DurableState): readonly string[] {
  return orderHubs(host, advertised, [...formerHubs, ...hubs]);
}

/** The address for the next request. Configured addresses override `stored`. */
export function hubAddress(state: AgentState, stored = knownHubs(state.durable)): string {
  const hubs = state.hubs ?? stored;
  const address = hubs[state.hubIndex % hubs.length];
  if (address === undefined) throw new TypeError('a state without a hub');
  return address;
}

/** Keeps the list if the statement has none, because the only running replica may lack the setting. */
export function withAdvertised(durable: DurableState, { hubs }: JsonObject): DurableState {
  if (hubs === undefined) return durable;
  const advertised = hubAddresses(hubs, 'hubs').toSorted();
  if (isDeepStrictEqual(advertised, durable.advertised)) return durable;
  const earlier = new Set([...(durable.formerHubs ?? []), ...(durable.advertised ?? [])]);
  const formerHubs = [...earlier].slice(0, limits.hubAddresses);
  return { ...durable, advertised, ...(formerHubs.length === 0 ? {} : { formerHubs }) };
}

/** Forgets earlier lists once the hub has accepted a heartbeat at an `address` of the current one. */
export function withProvenAddress(durable: DurableState, address: string): DurableState {
  if (durable.formerHubs === undefined || durable.advertised?.includes(address) !== true) return durable;
  const { formerHubs: _replaced, ...proven } = durable;
  return proven;
}

/** Starts again at the first address when the list changes, so that a new replica gets its share of the hosts. */
export function hubIndexFor(state: AgentState, next: DurableState): number {
  const { hubs, hubIndex, durable } = state;
  if (hubs !== undefined) return hubIndex;
  if (next.advertised !== durable.advertised) return 0;
  return next.formerHubs === durable.formerHubs ? hubIndex : Math.max(0, knownHubs(next).indexOf(hubAddress(state)));
}
