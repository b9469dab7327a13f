/**
 * Tells other replicas which rows about hosts to read again (docs/design/replicas.md#liveness). Changes of trust use
 * `changes` instead, because the hub reads those before every refusal and counts them in the trust record.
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

/** For subjects that cache rows which other replicas write too. */
export type SharedTables = Tables & { readonly updates: Updates };

/** A replica that has missed more updates than this reads all rows again. */
const UPDATES_KEPT = 10_000;

/** Tables with one row for each host. */
type Subject = 'liveness' | 'inventories' | 'host_reports' | 'host_scans' | 'leases';

/** Records with other keys than a host. A key contains no space. */
type KeyedSubject = 'evidence' | 'evidence_ended' | 'callers' | 'refused_callers';

/** Reads a cached table. Returns the host of each row, and the function that puts the row into memory. */
export type HostTable = (from: Db, filter: HostFilter) => Promise<(readonly [host: string, apply: () => void])[]>;

export interface Updates {
  /** Call in the transaction that writes the rows. The writer updates its own memory itself. */
  announce(tx: Tx, subject: Subject | KeyedSubject, hosts: readonly string[]): Promise<void>;
  /** Calls `apply` for a row when its host is loaded, and when another replica writes it. Rows are not verified. */
  follow<S extends Subject>(subject: S, apply: (row: Schema[S], isRecent: boolean) => void): Promise<void>;
  /** Calls `read` with the keys that other replicas announce, or without keys if any may have been missed. */
  listen(subject: KeyedSubject, read: (from: Db, keys?: readonly string[]) => Promise<void>): void;
  /** Every writing transaction also catches up, before its first statement. */
  catchUp(): Promise<void>;
  /** Everything that was committed before this monotonic time is in memory. A row with `isRecent` is newer. */
  readonly asNewAtMs: number;
}

const selectAfter = compileOnce((db, after: number) =>
  db.selectFrom('updates').selectAll().where('version', '>', after).orderBy('version'),
);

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

  // Rows may name hosts and replicas that have only just appeared.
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
      // One statement, where a transaction takes three.
      if ((await readLastUpdate(db)) === readUpTo) asNewAtMs = beganAtMs;
      else await readSnapshot(db, read);
    },
    get asNewAtMs() {
      return asNewAtMs;
    },
  };
}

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
