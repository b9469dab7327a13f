/**
 * Which hosts have changed since a given version. The hub reads this before every refusal, so it costs only one index
 * lookup.
 */
import { sql } from 'kysely';
import { compileOnce } from './compile-once.ts';
import type { Db, Tx } from './schema.ts';

/** Used instead of a host id for changes that concern every host, such as a new master key version. */
export const EVERY_HOST = '';

export interface Change {
  /** Or `EVERY_HOST`. */
  readonly host: string;
  readonly version: number;
}

/** The changes with versions above `after`, up to and including `last`. */
export interface ChangeSpan {
  readonly after: number;
  readonly last: number;
}

const selectAfter = compileOnce((db, after: number) =>
  db.selectFrom('changes').selectAll().where('version', '>', after).orderBy('version'),
);

/** Oldest first. */
export async function listChanges(db: Db, after: number): Promise<Change[]> {
  return selectAfter(db, after);
}

/** For a change that no trigger notes. */
export async function recordChange(tx: Tx, host: string = EVERY_HOST): Promise<void> {
  const change = { host, version: (await readLastChange(tx)) + 1 };
  await tx
    .insertInto('changes')
    .values(change)
    .onConflict((c) => c.column('host').doUpdateSet(change))
    .execute();
}

const selectLast = compileOnce((db) =>
  db.selectFrom('changes').select('version').orderBy('version', 'desc').limit(sql.lit(1)),
);
const selectOfHost = compileOnce((db, host: string) =>
  db.selectFrom('changes').select('version').where('host', '=', host),
);

/** The version of the newest change, or of the newest change of `host`; 0: none. */
export async function readLastChange(db: Db, host?: string): Promise<number> {
  const [row] = await (host === undefined ? selectLast(db) : selectOfHost(db, host));
  return row?.version ?? 0;
}

const newestRows = sql<{ audit: number | null; changes: number | null; report: Uint8Array | null }>`select
  (select max(seq) from audit) as audit,
  (select max(version) from changes) as changes,
  (select mac from meta where key = 'shared_trust_record') as report`;

/** Differs after every change of trust, and after a replica has reported lost changes. */
export async function readChangeMark(db: Db): Promise<{ audit: number; changes: number; report: string }> {
  const [row] = (await newestRows.execute(db)).rows;
  return { audit: row?.audit ?? 0, changes: row?.changes ?? 0, report: Buffer.from(row?.report ?? []).toString('hex') };
}
