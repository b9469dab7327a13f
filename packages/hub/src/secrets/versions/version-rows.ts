/**
 * Reads the raw, unverified rows of secret versions, and avoids fetching them again while they are unchanged. Destroyed
 * versions keep their rows, and each step of a rotation needs all of them. As long as no column of any row differs, the
 * caller receives the same array again, and can reuse what it has derived from it.
 */
import { PostgresAdapter, sql } from 'kysely';
import { compileOnce } from '../../database/compile-once.ts';
import { keptUntilChanged } from '../../database/kept-rows.ts';
import type { Db, SecretVersionsTable } from '../../database/schema.ts';

type Rows = SecretVersionsTable[];

/**
 * Returns the version rows of these secrets, or of all secrets, oldest first. The result is shared: do not modify it.
 */
export function readVersionRows(db: Db, secrets?: readonly string[]): Promise<Rows> {
  if (db.getExecutor().adapter instanceof PostgresAdapter) return readUnlessSame(db, secrets);
  return secrets === undefined ? selectAll(db) : selectOf(db, secrets);
}

const versions = (db: Db) =>
  db.selectFrom('secret_versions').selectAll().orderBy('version').modifyEnd(keptUntilChanged('secret_versions'));
const selectAll = compileOnce(versions);
const selectOf = compileOnce((db, secrets: readonly string[]) => versions(db).where('secret', 'in', secrets));

/**
 * The last rows read from PostgreSQL, keyed by the names of the secrets. The digest identifies the content, so several
 * databases can share this cache.
 */
const lastRead = new Map<string | undefined, { readonly digest: string; readonly rows: Rows }>();
const MOST_KEPT = 2_000;

/** Has PostgreSQL compute a digest of every column of every row, and send the rows only if the digest has changed. */
async function readUnlessSame(db: Db, secrets: readonly string[] | undefined): Promise<Rows> {
  const key = secrets?.join();
  const known = lastRead.get(key);
  const isWanted = secrets === undefined ? sql`true` : sql`v.secret in (${sql.join(secrets)})`;
  const { rows: found } = await sql<SecretVersionsTable & { readonly rows_digest: string }>`
    with whole as materialized (
      select encode(sha256(convert_to(coalesce(string_agg(v::text, '' order by v.secret, v.version), ''), 'UTF8')), 'hex') as rows_digest
      from secret_versions v where ${isWanted}
    )
    select v.*, whole.rows_digest
    from whole left join secret_versions v on ${isWanted} and whole.rows_digest <> ${known?.digest ?? ''}
    order by v.version`.execute(db);
  const digest = found[0]?.rows_digest ?? '';
  if (known?.digest === digest) return known.rows;
  // Without versions, the join gives one row of nulls.
  const rows = found.filter(({ secret }) => secret !== null).map(withoutDigest);
  // The hub reads all rows after each change, so the values of a deleted secret do not stay here.
  if (secrets === undefined || lastRead.size >= MOST_KEPT) lastRead.clear();
  lastRead.set(key, { digest, rows });
  return rows;
}

/** Removes the extra column, because a row's MAC is verified over all of its columns. */
function withoutDigest(found: SecretVersionsTable & { readonly rows_digest: string }): SecretVersionsTable {
  const { rows_digest: _digest, ...row } = found;
  return row;
}
