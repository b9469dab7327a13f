/** Offers a sandbox to the best host, and moves on if the host refuses. */
import { ApiError } from '../shared/http.ts';
import type { Sandbox } from './api.ts';
import type { Candidate } from './candidate.ts';
import type { Fleet } from './fleet.ts';

export interface Placement {
  readonly memoryMb: number;
  /** Set if only one host has the snapshot to start from. */
  readonly hostId: string | undefined;
  /** Returns the new sandbox, or the reason why the host did not take it. */
  offer(candidate: Candidate, fence: number): Promise<Sandbox | string>;
}

export const REMEMBER_REFUSAL_MS = 10_000;
export const OFFERS_PER_ROUND = 8;

export async function place(fleet: Fleet, placement: Placement): Promise<Sandbox> {
  const refused = new Map<Candidate, string>();
  const startMs = fleet.nowMs();
  const fromCache = await offerInTurn(fleet, placement, refused, (one) => one.refusalAt(startMs) !== undefined);
  if (fromCache !== undefined) return fromCache;

  // The cache and remembered refusals never reject a request. Try again with the hub's current view.
  await fleet.refresh();
  for (const [candidate, reason] of refused) if (reason === 'fenced') refused.delete(candidate);
  const fromHub = await offerInTurn(fleet, placement, refused, (one) => one.host.lease?.state !== 'held');
  if (fromHub !== undefined) return fromHub;
  const reasonOf = (one: Candidate) => refused.get(one) ?? one.status(placement.memoryMb, fleet.nowMs());
  throw explain(Array.from(choices(fleet, placement), reasonOf));
}

async function offerInTurn(
  fleet: Fleet,
  placement: Placement,
  refused: Map<Candidate, string>,
  skip: (candidate: Candidate) => boolean,
): Promise<Sandbox | undefined> {
  for (let offers = 0; offers < OFFERS_PER_ROUND; offers += 1) {
    const candidate = best(choices(fleet, placement), placement.memoryMb, (one) => refused.has(one) || skip(one));
    if (candidate === undefined) break;
    if (!candidate.holdsLease(fleet.nowMs())) {
      // The host has probably renewed its lease since the cache was filled.
      await fleet.reread(candidate.host.id).catch(() => {});
      if (candidate.score(placement.memoryMb) === 0) continue;
    }
    const lease = candidate.holdsLease(fleet.nowMs()) ? candidate.host.lease : null;
    const result = lease === null ? 'lease_lost' : await placement.offer(candidate, lease.fencingNumber);
    if (typeof result !== 'string') {
      candidate.refusal = undefined;
      return result;
    }
    refused.set(candidate, result);
    candidate.refusal = { reason: result, untilMs: fleet.nowMs() + REMEMBER_REFUSAL_MS };
  }
  return undefined;
}

function choices({ candidates }: Fleet, { hostId }: Placement): Iterable<Candidate> {
  return hostId === undefined ? candidates.values() : [candidates.get(hostId)].filter((one) => one !== undefined);
}

function best(
  candidates: Iterable<Candidate>,
  memoryMb: number,
  skip: (candidate: Candidate) => boolean,
): Candidate | undefined {
  let winner: Candidate | undefined;
  let highest = 0;
  for (const candidate of candidates) {
    if (!candidate.fits(highest + 1, memoryMb) || skip(candidate)) continue;
    winner = candidate;
    highest = candidate.score(memoryMb);
  }
  return winner;
}

/** "No capacity" makes an operator add hosts, which does not help if authentication is broken. */
function explain(reasons: readonly string[]): ApiError {
  const hosts: Record<string, number> = {};
  for (const reason of reasons) if (reason !== 'no_daemon') hosts[reason] = (hosts[reason] ?? 0) + 1;
  const summary =
    Object.entries(hosts)
      .map(([reason, count]) => `${reason}: ${count}`)
      .join(', ') || 'no host runs the daemon';
  const count = hosts['auth_failing'];
  if (count !== undefined) {
    const message = `Hosts fail to authenticate, and no other host took the sandbox (${summary}). Run \`rollcall host list\`.`;
    return new ApiError(503, 'no_authenticated_hosts', message, { count, hosts });
  }
  const message = `No host took the sandbox (${summary}). Check the hosts, or delete sandboxes.`;
  return new ApiError(503, 'no_capacity', message, { hosts });
}
