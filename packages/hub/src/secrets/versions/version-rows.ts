/**
 * Reads the unverified rows of versions, oldest first. Destroyed versions keep their rows, and each step of a rotation
 * needs them. So while no column of a row differs, a reader gets the same array again, and can keep what it has derived.
 */
import { PostgresAdapter, sql } from 'kysely';
import { compileOnce } from '../../database/compile-once.ts';
import { keptUntilChanged } from '../../database/kept-rows.ts';
import type { Db, SecretVersionsTable } from '../../database/schema.ts';

type Rows = SecretVersionsTable[];

/** Of these secrets, or of all. Do not change the result. */
export function readVersionRows(db: Db, secrets?: readonly string[]): Promise<Rows> {
  if (db.getExecutor().adapter instanceof PostgresAdapter) return readUnlessSame(db, secrets);
  return secrets === undefined ? selectAll(db) : selectOf(db, secrets);
}

const versions = (db: Db) =>
  db.selectFrom('secret_versions').selectAll().orderBy('version').modifyEnd(keptUntilChanged('secret_versions'));
const selectAll = compileOnce(versions);
const selectOf = compileOnce((db, secrets: readonly string[]) => versions(db).where('secret', 'in', secrets));

/** By the names of the secrets. A digest identifies the content, so databases can share this. */
const lastRead = new Map<string | undefined, { readonly digest: string; readonly rows: Rows }>();
const MOST_KEPT = 2_000;

/** The server digests every column of every row, and sends the rows only if the digest is new. */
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

/** The MAC of a row covers all of its columns. */
function withoutDigest(found: SecretVersionsTable & { readonly rows_digest: string }): SecretVersionsTable {
  const { rows_digest: _digest, ...row } = found;
  return row;
}
