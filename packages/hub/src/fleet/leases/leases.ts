/**
 * Grants, expires and reclaims leases (docs/design/replicas.md#leases). A lease is a host's right to run work for a
 * control plane, and the host's heartbeats renew it. To reclaim a lease is to revoke it permanently, so that the work
 * can move. Each lease has a fencing number that only increases.
 *
 * The lease's row lists the replicas (hub processes) that may renew it, its *renewers*:
 * 1. A replica adds itself to the row (`acquire`), and then renews the lease from memory.
 * 2. It removes itself only after all its grants have run out. The last renewer to do so writes `expired`.
 * 3. If a renewer is gone, another replica takes its place (*inherits*), and waits for its grants to run out.
 *
 * Renewals therefore need no write, and a reclaim can rely on the row.
 */

import { isDeepStrictEqual } from 'node:util';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { isRenewable, type Lease, type LeaseContext, leaseTimeoutMs, recoverLease } from '@rollcall/core/liveness';
import type { Log } from '@rollcall/core/ports';
import type { HostLease, LeaseGrant, ReclaimAnswer } from '@rollcall/protocol';
import type { Actor } from '../../audit/audit.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Replicas } from '../../continuity/replicas/replicas.ts';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { shareTransactions } from '../../database/shared-transaction.ts';
import { numberAbove } from '../../database/trust-row.ts';
import { field, type Part, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';
import type { Registry } from '../registry/registry.ts';
import {
  type ChangedLease,
  changeLeases,
  type LeaseRequest,
  noLease,
  openLease,
  type StoredLease,
} from './lease-rows.ts';

/**
 * The minimum time between two attempts to acquire a host's lease. It keeps fencing numbers growing more slowly than
 * the Unix time in seconds, which replaces them after a restore.
 */
const LEASE_ACQUIRE_EVERY_MS = 3_000;
/** If the hub could not check leases for this long, all timeouts start again. */
const LEASE_PAUSE_MS = 30_000;

interface Deps extends SharedTables {
  readonly clock: HubClock;
  readonly log: Log;
  readonly trust: TrustKeeper;
  readonly registry: Registry;
  readonly replicas: Replicas;
  readonly settings: { readonly heartbeatMs: number; readonly leaseTimeoutMs: number };
  readonly epoch: () => number;
}

/** This replica's state for one host's lease. All times are monotonic. */
interface Entry {
  lease: StoredLease['lease'];
  renewers: readonly string[];
  /** The row that another replica has written after the running write read it. It is newer than that write's result. */
  overwritten: StoredLease | undefined;
  /** The time at which all grants of this process have run out. */
  grantedUntilMs: number;
  /** The time at which all grants of the replicas that this one has replaced have run out. */
  inheritedUntilMs: number;
  /** A write is running or has failed, so the row may differ from `lease`. */
  isInDoubt: boolean;
  /** Whether the running write replaces a renewer that is gone. */
  isInheriting: boolean;
  /** The running write, if there is one. This promise never rejects. */
  writing: Promise<unknown> | undefined;
  /** The earliest time for the next `acquire`, which limits the writes that one host can cause. */
  nextAcquireMs: number;
}

/**
 * Renews or acquires the lease for a heartbeat, and returns the JSON text of the response's `lease` field. Returns an
 * empty string if the heartbeat asks for no lease, is not from the agent instance that the hub tracks, or cannot get a
 * lease now. The result is a promise only if the lease could not be renewed from memory.
 */
export function grantLease({ leases }: { readonly leases: Leases }, heartbeat: RecordedHeartbeat): Part {
  const { sender, body, time, isFollowed } = heartbeat;
  if (!isFollowed || body.leaseHolder === undefined) return '';
  const renewed = leases.renew(sender.entry.id, body.leaseHolder, time.monotonicMs);
  // Every heartbeat of a holder renews its lease, so this avoids `JSON.stringify`.
  if (renewed) return `,"lease":{"fencingNumber":${renewed.fencingNumber},"timeoutMs":${renewed.timeoutMs}}`;
  return leases.acquire(sender.entry.id, body.leaseHolder).then((grant) => field('lease', grant));
}

/** Returns a `Leases` that has loaded the stored leases. */
export async function createLeases(deps: Deps): Promise<Leases> {
  const leases = new Leases(deps);
  await leases.load();
  return leases;
}

/** This replica's view of all leases. */
export class Leases {
  readonly #deps: Deps;
  readonly #entries = new Map<string, Entry>();
  readonly #commit: (request: LeaseRequest) => Promise<ChangedLease>;
  /**
   * When `expire` last found this hub able to renew leases, and since when the hub has been able to without a pause.
   */
  #servedAtMs: number;
  #servingSinceMs: number;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#commit = shareTransactions(deps.db, async (tx, requests) => {
      const context = { ...this.#context(), id: deps.replicas.id, isGone: this.#isGone };
      const results = await changeLeases(tx, deps, requests, context);
      for (const [{ host }, { inherits }] of results) {
        const entry = this.#entry(host);
        entry.overwritten = undefined;
        entry.isInheriting ||= inherits;
      }
      return results;
    });
    this.#servedAtMs = deps.clock.monotonic();
    this.#servingSinceMs = this.#servedAtMs;
  }

  /** Loads the stored leases, and subscribes to the changes of other replicas. Call it once, at startup. */
  async load(): Promise<void> {
    await this.#deps.updates.follow('leases', (row) => {
      const stored = openLease(this.#deps.vault, row);
      if (!this.#entries.has(row.host) && this.#isAbandoned(row.host, stored)) return;
      const entry = this.#entry(row.host);
      if (entry.writing !== undefined) entry.overwritten = stored;
      apply(entry, stored);
    });
    // An earlier hub process that has lost its database may still renew leases from its cache, so allow for that time.
    // This applies even without rows, because a database failover may have lost all of them.
    const { replicas, registry } = this.#deps;
    const mayHaveEarlierLeases =
      !registry.isLoaded || this.#entries.size > 0 || (!replicas.isExclusive && registry.size > 0);
    if (mayHaveEarlierLeases) this.#servingSinceMs += limits.cachedAcceptanceMs;
  }

  /**
   * Returns whether the lease has no renewers and its host is no longer registered, in a fleet with pools. Ephemeral
   * hosts leave an unlimited number of such leases behind, so they are kept only in the database and not in memory.
   */
  #isAbandoned(host: string, { lease, renewers }: StoredLease): boolean {
    const { registry } = this.#deps;
    return (
      renewers.length === 0 && registry.pools.size > 0 && lease !== 'unreadable' && registry.get(host) === undefined
    );
  }

  readonly #isGone = (replica: string) => this.#deps.replicas.stateOf(replica) === 'gone';

  /**
   * Renews the lease from memory, and returns the grant. Returns `undefined` if that is not possible, in which case the
   * caller should try `acquire`.
   */
  renew(host: string, holder: string, nowMs: number): LeaseGrant | undefined {
    const entry = this.#entries.get(host);
    if (entry === undefined || entry.isInDoubt || this.#mayBeRestored()) return undefined;
    const { replicas, updates } = this.#deps;
    const { lease, renewers } = entry;
    // Do not renew from a cache that is too old. A replica that inherits the lease from this one relies on this limit.
    if (typeof lease !== 'object' || nowMs - updates.asNewAtMs > limits.cachedAcceptanceMs) return undefined;
    const timeoutMs = this.#timeoutMs();
    const isCovered = renewers.includes(replicas.id) && isRenewable(lease, holder, timeoutMs, this.#deps.epoch());
    if (!isCovered) return undefined;
    entry.grantedUntilMs = Math.max(entry.grantedUntilMs, nowMs + timeoutMs);
    return { fencingNumber: lease.fencingNumber, timeoutMs };
  }

  /**
   * Stores this replica as a renewer of the lease for `holder`, and returns the grant. Returns `undefined` if the lease
   * cannot be granted now: for example, while a restore waits for confirmation, within 3 seconds of the last attempt,
   * or if the write fails. It never rejects, because the rest of the heartbeat must succeed on a full disk.
   */
  async acquire(host: string, holder: string): Promise<LeaseGrant | undefined> {
    const { clock, log } = this.#deps;
    const entry = this.#entry(host);
    const nowMs = clock.monotonic();
    if (this.#mayBeRestored() || entry.writing !== undefined || nowMs < entry.nextAcquireMs) return undefined;
    entry.nextAcquireMs = nowMs + LEASE_ACQUIRE_EVERY_MS;
    try {
      await this.#write(entry, { host, change: { kind: 'acquire', holder } });
    } catch (error) {
      log.warn('the hub cannot store a lease; run `rollcall hub status`', {
        host,
        code: (error as { code?: string }).code ?? 'internal',
      });
    }
    return this.renew(host, holder, clock.monotonic());
  }

  /**
   * Removes this replica from the leases whose grants have run out here, and inherits the leases of replicas that are
   * gone. Does nothing while the trust record has a problem, or while the cache is outdated. Call it every second.
   */
  async expire(): Promise<void> {
    const { clock, trust, registry } = this.#deps;
    const nowMs = clock.monotonic();
    if (trust.problem !== null || nowMs - registry.asNewAtMs > limits.cachedAcceptanceMs) return;
    // Hosts could not renew while the hub was suspended or had no database, so they get a full timeout.
    if (nowMs - this.#servedAtMs > LEASE_PAUSE_MS) this.#servingSinceMs = nowMs;
    this.#servedAtMs = nowMs;
    const writes: Promise<Lease>[] = [];
    for (const [host, entry] of this.#entries) {
      const kind = this.#dueChange(entry, nowMs);
      if (kind === undefined) {
        const isIdle = this.#isAbandoned(host, entry) && !entry.isInDoubt && this.#ownRemainingMs(entry, nowMs) === 0;
        if (isIdle) this.#entries.delete(host);
        continue;
      }
      if (writes.push(this.#write(entry, { host, change: { kind } })) === limits.storeBatchRows) break;
    }
    await Promise.all(writes);
  }

  #dueChange(entry: Entry, nowMs: number): 'inherit' | 'expire' | undefined {
    if (entry.writing !== undefined) return undefined;
    if (entry.renewers.some(this.#isGone)) return 'inherit';
    if (this.#ownRemainingMs(entry, nowMs) > 0) return undefined;
    return entry.isInDoubt || entry.renewers.includes(this.#deps.replicas.id) ? 'expire' : undefined;
  }

  /**
   * Permanently revokes the host's expired lease, and returns the fencing number. A repeated call returns the same
   * number. Throws `lease_not_expired` while a grant may still be valid, `host_unknown` if there is neither a host nor
   * a lease, and `trust_unconfirmed` while the trust record has a problem, as after a restore.
   */
  async reclaim(host: string, actor: Actor): Promise<ReclaimAnswer> {
    const { clock, trust, registry } = this.#deps;
    trust.assertConfirmed();
    await this.#deps.updates.catchUp();
    // A removed host keeps its lease, because it may still be running work.
    if (!this.#entries.has(host)) {
      const row = await this.#deps.db.selectFrom('leases').selectAll().where('host', '=', host).executeTakeFirst();
      if (row !== undefined && !this.#entries.has(host)) apply(this.#entry(host), openLease(this.#deps.vault, row));
    }
    const isKnown = this.#entries.has(host) || (await registry.reload(host)) !== undefined;
    if (!isKnown) throw new RollcallError('host_unknown', { host });
    const entry = this.#entry(host);
    while (entry.writing !== undefined) await entry.writing;
    // The row alone is not enough: a restored one may say `expired` about a lease that was acquired again.
    const remainingMs = this.#remainingMs(entry, clock.monotonic());
    if (remainingMs === 0) {
      const lease = await this.#write(entry, { host, change: { kind: 'reclaim' }, audit: { actor, at: clock.now() } });
      if (lease.state === 'reclaimed') return { host, fencingNumber: lease.fencingNumber };
    }
    throw new RollcallError('lease_not_expired', { host, remainingMs });
  }

  /**
   * Returns the host's cached lease, or `undefined`. The result is the same object until the lease changes, and a
   * renewal does not count as a change.
   */
  stored(host: string): Lease | undefined {
    const entry = this.#entries.get(host);
    return entry && this.#known(entry);
  }

  /** Returns the lease's state, fencing number and remaining time, or `null` if no lease of this host is cached. */
  describe(host: string): HostLease | null {
    const entry = this.#entries.get(host);
    const lease = entry && this.#known(entry);
    if (entry === undefined || lease === undefined) return null;
    const remainingMs = this.#remainingMs(entry, this.#deps.clock.monotonic());
    return { state: lease.state, fencingNumber: lease.fencingNumber, remainingMs };
  }

  /**
   * Writes a change of the lease, and returns the new lease. Renewals stop before the write begins. The caller must
   * ensure that no other write for this host is running.
   */
  #write(entry: Entry, request: LeaseRequest): Promise<Lease> {
    entry.isInDoubt = true;
    const write = async () => {
      try {
        const changed = await this.#commit(request);
        const { lease } = changed;
        // The trust record must know of a raised number before anyone relies on that number.
        if (lease.fencingNumber > 1) await this.#deps.trust.save();
        apply(entry, entry.overwritten ?? changed);
        entry.isInDoubt = false;
        return lease;
      } finally {
        // Do this after a failure too, because the commit may have happened. The replaced replica may keep renewing
        // from its cache for `cachedAcceptanceMs`.
        if (entry.isInheriting) {
          const untilMs = this.#deps.clock.monotonic() + limits.cachedAcceptanceMs + this.#longestMs(entry);
          entry.inheritedUntilMs = Math.max(entry.inheritedUntilMs, untilMs);
        }
        entry.isInheriting = false;
        entry.writing = undefined;
      }
    };
    const written = write();
    entry.writing = written.catch(() => undefined);
    return written;
  }

  /**
   * Returns how long a grant from any replica may remain valid. If the lease has another renewer, that is at least a
   * full timeout, because that replica may have renewed the lease just now.
   */
  #remainingMs(entry: Entry, nowMs: number): number {
    const isShared = entry.renewers.some((id) => id !== this.#deps.replicas.id);
    return Math.max(this.#ownRemainingMs(entry, nowMs), isShared ? this.#longestMs(entry) : 0);
  }

  /** Returns the longer of the lease's stored timeout and the configured timeout. */
  #longestMs({ lease }: Entry): number {
    return Math.max(typeof lease === 'object' ? lease.timeoutMs : 0, this.#timeoutMs());
  }

  /**
   * Returns how long the grants of this process and its predecessors may remain valid. A restored row may lack grants,
   * so each lease counts as renewed at the time when this process began to serve.
   */
  #ownRemainingMs(entry: Entry, nowMs: number): number {
    const { grantedUntilMs, inheritedUntilMs } = entry;
    const othersUntilMs = Math.max(inheritedUntilMs, this.#servingSinceMs + this.#longestMs(entry));
    return Math.max(0, Math.ceil(Math.max(grantedUntilMs, othersUntilMs) - nowMs));
  }

  /** Returns whether the database may be an old copy. Such a copy may lack a reclaim, so no lease may be granted. */
  #mayBeRestored(): boolean {
    return this.#deps.trust.problem !== null;
  }

  /** Returns the entry's lease, after replacing a damaged one with the result of `recoverLease`. */
  #known(entry: Entry): Lease | undefined {
    if (entry.lease === 'unreadable') entry.lease = recoverLease(entry.lease, this.#context());
    return entry.lease;
  }

  #entry(host: string): Entry {
    const entry = this.#entries.get(host) ?? { ...unused };
    this.#entries.set(host, entry);
    return entry;
  }

  #timeoutMs(): number {
    const { settings } = this.#deps;
    return leaseTimeoutMs(settings.leaseTimeoutMs, settings.heartbeatMs);
  }

  #context(): LeaseContext {
    // After a restore, the hub's own time is that of the backup, so use the wall clock if it is later.
    const { nowMs, aheadMs } = this.#deps.clock.read();
    const safeNumber = numberAbove(nowMs + Math.max(0, aheadMs));
    return { timeoutMs: this.#timeoutMs(), epoch: this.#deps.epoch(), safeNumber };
  }
}

function apply(entry: Entry, { lease, renewers }: StoredLease): void {
  if (!isDeepStrictEqual(entry.lease, lease)) entry.lease = lease;
  entry.renewers = renewers;
}

const unused: Entry = {
  ...noLease,
  overwritten: undefined,
  isInheriting: false,
  inheritedUntilMs: Number.NEGATIVE_INFINITY,
  grantedUntilMs: Number.NEGATIVE_INFINITY,
  isInDoubt: false,
  writing: undefined,
  nextAcquireMs: Number.NEGATIVE_INFINITY,
};
