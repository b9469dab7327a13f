/**
 * Caches all hosts, so that heartbeats need no database query. Trust state is reloaded after every change. Liveness is
 * updated in memory and written to the database in batches. A hub with a large fleet serves hosts while it still
 * loads them (docs/design/replicas.md#startup).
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
  get(id: string): HostEntry | undefined;
  /** All hosts, sorted by id. Throws `unavailable` until `isLoaded`, so that no decision overlooks a host. */
  entries(): readonly HostEntry[];
  /** Like `entries`, but only the hosts that are loaded so far. */
  cached(): readonly HostEntry[];
  /**
   * Syncs with the database, then calls `visit` for every host in id order, yielding to heartbeats along the way. When
   * making a decision, pass its transaction as `db` so that no change is missed. Call this before the transaction
   * writes, because the cache keeps what it read even after a rollback.
   */
  visitAll(db: Db, visit: (entry: HostEntry) => void): Promise<void>;
  /** Set by `narrowRegistry`, so that queries can leave out the other hosts too. */
  readonly only?: readonly string[];
  readonly size: number;
  /** Finds the host of a random token, even if the token is no longer valid. */
  findByHostToken(digest: string): HostEntry | undefined;
  readonly readPinnedKey: ReadPinnedKey;
  /** Some host that had a pinned key when it was last read, or a blank entry. */
  anyPinned(): HostEntry;
  /** The auth method rules that apply unless a host has an override. */
  readonly fleetAuthMethods: AuthMethodPolicy;
  /** As stored. To admit hosts, use `Pools`, which also applies the trust record. */
  readonly pools: ReadonlyMap<string, Readable<Pool>>;
  /** Calls `drop` for each host that is no longer registered, so that caches do not grow with turnover. */
  onDeparted(drop: (id: string) => void): void;
  /**
   * Reads one host from the database. Returns `undefined` if it is not in the registry. Changes nothing if the database
   * does not answer.
   */
  reload(id: string): Promise<HostEntry | undefined>;
  reloadAll(): Promise<void>;
  reloadFleetPolicy(): Promise<void>;
  /**
   * Monotonic time of the last sync with the database. The cache may accept requests for `limits.cachedAcceptanceMs`
   * afterward.
   */
  readonly asNewAtMs: number;
  /** Reads the changes since the last call from the database. */
  catchUp(): Promise<void>;
  /** Like `catchUp`. Call it before the transaction writes. */
  catchUpIn(tx: Db): Promise<void>;
  /**
   * Tells the next sync that these changes wrote only assignments, so that it skips the other tables. Call it after the
   * commit, because a rollback frees the versions for other changes.
   */
  recordOnlyAssignments(span: ChangeSpan): void;
}

export async function createRegistry(deps: {
  db: Db;
  vault: Vault;
  clock: Pick<HubClock, 'monotonic' | 'sleep'>;
  trust: Pick<TrustKeeper, 'record' | 'lowestIncarnation' | 'readLiftedBans' | 'onAdopted'>;
  onRead?: (entry: HostEntry) => void;
}): Promise<Registry> {
  const { db, vault, clock, trust } = deps;
  const held = new Map<string, HostEntry>();
  /** `undefined` after a host was added or removed. */
  let sorted: readonly HostEntry[] | undefined;
  /** All changes up to this version are in memory. For some hosts, later ones are too: see `readSince`. */
  let readUpTo = 0;
  const readSince = new Map<string, number>();
  let onlyAssignments: ChangeSpan | undefined;
  let asNewAtMs = Number.NEGATIVE_INFINITY;

  const hostTokens = createHostTokenIndex<HostEntry>();
  let fleetAuthMethods = noPolicy;
  let pools: Registry['pools'] = new Map();
  const drops: ((id: string) => void)[] = [];
  let lastPinned = createEntry('');

  const project = (id: string, stored: StoredTrust): HostEntry => {
    let entry = held.get(id);
    if (entry === undefined) {
      entry = createEntry(id);
      held.set(id, entry);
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
    if (held.has(id)) for (const drop of drops) drop(id);
    if (held.delete(id)) sorted = undefined;
    hostTokens.drop(id);
  };

  const loader = await createHostLoader({ db, vault, trust, cache: held, project });

  /** Reads these hosts, or all. Forgets those that are no longer registered. */
  const readHosts = async (tx: Db, ids?: readonly string[]): Promise<void> => {
    if (ids?.length !== 0) await trust.readLiftedBans(tx);
    const missing = new Set(ids ?? held.keys());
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
    await readHosts(tx, loader.isLoaded ? undefined : [...held.keys()]);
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
    return held.get(id);
  };

  const readChanges = async (tx: Db): Promise<void> => {
    const changes = await listChanges(tx, readUpTo);
    const unread = changes.filter(({ host, version }) => host !== EVERY_HOST && (readSince.get(host) ?? 0) < version);
    if (changes.some(({ host }) => host === EVERY_HOST)) await readFleetPolicy(tx);
    // The table has only the last change of each host, which would hide an unread one from before the span.
    const assignedUpTo = onlyAssignments?.after === readUpTo ? onlyAssignments.last : 0;
    const assigned: HostEntry[] = [];
    const others: string[] = [];
    for (const { host, version } of unread) {
      const entry = held.get(host);
      if (entry !== undefined && version <= assignedUpTo) assigned.push(entry);
      else others.push(host);
    }
    await readAssignments(tx, assigned);
    await readHosts(tx, others);
    readUpTo = changes.at(-1)?.version ?? readUpTo;
    if (changes.length > 0) readSince.clear();
  };

  const registry: Registry = {
    get: (id) => held.get(id),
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
      sorted ??= [...held.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
      return sorted;
    },
    visitAll: async (from, visit) => {
      await (from.isTransaction ? readChanges(from) : registry.catchUp());
      await inSlices(clock, registry.entries(), visit);
    },
    get size() {
      return held.size;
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
