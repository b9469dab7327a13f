/**
 * Converts a database of the first release, which ran only on SQLite, to the current schema. The hub first saves a
 * durable copy of the old database. It then drops the old tables, creates schema 1, copies the rows as
 * `table-conversions.ts` describes, and runs the remaining migrations, all in one transaction. A crash therefore leaves
 * either the old database or the new one.
 */
import { dirname, join } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import { sql } from 'kysely';
import { replaceFile } from '../adapters/large-files.ts';
import { appendAudit, hubActor } from '../audit/audit.ts';
import { migrate, migrations } from '../database/migrate.ts';
import type { Db, Tx } from '../database/schema.ts';
import { SqliteDatabase } from '../database/sqlite-database.ts';
import { insertPage, type Row } from '../database/table-rows.ts';
import { transact } from '../database/transaction.ts';
import type { Vault } from '../database/vault.ts';
import { FIRST_RELEASE } from './first-schema.ts';
import { OldRows } from './old-rows.ts';
import { type Conversion, conversions, obstacles, RANDOM_TOKEN_ROTATION } from './table-conversions.ts';
import { markUpgradedSecrets } from './upgraded-secrets.ts';

interface Deps {
  readonly vault: Vault;
  readonly clock: Pick<Clock, 'now'>;
  readonly log: Log;
  /** Whether no file shows that a later release has already used this data. */
  readonly isFirstUpgrade?: boolean;
}

/**
 * Converts the database in place, after saving a copy next to `file`. `db` must be the open `file`. The caller must
 * hold the hub's lock, and must have checked the key-encryption key. Throws `database_not_convertible`, before changing
 * anything, if the data matches one of the `obstacles`. Damaged rows remain unreadable.
 */
export async function convertDatabase(
  db: Db,
  file: string,
  { vault, clock, log, isFirstUpgrade }: Deps,
): Promise<void> {
  // A second connection still sees the old tables while the transaction replaces them.
  const old = new SqliteDatabase(file, { readOnly: true });
  try {
    const obstacle = obstacles.find(({ query }) => old.value(query) !== undefined);
    if (obstacle !== undefined) throw new RollcallError('database_not_convertible', { hint: obstacle.hint });
    const copy = join(dirname(file), `hub.db.${FIRST_RELEASE}`);
    await replaceFile(copy, old.serialize());
    log.info('converting the database of an earlier release', { from: FIRST_RELEASE, copy });
    const omitted = old.prepare('select id from rotations where secret = ?').all([RANDOM_TOKEN_ROTATION]);
    const omittedRotations = (omitted as { id: string }[]).map(({ id }) => id);
    // The current hub connects to every host that has an address. So the conversion drops the addresses that the old
    // hub never connected to, and the audit record lists them.
    const unused = old.prepare('select id, address from hosts where reach = ? and address is not null').all(['pull']);
    const unusedAddresses = (unused as { id: string; address: string }[]).map(({ id, address }) => `${id} ${address}`);
    const damaged = await transact(db, async (tx) => {
      await dropSchema(tx);
      await migrate(tx, migrations.slice(0, 1));
      let damagedRows = 0;
      for (const conversion of conversions) damagedRows += await convertTable(tx, old, vault, conversion);
      await migrate(tx);
      if (isFirstUpgrade === true) await markUpgradedSecrets(tx, vault);
      await appendAudit(tx, {
        at: clock.now(),
        actor: hubActor,
        action: 'hub.database_converted',
        target: 'hub',
        outcome: 'done',
        details: { from: FIRST_RELEASE, damagedRows, omittedRotations, ...(unused.length > 0 && { unusedAddresses }) },
      });
      return damagedRows;
    });
    if (damaged > 0) log.error('damaged rows are still unreadable; run `rollcall doctor`', { rows: damaged });
    if (omitted.length > 0) {
      log.warn('rotations no longer disable only random host tokens; revoke any that remain', {
        rotations: omittedRotations.join(' '),
      });
    }
  } finally {
    old.close();
  }
}

/** Tables that have no conversion of their own. */
const otherTables = ['rotation_terms', 'schema_version', 'spent_challenges', 'token_counts', 'trust_changes'];

/** Drops the old hub's tables. Keeps the tables of other programs, such as a replication tool. */
async function dropSchema(tx: Tx): Promise<void> {
  const parentsFirst = new Set([...conversions.map(({ from }) => from), ...otherTables]);
  for (const table of [...parentsFirst].reverse()) await sql`drop table ${sql.table(table)}`.execute(tx);
}

/** Copies the rows of one conversion, and returns the number of damaged rows. */
async function convertTable(tx: Tx, old: SqliteDatabase, vault: Vault, conversion: Conversion): Promise<number> {
  const { from, to: table, where = 'true' } = conversion;
  const described = await sql<{ name: string }>`select name from pragma_table_info(${table})`.execute(tx);
  const columns = described.rows.map(({ name }) => name);
  const page = old.prepare(
    `select rowid as position, * from ${from} where rowid > ? and (${where}) order by rowid limit ?`,
  );
  let damaged = 0;
  for (let after: number | undefined = Number.MIN_SAFE_INTEGER; after !== undefined; ) {
    const stored = page.all([after, limits.storeBatchRows]) as (Row & { position: number })[];
    const rows = stored.map(({ position: _position, ...row }) => {
      const sources = new OldRows(old, vault);
      const converted = convertRow(conversion, columns, row, sources);
      if (!sources.isIntact) damaged += 1;
      return converted;
    });
    await insertPage(tx, { table, rows });
    after = stored.at(-1)?.position;
  }
  return damaged;
}

/** Returns the new row. It gets a valid MAC only if all old rows that it was built from are intact. */
function convertRow(conversion: Conversion, columns: readonly string[], stored: Row, sources: OldRows): Row {
  const { from, to, renamed = {}, values = {}, set } = conversion;
  const old = sources.open(from, stored);
  const computed = set?.(old, sources) ?? {};
  const row: Record<string, Row[string]> = {};
  for (const column of columns) {
    const value = (column in computed ? computed[column] : old[renamed[column] ?? column]) ?? null;
    const word = Object.entries(values[column] ?? {}).find(([oldWord]) => oldWord === value)?.[1];
    // SQLite would store the NaN of an oversized number as null.
    row[column] = word ?? (Number.isNaN(value) ? 0 : value);
  }
  if ('mac' in row) row['mac'] = sources.isIntact ? sources.vault.mac(to, row) : new Uint8Array();
  return row;
}
