/** What a replica knows about pools beyond their rows: which hosts are silent, and which joins it has refused. */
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

/** If the hub could not watch its hosts for this long, their silence starts again. */
const OUTAGE_MS = 10_000;
/** After a partition, agents come back one by one, as their backoff ends. The last ones must not expire meanwhile. */
const RECONNECT_MS = 2 * limits.backoffMaxMs;
const CAUSES_KEPT = 10;
const CAUSE_CHARACTERS = 1_000;
const LOG_EVERY_MS = 60_000;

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
  /** The pools whose pause this replica has reported. */
  readonly reportedPauses = new Set<string>();
  /** When the job next expires hosts, and deletes what has ended; monotonic. */
  readonly due = { expiryMs: 0, cleanupMs: 0 };
  /** The ids of the pool tokens when the job last deleted the joins of ended ones. */
  sweptTokens: string | undefined;
  /** When this replica last recorded a copied state, by pool; monotonic. */
  readonly copyAlertedAtMs = new Map<string, number>();

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#watchedAtMs = deps.clock.monotonic();
    this.#watchingSinceMs = this.#watchedAtMs;
  }

  /** Includes what another replica has just changed. */
  async find(name: string): Promise<Pool | undefined> {
    await this.#deps.registry.catchUp();
    return this.get(name);
  }

  get(name: string | null): Pool | undefined {
    const pool = this.#deps.registry.pools.get(name ?? '');
    return typeof pool === 'object' ? withValidCredentials(this.#deps.trust, pool) : undefined;
  }

  all(): Pool[] {
    return readablePools(this.#deps.registry.pools).map((pool) => withValidCredentials(this.#deps.trust, pool));
  }

  /** Call every second while the hub can receive heartbeats. */
  watch(): void {
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs - this.#watchedAtMs > OUTAGE_MS) this.#watchingSinceMs = nowMs;
    this.#watchedAtMs = nowMs;
  }

  /** Whether the hub has watched for long enough to recognize a partition. */
  get isSettled(): boolean {
    return this.#watchedForMs() > Math.max(limits.freshMinMs, limits.freshIntervals * this.#deps.settings.heartbeatMs);
  }

  /** The state of every pool, by name. Only active hosts with an agent count as silent. */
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
      // The stored time of such a host is old, and would hide that all hosts of the replica fell silent together.
      const lastSeenAtMs = witness === null && seenMonotonic !== null ? entry.lastSeenAt : nowMs - silentForMs;
      return { id, joinedAtMs, lastSeenAtMs: Math.max(lastSeenAtMs, joinedAtMs), silentForMs };
    };
    return new Map(
      readablePools(registry.pools).map(({ name, expireAfterMs, vanishedHosts }) => {
        const members = byPool.get(name) ?? [];
        const watched = members.filter(({ status, pinState }) => status === 'active' && pinState === 'pinned');
        const heartbeatMs = watched.reduce((most, { intervalMs }) => Math.max(most, intervalMs), settings.heartbeatMs);
        // Without a rule, no rotation would stop for the services of these hosts, and nobody has accepted that.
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

  /** Tells operators why a join was refused. Anyone can cause a refusal, so this stores nothing, and limits the log. */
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

  refusalsOf(pool: string): readonly Refusal[] {
    return this.#refusals.get(pool) ?? [];
  }
}

/** A restored database may have tokens and a rule that an operator has replaced since. */
export function withValidCredentials({ record }: Pick<TrustKeeper, 'record'>, pool: Pool): Pool {
  const isValid = (id: string) => record.operatorTokens.get(id) !== 'revoked';
  return {
    ...pool,
    jwt: isValid(pool.ruleId) ? pool.jwt : undefined,
    tokens: pool.tokens.filter(({ id }) => isValid(id)),
  };
}
