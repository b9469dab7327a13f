/**
 * One hub process's in-memory state about pools: which members are silent or due to expire, and which joins it has
 * refused. A pool is a named group of hosts that join with a common token or JWT rule. In an *ephemeral* pool, silent
 * hosts expire. Expiry pauses if much of a pool falls silent at once, because that may be a network partition.
 */
import { limits } from '@rollcall/core/limits';
import { decideExpiry, type Expiry, hasWitness, type PoolHost } from '@rollcall/core/liveness';
import type { Log } from '@rollcall/core/ports';
import type { PoolRow } from '@rollcall/protocol';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { toTime } from '../../http/to-time.ts';
import type { HostEntry } from '../registry/host-entry.ts';
import type { Registry } from '../registry/registry.ts';
import { type Pool, readablePools } from './pool-rows.ts';

interface Deps {
  readonly clock: HubClock;
  readonly log: Log;
  readonly trust: TrustKeeper;
  readonly registry: Registry;
  readonly settings: { readonly heartbeatMs: number };
}

type Refusal = PoolRow['refusedJoins'][number];

/** If the hub could not receive heartbeats for this long, it measures the silence of all hosts from zero again. */
const OUTAGE_MS = 10_000;
/**
 * How long expiry stays paused after a partition. Agents reconnect one by one as their backoff ends, and the last ones
 * must not expire in the meantime.
 */
const RECONNECT_MS = 2 * limits.backoffMaxMs;
const CAUSES_KEPT = 10;
const CAUSE_CHARACTERS = 1_000;
const LOG_EVERY_MS = 60_000;

/** Gives access to the valid pools, and computes which of their hosts are silent or have expired. */
export class Pools {
  readonly #deps: Deps;
  readonly #refusals = new Map<string, readonly Refusal[]>();
  /** The causes that were logged since `#loggedSinceMs`, by pool. */
  readonly #logged = new Map<string, Set<string>>();
  /** When each pool last looked partitioned. */
  readonly #partitionedAtMs = new Map<string, number>();
  #loggedSinceMs = 0;
  #watchedAtMs: number;
  #watchingSinceMs: number;
  /** The pools for which this replica has reported that expiry is paused. */
  readonly reportedPauses = new Set<string>();
  /** The monotonic times at which the pool job next expires hosts, and next deletes obsolete rows. */
  readonly due = { expiryMs: 0, cleanupMs: 0 };
  /** The ids of the valid pool tokens at the time when the job last deleted the join records of all other tokens. */
  sweptTokens: string | undefined;
  /** When this replica last raised an alert about a host with copied state, by pool; monotonic. */
  readonly copyAlertedAtMs = new Map<string, number>();

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#watchedAtMs = deps.clock.monotonic();
    this.#watchingSinceMs = this.#watchedAtMs;
  }

  /** Like `get`, but first reads the database, so that the result includes what another replica has just changed. */
  async find(name: string): Promise<Pool | undefined> {
    await this.#deps.registry.catchUp();
    return this.get(name);
  }

  /**
   * Returns the cached pool without its revoked credentials, or `undefined` if it does not exist or its row is damaged.
   */
  get(name: string | null): Pool | undefined {
    const pool = this.#deps.registry.pools.get(name ?? '');
    return typeof pool === 'object' ? withValidCredentials(this.#deps.trust, pool) : undefined;
  }

  /** Returns all readable pools, without their revoked credentials. */
  all(): Pool[] {
    return readablePools(this.#deps.registry.pools).map((pool) => withValidCredentials(this.#deps.trust, pool));
  }

  /** Records that the hub can receive heartbeats now. Call it every second while that is true. */
  watch(): void {
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs - this.#watchedAtMs > OUTAGE_MS) this.#watchingSinceMs = nowMs;
    this.#watchedAtMs = nowMs;
  }

  /** Whether the hub has been receiving heartbeats for long enough to recognize a partition. */
  get isSettled(): boolean {
    return this.#watchedForMs() > Math.max(limits.freshMinMs, limits.freshIntervals * this.#deps.settings.heartbeatMs);
  }

  /**
   * Returns, for each readable pool, its members, the silent ones, those that should expire now, and whether expiry is
   * paused. Only active hosts with a pinned key, which means with an agent, can count as silent.
   */
  survey(): Map<string, Expiry & { readonly members: readonly HostEntry[] }> {
    const { registry, clock, settings } = this.#deps;
    if (registry.pools.size === 0) return new Map();
    const byPool = Map.groupBy(registry.entries(), ({ pool }) => pool);
    const { nowMs, monotonicMs } = clock.read();
    const watchedForMs = this.#watchedForMs();
    const toHost = (entry: HostEntry): PoolHost => {
      const { id, inPoolSince: joinedAtMs, seenMonotonic, witness } = entry;
      // A failed replica may have received heartbeats that it never stored.
      const heardMs =
        witness === null
          ? (seenMonotonic ?? -Infinity)
          : Math.max(seenMonotonic ?? -Infinity, witness.lostAtMs ?? monotonicMs);
      const silentForMs = hasWitness(entry, monotonicMs)
        ? 0
        : Math.min(watchedForMs, monotonicMs - heardMs, nowMs - joinedAtMs);
      // If another replica received the host's heartbeats, the stored time is old. Using it would hide that all hosts
      // of that replica fell silent together.
      const lastSeenAtMs = witness === null && seenMonotonic !== null ? entry.lastSeenAt : nowMs - silentForMs;
      return { id, joinedAtMs, lastSeenAtMs: Math.max(lastSeenAtMs, joinedAtMs), silentForMs };
    };
    return new Map(
      readablePools(registry.pools).map(({ name, expireAfterMs, vanishedHosts }) => {
        const members = byPool.get(name) ?? [];
        const watched = members.filter(({ status, pinState }) => status === 'active' && pinState === 'pinned');
        const heartbeatMs = watched.reduce((most, { intervalMs }) => Math.max(most, intervalMs), settings.heartbeatMs);
        // Without a `vanishedHosts` setting, no rotation would stop for the services of vanished hosts, and no operator
        // has accepted that risk.
        const mayShrink = vanishedHosts !== undefined;
        const expiry = decideExpiry(watched.map(toHost), expireAfterMs ?? Infinity, heartbeatMs, mayShrink);
        if (expiry.isPaused) this.#partitionedAtMs.set(name, monotonicMs);
        const { replaced = [] } = expiry;
        if (expiry.silent.length === replaced.length) this.#partitionedAtMs.delete(name);
        const isPaused =
          expireAfterMs !== null && monotonicMs - (this.#partitionedAtMs.get(name) ?? -Infinity) < RECONNECT_MS;
        return [name, { silent: expiry.silent, expired: isPaused ? replaced : expiry.expired, isPaused, members }];
      }),
    );
  }

  #watchedForMs(): number {
    const nowMs = this.#deps.clock.monotonic();
    return nowMs - this.#watchedAtMs > OUTAGE_MS ? 0 : nowMs - this.#watchingSinceMs;
  }

  /**
   * Records and logs why a join was refused, for operators. Anyone can cause a refusal, so this writes nothing to the
   * database, keeps only the last 10 causes of each pool, and logs each cause at most once a minute. Refusals for
   * unknown pools are recorded under the empty name.
   */
  recordRefusal(name: string, text: string, address: string): void {
    const { clock, log, registry } = this.#deps;
    const cause = text.slice(0, CAUSE_CHARACTERS);
    const pool = registry.pools.has(name) ? name : '';
    const before = this.refusalsOf(pool);
    const count = (before.find((one) => one.cause === cause)?.count ?? 0) + 1;
    const others = before.filter((one) => one.cause !== cause);
    this.#refusals.set(pool, [{ cause, count, address, at: toTime(clock.now()) }, ...others].slice(0, CAUSES_KEPT));

    if (clock.monotonic() - this.#loggedSinceMs > LOG_EVERY_MS) {
      this.#logged.clear();
      this.#loggedSinceMs = clock.monotonic();
    }
    const logged = this.#logged.get(pool) ?? new Set();
    if (logged.has(cause) || logged.size >= CAUSES_KEPT) return;
    this.#logged.set(pool, logged.add(cause));
    log.warn('the hub refused to let a machine join a pool; run `rollcall pool show NAME`', {
      pool: name,
      cause,
      from: address,
    });
  }

  /** Returns the pool's recent refusals at this replica, one for each cause, newest first. */
  refusalsOf(pool: string): readonly Refusal[] {
    return this.#refusals.get(pool) ?? [];
  }
}

/**
 * Returns the pool without the tokens and the JWT rule that the trust record lists as revoked. A restored database may
 * contain credentials that an operator has replaced since the backup.
 */
export function withValidCredentials({ record }: Pick<TrustKeeper, 'record'>, pool: Pool): Pool {
  const isValid = (id: string) => record.operatorTokens.get(id) !== 'revoked';
  return {
    ...pool,
    jwt: isValid(pool.ruleId) ? pool.jwt : undefined,
    tokens: pool.tokens.filter(({ id }) => isValid(id)),
  };
}
