/**
 * Keeps the in-memory caches of replicas (hub processes that share a database) up to date. A replica that writes cached
 * rows, such as a host's liveness or lease, also adds a numbered entry to the table `updates`. The other replicas read
 * the new entries, and then reread the rows that they list (docs/design/replicas.md#liveness).
 *
 * Changes of trust, such as evictions, use the table `changes` instead, because the hub reads that table before every
 * refusal and counts its entries in the trust record.
 */

import { limits } from '@rollcall/core/limits';
import { sql } from 'kysely';
import { inBatches } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import { everyHost, type HostFilter, onlyHosts } from '../../database/host-filter.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db, Schema, Tx } from '../../database/schema.ts';
import { beforeWrites, readSnapshot } from '../../database/transaction.ts';
import type { Tables } from '../../database/trust-row.ts';
import type { HubClock } from '../clock/hub-clock.ts';
import type { Replicas } from './replicas.ts';

/** The dependencies of a module that caches rows which other replicas also write. */
export type SharedTables = Tables & { readonly updates: Updates };

/** A replica that has missed more updates than this reads all rows again. */
const UPDATES_KEPT = 10_000;

/** Tables with one row for each host. */
type Subject = 'liveness' | 'inventories' | 'host_reports' | 'host_scans' | 'leases';

/** Records whose key is not a host id. A key must not contain a space. */
type KeyedSubject = 'evidence' | 'evidence_ended' | 'callers' | 'refused_callers';

/** Reads a cached table. Returns the host of each row, and the function that puts the row into memory. */
export type HostTable = (from: Db, filter: HostFilter) => Promise<(readonly [host: string, apply: () => void])[]>;

export interface Updates {
  /**
   * Tells the other replicas to reread the rows of `subject` for these hosts or keys. Call it in the transaction that
   * writes the rows. The caller must update its own cache itself.
   */
  announce(tx: Tx, subject: Subject | KeyedSubject, hosts: readonly string[]): Promise<void>;
  /**
   * Calls `apply` for a row when the registry loads its host, and whenever another replica writes the row. `isRecent`
   * is true only if the row is read because of a new announcement. `apply` must verify the row's MAC itself.
   */
  follow<S extends Subject>(subject: S, apply: (row: Schema[S], isRecent: boolean) => void): Promise<void>;
  /** Calls `read` with the keys that other replicas announce, or without keys if announcements may have been missed. */
  listen(subject: KeyedSubject, read: (from: Db, keys?: readonly string[]) => Promise<void>): void;
  /**
   * Applies the announcements that this replica has not read yet. Every write transaction also does so when it begins.
   */
  catchUp(): Promise<void>;
  /**
   * The monotonic time before which all committed writes are reflected in memory. A row that `follow` passes with
   * `isRecent` was written after this time.
   */
  readonly asNewAtMs: number;
}

const selectAfter = compileOnce((db, after: number) =>
  db.selectFrom('updates').selectAll().where('version', '>', after).orderBy('version'),
);

/**
 * Returns an `Updates` that starts at the newest announcement, and makes each write transaction on `db` catch up first.
 */
export async function createUpdates(deps: {
  readonly db: Db;
  readonly clock: Pick<HubClock, 'monotonic'>;
  readonly replicas: Pick<Replicas, 'id' | 'read'>;
  readonly registry: { catchUpIn(tx: Tx): Promise<void>; attach(table: HostTable): Promise<void> };
}): Promise<Updates> {
  const { db, clock, replicas, registry } = deps;
  const readers = new Map<string, (from: Db, hosts?: readonly string[]) => Promise<unknown>>();
  let asNewAtMs = clock.monotonic();
  let readUpTo = await readLastUpdate(db);

  // Announced rows may refer to hosts and replicas that have only just appeared, so load those first.
  const prepare = async (tx: Tx) => {
    await registry.catchUpIn(tx);
    await replicas.read(tx);
  };

  const read = async (tx: Tx) => {
    const beganAtMs = clock.monotonic();
    const rows = await selectAfter(tx, readUpTo);
    const newest = rows.at(-1)?.version ?? readUpTo;
    const hasGap = newest - readUpTo !== rows.length;
    const foreign = rows.filter(({ replica }) => replica !== replicas.id);
    if (hasGap || foreign.length > 0) await prepare(tx);
    for (const [subject, readRows] of readers) {
      const hosts = new Set(foreign.flatMap((row) => (row.subject === subject ? row.hosts.split(' ') : [])));
      for (const batch of hasGap ? [undefined] : inBatches([...hosts])) await readRows(tx, batch);
    }
    readUpTo = newest;
    asNewAtMs = beganAtMs;
  };
  await readSnapshot(db, prepare);
  beforeWrites(db, read);

  return {
    async announce(tx, subject, hosts) {
      for (const batch of inBatches(hosts)) {
        const version = await nextVersion(tx);
        await tx
          .insertInto('updates')
          .values({ version, replica: replicas.id, subject, hosts: batch.join(' ') })
          .execute();
        if (version % limits.storeBatchRows !== 0) continue;
        await tx
          .deleteFrom('updates')
          .where('version', '<=', version - UPDATES_KEPT)
          .execute();
      }
    },
    async follow(subject, apply) {
      const readRows = <T>(from: Db, filter: HostFilter, open: (row: never) => T) => {
        // Kysely cannot infer the columns of a generic table.
        const all = from.selectFrom(subject as 'leases').selectAll();
        return readPages(all.where(filter('host')), ['host'], (row) => open(row as never));
      };
      readers.set(subject, (from, hosts) =>
        readRows(from, hosts === undefined ? everyHost : onlyHosts(hosts), (row) => apply(row, hosts !== undefined)),
      );
      await registry.attach((from, filter) =>
        readRows(from, filter, (row: Schema[typeof subject]) => [row.host, () => apply(row, false)] as const),
      );
    },
    listen: (subject, readKeys) => void readers.set(subject, readKeys),
    async catchUp() {
      const beganAtMs = clock.monotonic();
      // Check the counter first: that costs one statement, whereas a transaction costs three.
      if ((await readLastUpdate(db)) === readUpTo) asNewAtMs = beganAtMs;
      else await readSnapshot(db, read);
    },
    get asNewAtMs() {
      return asNewAtMs;
    },
  };
}

/** Increments the counter of announcements, and returns its new value. */
async function nextVersion(tx: Tx): Promise<number> {
  await tx
    .insertInto('update_counter')
    .values({ id: 1, version: 1 })
    .onConflict((c) => c.column('id').doUpdateSet({ version: sql`update_counter.version + 1` }))
    .execute();
  return readLastUpdate(tx);
}

async function readLastUpdate(db: Db): Promise<number> {
  return (await db.selectFrom('update_counter').select('version').executeTakeFirst())?.version ?? 0;
}
