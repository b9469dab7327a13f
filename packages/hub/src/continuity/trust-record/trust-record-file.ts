/**
 * Encodes, reads and writes trust records. The trust record is a file outside the database that lists revocations, so
 * that restoring an old database cannot undo them (see `trust-record.ts`). It is stored as JSON with a MAC.
 *
 * Each replica has its own file. If a replica finds that the database has lost changes, it also reports its record to
 * the other replicas by merging it into the *shared record*, which is a row in the table `meta`.
 */

import { decodeHex, encodeHex, utf8 } from '@rollcall/core/bytes';
import { parseJson } from '@rollcall/core/json';
import { emptyTrustRecord, type SharedRecord, type TrustRecord } from '@rollcall/core/pins';
import type { Log } from '@rollcall/core/ports';
import type { TrustStorage } from '../../adapters/files.ts';
import { findMeta, writeMeta } from '../../database/meta.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

const about =
  'Do not back up or restore this file. The hub uses it to detect that its database was restored from an older copy.';

const SHARED = 'shared_trust_record';

/** JSON has neither maps nor sets, so these fields are stored as lists. */
const collections = {
  lowestIncarnations: Map,
  suspended: Set,
  operatorTokens: Map,
  versions: Map,
  pins: Map,
  hostTokens: Map,
  revokedHostTokens: Set,
  policies: Map,
};
type Collection = keyof typeof collections;

export interface RecordDeps extends Tables {
  readonly log: Log;
  readonly storage: TrustStorage;
}

interface RecordOnDisk {
  readonly record: TrustRecord;
  readonly fileProblem: 'missing' | 'unreadable' | null;
}

/** Returns the contents of the file for `record`: JSON with a MAC under the key-encryption key. */
export function encodeTrustRecord(vault: Vault, record: TrustRecord): Uint8Array {
  const body = Object.fromEntries<unknown>(Object.entries(record).filter(([name]) => !(name in collections)));
  for (const name of Object.keys(collections)) body[name] = [...record[name as Collection]];
  const text = JSON.stringify(body);
  const mac = encodeHex(vault.mac('trust_record', { text }));
  return utf8(`${JSON.stringify({ about, v: 1, record: body, mac }, undefined, 1)}\n`);
}

/**
 * Verifies and parses the output of `encodeTrustRecord`. Throws `store_unreadable` or `malformed_json` for a file that
 * this hub did not write. A record from a release that did not store pinned keys gets `lacksCredentials`.
 */
export function decodeTrustRecord(vault: Vault, bytes: Uint8Array): TrustRecord {
  const { record, mac } = parseJson(bytes) as unknown as { readonly record: object; readonly mac: string };
  vault.assertMac('trust_record', { text: JSON.stringify(record) }, decodeHex(String(mac)) ?? new Uint8Array());
  const fields: Record<string, unknown> = { ...record, ...(!('pins' in record) && { lacksCredentials: true }) };
  for (const [name, type] of Object.entries(collections)) fields[name] = Reflect.construct(type, [fields[name]]);
  return fields as unknown as TrustRecord;
}

/** Like `decodeTrustRecord`, but returns `undefined` if the file is damaged or uses another key-encryption key. */
export function decodeIfValid(vault: Vault, bytes: Uint8Array): TrustRecord | undefined {
  try {
    return decodeTrustRecord(vault, bytes);
  } catch {
    return undefined;
  }
}

/**
 * Reads this replica's file. If that fails, returns an empty record with `fileProblem` set, and logs an error. An
 * absent file counts as `missing` only if the database says that a record has been written before.
 */
export async function readRecord({ db, vault, log, storage }: RecordDeps): Promise<RecordOnDisk> {
  try {
    const bytes = await storage.read();
    if (bytes !== undefined) return { record: decodeTrustRecord(vault, bytes), fileProblem: null };
  } catch (error) {
    const { code = 'internal' } = error as { readonly code?: string };
    log.error('the hub cannot read its trust record; run `rollcall hub status`', { code });
    return { record: emptyTrustRecord, fileProblem: 'unreadable' };
  }
  // A hub of an earlier version has no record yet.
  const isMissing = await wasKept({ db, vault });
  if (isMissing) log.error('the trust record is missing; check its volume and the trust_record setting');
  return { record: emptyTrustRecord, fileProblem: isMissing ? 'missing' : null };
}

/** Returns whether a trust record has ever been written for this database. A damaged marker row counts as yes. */
export async function wasKept({ db, vault }: Pick<RecordDeps, 'db' | 'vault'>): Promise<boolean> {
  return (await awaitOrUnreadable(findMeta(db, vault, 'trust_record'))) !== undefined;
}

/**
 * Returns the shared record, or `undefined` if its row is missing or damaged. After damage, each replica whose report
 * has not been accepted yet writes that report again.
 */
export async function findShared(db: Db, vault: Vault): Promise<SharedRecord | undefined> {
  const text = await awaitOrUnreadable(findMeta(db, vault, SHARED));
  return text === undefined || text === 'unreadable' ? undefined : decodeTrustRecord(vault, utf8(text));
}

/** Replaces the shared record in the database. */
export function writeShared(tx: Tx, vault: Vault, shared: SharedRecord): Promise<void> {
  return writeMeta(tx, vault, SHARED, Buffer.from(encodeTrustRecord(vault, shared)).toString());
}

/**
 * Returns the MAC of the shared record's row, or `''` if there is no row. Polling it is a cheap way to detect a change.
 */
export async function readSharedMac(db: Db): Promise<string> {
  const row = await db.selectFrom('meta').select('mac').where('key', '=', SHARED).executeTakeFirst();
  return row === undefined ? '' : String(row.mac);
}
