/** What the scheduler knows about one host, and how it rates the host. */
import type { Host } from '@rollcall/client';
import type { Resources } from './api.ts';

export const NOTHING: Resources = { slots: 0, memory_mb: 0 };

/** Why a host gets no sandbox of any size, apart from its lease. */
export function obstacleOf({ status, authFailing, liveness, inventory }: Host): string | undefined {
  if (status !== 'active') return status;
  // A host that cannot authenticate soon is stale too. Report the cause.
  if (authFailing) return 'auth_failing';
  if (inventory?.attributes['url'] === undefined) return 'no_daemon';
  // An `unconfirmed` host stays usable, so that a restart of the hub stops no placements.
  if (liveness === 'stale') return 'stale';
  if (inventory.attributes['draining'] === 'true') return 'draining';
  return inventory.capacity['disk_mb'] ? undefined : 'disk_floor';
}

export class Candidate {
  // Each placement reads these four fields of every host, so they are computed in advance.
  #obstacle: string | undefined;
  #slots = 0;
  #memoryMb = 0;
  refusal: { readonly reason: string; readonly untilMs: number } | undefined;

  host: Host;
  /** What the control plane's own records put on this host. */
  used = NOTHING;
  /** The host's last report, corrected for the creates and deletes since. */
  #estimate = NOTHING;
  #leaseEndsAtMs = 0;

  constructor(host: Host, nowMs: number) {
    this.host = host;
    this.update(host, nowMs);
  }

  /** How many more sandboxes of this size fit on the host. The highest score wins, which spreads the load. */
  score(memoryMb: number): number {
    return this.#obstacle === undefined ? Math.min(this.#slots, Math.floor(this.#memoryMb / memoryMb)) : 0;
  }

  /** Whether the score is at least `count`. Faster, because it needs no division. */
  fits(count: number, memoryMb: number): boolean {
    return this.#slots >= count && this.#memoryMb >= count * memoryMb && this.#obstacle === undefined;
  }

  get free(): Resources {
    return { slots: this.#slots, memory_mb: this.#memoryMb };
  }

  /** Renewals cause no events, so `false` may only mean that this copy is old. */
  holdsLease(nowMs: number): boolean {
    return nowMs < this.#leaseEndsAtMs;
  }

  /** `ready`, or why a sandbox of this size does not go here. */
  status(memoryMb: number, nowMs: number): string {
    if (this.#obstacle !== undefined) return this.#obstacle;
    if (this.host.lease?.state !== 'held') return 'lease_lost';
    if (this.score(memoryMb) === 0) return this.#slots === 0 ? 'slots' : 'memory';
    return this.refusalAt(nowMs) ?? 'ready';
  }

  refusalAt(nowMs: number): string | undefined {
    return this.refusal !== undefined && nowMs < this.refusal.untilMs ? this.refusal.reason : undefined;
  }

  update(host: Host, nowMs: number): void {
    // If the report is not new, keep the higher number. Too high is safe, because the host checks each offer.
    const known = host.inventory?.reportedAt === this.host.inventory?.reportedAt ? this.#estimate : NOTHING;
    this.#estimate = each((name) => Math.max(known[name], host.inventory?.capacity[name] ?? 0));
    this.#leaseEndsAtMs = host.lease?.state === 'held' ? nowMs + host.lease.remainingMs : 0;
    this.#obstacle = obstacleOf(host);
    this.host = host;
    this.setUsed(this.used);
  }

  /** Counts a created (1) or deleted (-1) sandbox at once. Otherwise a burst of creates would all go to one host. */
  count(slots: 1 | -1, memoryMb: number): void {
    const change = { slots, memory_mb: slots * memoryMb };
    this.#estimate = each((name) => this.#estimate[name] - change[name]);
    this.setUsed(each((name) => this.used[name] + change[name]));
  }

  /** A host that always claims its ceiling would always look empty, so its sandboxes count against the ceiling. */
  setUsed(used: Resources): void {
    const allowed = each((name) => (this.host.ceilings[name] ?? Infinity) - used[name]);
    const free = each((name) => Math.max(0, Math.min(this.#estimate[name], allowed[name])));
    this.used = used;
    this.#slots = free.slots;
    this.#memoryMb = free.memory_mb;
  }
}

export function each(amount: (name: keyof Resources) => number): Resources {
  return { slots: amount('slots'), memory_mb: amount('memory_mb') };
}
