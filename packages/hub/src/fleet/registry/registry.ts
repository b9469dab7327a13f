/**
 * The hub's in-memory cache of the registry, which is the set of hosts that have been added and not removed. It lets
 * the hub answer heartbeats without a database query.
 *
 * The table `changes` numbers every change to a host's trust state, and the cache catches up by rereading the hosts
 * that have changed. Liveness is updated in memory, and written to the database in batches. A hub with a large fleet
 * already serves hosts while it is still loading them (docs/design/replicas.md#startup).
 */

import { type AuthMethodPolicy, noPolicy } from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import { FLEET, findAuthMethodPolicy } from '../../access/auth-methods/auth-policies.ts';
import { createHostTokenIndex } from '../../access/host-tokens/host-tokens.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { inBatches } from '../../database/batches.ts';
import { type ChangeSpan, EVERY_HOST, listChanges, readLastChange } from '../../database/changes.ts';
import { onlyHosts } from '../../database/host-filter.ts';
import type { Db } from '../../database/schema.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import { beforeWrites, readSnapshot } from '../../database/transaction.ts';
import type { Readable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { applyAssignments } from '../../secrets/assignments/assignment-entries.ts';
import { listAllAssignments } from '../../secrets/assignments/assignments.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { createPinnedKeyReader, type ReadPinnedKey } from '../pins/pinned-keys.ts';
import { listPools, type Pool } from '../pools/pool-rows.ts';
import { applyTrust, createEntry, type HostEntry } from './host-entry.ts';
import { createHostLoader, type HostLoader } from './host-loader.ts';
import { newestPolicy, withRecord } from './recorded-credentials.ts';
import { readStoredTrust, type StoredTrust } from './stored-trust.ts';

export { createEntry, type HostEntry, isUnreadable, masterOf, statusOf } from './host-entry.ts';

export interface Registry extends Omit<HostLoader, 'admit'> {
  /** Returns the cached host, or `undefined` if it is not registered or, until `isLoaded`, not loaded yet. */
  get(id: string): HostEntry | undefined;
  /** Returns all hosts, sorted by id. Throws `unavailable` until `isLoaded`, so that no decision overlooks a host. */
  entries(): readonly HostEntry[];
  /** Like `entries`, but only the hosts that are loaded so far. */
  cached(): readonly HostEntry[];
  /**
   * Syncs with the database, then calls `visit` for every host in id order, yielding to heartbeats along the way. When
   * making a decision, pass its transaction as `db` so that no change is missed. Call this before the transaction
   * writes, because the cache keeps what it read even after a rollback.
   */
  visitAll(db: Db, visit: (entry: HostEntry) => void): Promise<void>;
  /**
   * The hosts to which `narrowRegistry` has restricted this view, so that queries can leave out the other hosts too.
   */
  readonly only?: readonly string[];
  readonly size: number;
  /** Finds the host of a random token, even if the token is no longer valid. */
  findByHostToken(digest: string): HostEntry | undefined;
  readonly readPinnedKey: ReadPinnedKey;
  /**
   * Returns an arbitrary host that had a pinned key when it was last read, or a blank entry. Callers read its key as a
   * decoy, so that a request for a host without a key takes the same time.
   */
  anyPinned(): HostEntry;
  /** The auth method rules that apply unless a host has an override. */
  readonly fleetAuthMethods: AuthMethodPolicy;
  /** The pools as stored in the database. To admit hosts, use `Pools`, which also removes revoked credentials. */
  readonly pools: ReadonlyMap<string, Readable<Pool>>;
  /**
   * Registers `drop` to be called for each host that leaves the registry, so that other caches can discard its data.
   */
  onDeparted(drop: (id: string) => void): void;
  /**
   * Reads one host from the database. Returns `undefined` if it is not in the registry. Changes nothing if the database
   * does not answer.
   */
  reload(id: string): Promise<HostEntry | undefined>;
  /** Rereads all hosts (during startup, those loaded so far), the fleet's auth method rules and the pools. */
  reloadAll(): Promise<void>;
  /** Rereads the fleet's auth method rules and the pools. */
  reloadFleetPolicy(): Promise<void>;
  /**
   * Monotonic time of the last sync with the database. The cache may accept requests for `limits.cachedAcceptanceMs`
   * afterward.
   */
  readonly asNewAtMs: number;
  /** Reads the changes since the last call from the database. */
  catchUp(): Promise<void>;
  /** Like `catchUp`, but inside a transaction. Call it before the transaction writes. */
  catchUpIn(tx: Db): Promise<void>;
  /**
   * Tells the next sync that these changes wrote only assignments, so that it skips the other tables. Call it only
   * after the commit, because after a rollback other changes reuse the same change numbers.
   */
  recordOnlyAssignments(span: ChangeSpan): void;
}

/**
 * Creates the cache, and makes each write transaction on `db` catch up first. Hosts may still be loading when it
 * returns: see `isLoaded`. `onRead` is called each time that a host's entry is updated from the database.
 */
export async function createRegistry(deps: {
  db: Db;
  vault: Vault;
  clock: Pick<HubClock, 'monotonic' | 'sleep'>;
  trust: Pick<TrustKeeper, 'record' | 'lowestIncarnation' | 'readLiftedBans' | 'onAdopted'>;
  onRead?: (entry: HostEntry) => void;
}): Promise<Registry> {
  const { db, vault, clock, trust } = deps;
  const cache = new Map<string, HostEntry>();
  /** The entries sorted by id; `undefined` after a host was added or removed. */
  let sorted: readonly HostEntry[] | undefined;
  /** All changes up to this number are in memory. For some hosts, later ones are too: see `readSince`. */
  let readUpTo = 0;
  /** For hosts that were reloaded individually, the number of the last change at that time. */
  const readSince = new Map<string, number>();
  let onlyAssignments: ChangeSpan | undefined;
  let asNewAtMs = Number.NEGATIVE_INFINITY;

  const hostTokens = createHostTokenIndex<HostEntry>();
  let fleetAuthMethods = noPolicy;
  let pools: Registry['pools'] = new Map();
  const drops: ((id: string) => void)[] = [];
  let lastPinned = createEntry('');

  /** Creates or updates the host's entry from its stored rows and the trust record, and returns the entry. */
  const updateEntry = (id: string, stored: StoredTrust): HostEntry => {
    let entry = cache.get(id);
    if (entry === undefined) {
      entry = createEntry(id);
      cache.set(id, entry);
      sorted = undefined;
    }
    applyTrust(entry, withRecord(trust.record, id, stored));
    // The trust record has a later incarnation of this host, so the database is an older copy. An operator has to
    // decide about the host.
    entry.isOutdated = entry.status === 'active' && entry.incarnation < trust.lowestIncarnation(id);
    if (entry.isOutdated) entry.status = 'evicted';
    if (entry.pinState === 'pinned') lastPinned = entry;
    hostTokens.put(id, entry, stored.hostTokens);
    deps.onRead?.(entry);
    return entry;
  };

  const forget = (id: string): void => {
    if (cache.has(id)) for (const drop of drops) drop(id);
    if (cache.delete(id)) sorted = undefined;
    hostTokens.drop(id);
  };

  const loader = await createHostLoader({ db, vault, trust, cache, project: updateEntry });

  /** Reads these hosts, or all hosts, and drops those that are no longer registered from the cache. */
  const readHosts = async (tx: Db, ids?: readonly string[]): Promise<void> => {
    if (ids?.length !== 0) await trust.readLiftedBans(tx);
    const missing = new Set(ids ?? cache.keys());
    for await (const page of readStoredTrust(tx, vault, ids)) {
      await loader.admit(tx, page);
      for (const [id] of page.hosts) missing.delete(id);
    }
    for (const id of missing) forget(id);
  };

  const readAssignments = async (tx: Db, entries: readonly HostEntry[]): Promise<void> => {
    for (const batch of inBatches(entries)) {
      const stored = await listAllAssignments(tx, vault, onlyHosts(batch.map(({ id }) => id)));
      for (const entry of batch) {
        entry.assignments = applyAssignments(entry.assignments, stored.get(entry.id) ?? []);
        deps.onRead?.(entry);
      }
    }
  };

  const readFleetPolicy = async (tx: Db): Promise<void> => {
    fleetAuthMethods = newestPolicy(trust.record, FLEET, await findAuthMethodPolicy(tx, vault, FLEET));
    pools = await listPools(tx, vault);
  };

  const readAll = async (tx: Db): Promise<void> => {
    const version = await readLastChange(tx);
    await readHosts(tx, loader.isLoaded ? undefined : [...cache.keys()]);
    await readFleetPolicy(tx);
    // The number decreases if the database has lost changes.
    readUpTo = version;
    onlyAssignments = undefined;
    readSince.clear();
  };

  const readOne = async (tx: Db, id: string): Promise<HostEntry | undefined> => {
    const version = await readLastChange(tx);
    await readHosts(tx, [id]);
    readSince.set(id, version);
    return cache.get(id);
  };

  const readChanges = async (tx: Db): Promise<void> => {
    const changes = await listChanges(tx, readUpTo);
    const unread = changes.filter(({ host, version }) => host !== EVERY_HOST && (readSince.get(host) ?? 0) < version);
    if (changes.some(({ host }) => host === EVERY_HOST)) await readFleetPolicy(tx);
    // Use the shortcut only if the span directly follows what has been read. `changes` contains only the last change of
    // each host, so a change in the span could otherwise hide an unread earlier one.
    const assignedUpTo = onlyAssignments?.after === readUpTo ? onlyAssignments.last : 0;
    const assigned: HostEntry[] = [];
    const others: string[] = [];
    for (const { host, version } of unread) {
      const entry = cache.get(host);
      if (entry !== undefined && version <= assignedUpTo) assigned.push(entry);
      else others.push(host);
    }
    await readAssignments(tx, assigned);
    await readHosts(tx, others);
    readUpTo = changes.at(-1)?.version ?? readUpTo;
    if (changes.length > 0) readSince.clear();
  };

  const registry: Registry = {
    get: (id) => cache.get(id),
    get isLoaded() {
      return loader.isLoaded;
    },
    load: loader.load,
    loadAll: loader.loadAll,
    whenLoaded: loader.whenLoaded,
    attach: loader.attach,
    entries: () => {
      if (!loader.isLoaded) throw new RollcallError('unavailable', { because: 'loading_hosts' });
      return registry.cached();
    },
    cached: () => {
      sorted ??= [...cache.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
      return sorted;
    },
    visitAll: async (from, visit) => {
      await (from.isTransaction ? readChanges(from) : registry.catchUp());
      await inSlices(clock, registry.entries(), visit);
    },
    get size() {
      return cache.size;
    },
    findByHostToken: (digest) => hostTokens.find(digest),
    readPinnedKey: createPinnedKeyReader(db, trust),
    anyPinned: () => lastPinned,
    get pools() {
      return pools;
    },
    onDeparted: (drop) => void drops.push(drop),
    get fleetAuthMethods() {
      return fleetAuthMethods;
    },

    // One transaction for all reads, so that an entry never mixes two states of the host, and an older read never
    // replaces a newer one.
    reload: (id) => readSnapshot(db, (tx) => readOne(tx, id)),

    get asNewAtMs() {
      return asNewAtMs;
    },

    reloadAll: async () => {
      const beganAtMs = clock.monotonic();
      await readSnapshot(db, readAll);
      asNewAtMs = beganAtMs;
    },

    reloadFleetPolicy: () => readSnapshot(db, readFleetPolicy),

    recordOnlyAssignments: (span) => {
      onlyAssignments = span;
    },
    catchUpIn: readChanges,
    catchUp: createSharedRun(async () => {
      const beganAtMs = clock.monotonic();
      if ((await readLastChange(db)) !== readUpTo) await readSnapshot(db, readChanges);
      asNewAtMs = beganAtMs;
    }),
  };
  await registry.reloadAll();
  trust.onAdopted(registry.reloadAll);
  beforeWrites(db, readChanges);
  return registry;
}
