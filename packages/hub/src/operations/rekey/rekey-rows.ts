/**
 * Converts database rows and trust records from one key-encryption key to another, for `hub rotate-kek`. That key
 * encrypts the secrets in the database and authenticates rows with a MAC. Everything is verified under the old key
 * first, so that a forged row does not gain a valid MAC.
 */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { decodeTrustRecord, encodeTrustRecord } from '../../continuity/trust-record/trust-record-file.ts';
import { inBatches, upsertRows } from '../../database/batches.ts';
import { readPages } from '../../database/read-pages.ts';
import type { MetaTable, Schema, Tx } from '../../database/schema.ts';
import { insertPage, type Row } from '../../database/table-rows.ts';
import { openRow, sealRow } from '../../database/trust-row.ts';
import { type KeyChange, type Place, reencrypt } from '../../database/vault.ts';
import { joinTokenPlace } from '../../fleet/join-tokens/join-tokens.ts';
import { poolKeysPlace } from '../../fleet/pools/pool-rows.ts';
import { authorityKeyPlace } from '../../keys/authority/authorities.ts';
import { requestPlace } from '../../keys/authority/authority-request.ts';
import { hubKeyPlace } from '../../keys/hub-keys/hub-keys.ts';
import { recordedKeysPlace } from '../../keys/hub-keys/recorded-hub-keys.ts';
import { versionPlace } from '../../secrets/versions/secrets.ts';

type ColumnOf<Table extends keyof Schema> = keyof Schema[Table] & string;

/** Does not compile until every table with a `mac` column and every column named `…ciphertext` is listed. */
type SealedTables = {
  readonly [Table in keyof Schema as 'mac' extends ColumnOf<Table> ? Table : never]: {
    readonly key: readonly ColumnOf<Table>[];
  } & { readonly [Column in Extract<ColumnOf<Table>, `${string}ciphertext`>]: (row: Schema[Table]) => Place };
};

/**
 * The primary key of each table. For each encrypted column, a function returns the value's location (`Place`), to which
 * its ciphertext is bound.
 */
export const sealedTables: SealedTables = {
  assignments: { key: ['host', 'secret'] },
  auth_policies: { key: ['scope', 'auth_method'] },
  authorities: { key: ['version'], key_ciphertext: ({ version }) => authorityKeyPlace(version) },
  ceilings: { key: ['host'] },
  certificates: { key: ['serial'] },
  evidence: { key: ['secret', 'version', 'verifier'] },
  granted_names: { key: ['holder', 'name'] },
  host_keys: { key: ['host', 'fingerprint'] },
  host_reports: { key: ['host'] },
  host_scans: { key: ['host'] },
  host_tokens: { key: ['host', 'id'] },
  hosts: { key: ['id'] },
  hub_keys: {
    key: ['kid'],
    private_ciphertext: ({ kid }) => hubKeyPlace(kid, 'private'),
    server_key_ciphertext: ({ kid }) => hubKeyPlace(kid, 'server_key'),
  },
  inventories: { key: ['host'] },
  join_tokens: { key: ['id'], key_ciphertext: ({ id }) => joinTokenPlace(id) },
  leases: { key: ['host'] },
  liveness: { key: ['host'] },
  meta: { key: ['key'] },
  operators: { key: ['name'] },
  participants: { key: ['secret', 'participant'] },
  pool_members: { key: ['host'] },
  pools: { key: ['name'], keys_ciphertext: ({ name }) => poolKeysPlace(name) },
  refused_callers: { key: ['secret', 'version'] },
  replicas: { key: ['id'] },
  rotations: { key: ['id'] },
  secret_versions: { key: ['secret', 'version'], value_ciphertext: (row) => versionPlace(row.secret, row.version) },
  secrets: { key: ['name'] },
  sessions: { key: ['digest'] },
};

/**
 * Converts all tables that have MACs, and returns the number of rows. Throws `store_unreadable` for the first row that
 * the old key does not verify.
 */
export async function rekeyTables(tx: Tx, keys: KeyChange): Promise<number> {
  const changes = await tx.selectFrom('changes').selectAll().execute();
  let count = 0;
  for (const [name, { key }] of Object.entries(sealedTables)) {
    // Kysely cannot type a table that is chosen at run time, so `meta` stands for all of them.
    const table = name as 'meta';
    const columns = key as readonly 'key'[];
    const rows = await readPages(tx.selectFrom(table).selectAll(), columns, (row) => rekeyRow(keys, table, row));
    await upsertRows(tx, table, columns, rows as never);
    count += rows.length;
  }
  // Triggers have given the updates new change numbers, so put the original numbers back. Higher numbers would hide
  // that a database is older than a trust record.
  await tx.deleteFrom('changes').execute();
  for (const rows of inBatches(changes)) await insertPage(tx, { table: 'changes', rows });
  return count;
}

/**
 * Returns the row with its MAC and ciphertexts under the new key. A row that has no MAC by design is returned
 * unchanged. Throws `store_unreadable` if the old key does not verify the row.
 */
export function rekeyRow(keys: KeyChange, table: string, stored: Row): Row {
  // Version 0.1.0 wrote liveness without a MAC. Such a row must not gain one.
  const isOldLivenessRow = table === 'liveness' && stored['mac'] === null;
  if (!Object.hasOwn(sealedTables, table) || isOldLivenessRow) return stored;
  const row: Record<string, Row[string]> = openRow(keys.from, table, stored as Row & { mac: Uint8Array });
  const { key: _key, ...places } = sealedTables[table as keyof SealedTables];
  for (const [column, placeOf] of Object.entries<(row: never) => Place>(places)) {
    const ciphertext = row[column];
    if (ciphertext !== null) row[column] = reencrypt(keys, placeOf(row as never), ciphertext as Uint8Array);
  }
  if (table === 'meta') row['value'] = rekeyMeta(keys, row as Omit<MetaTable, 'mac'>);
  return sealRow<Row & { mac: Uint8Array }>(keys.to, table, row);
}

function rekeyMeta(keys: KeyChange, { key, value }: Omit<MetaTable, 'mac'>): string {
  if (key === 'kek_fingerprint') return keys.to.fingerprint;
  if (key === requestPlace.row) return reencryptText(keys, requestPlace, value);
  return key === 'shared_trust_record' ? Buffer.from(rekeyTrustRecord(keys, utf8(value))).toString() : value;
}

/** Returns the encoded trust record under the new key. Throws `store_unreadable` or `malformed_json`. */
export function rekeyTrustRecord(keys: KeyChange, bytes: Uint8Array): Uint8Array {
  const record = decodeTrustRecord(keys.from, bytes);
  if (record.hubKeys === undefined) return encodeTrustRecord(keys.to, record);
  const ciphertext = reencryptText(keys, recordedKeysPlace, record.hubKeys.ciphertext);
  return encodeTrustRecord(keys.to, { ...record, hubKeys: { ...record.hubKeys, ciphertext } });
}

function reencryptText(keys: KeyChange, place: Place, text: string): string {
  return encodeBase64url(reencrypt(keys, place, Buffer.from(text, 'base64url')));
}
