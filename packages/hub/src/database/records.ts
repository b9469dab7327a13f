/**
 * Typed access to JSON values in `meta`, the hub's key-value table (`meta-keys.ts` lists its keys). A module declares
 * each record once with `hubRecord` or `keyedRecord`, so that readers and writers agree on its type.
 *
 * Each row has a MAC that only a hub can compute, so values are not validated when they are read. A record's type must
 * therefore cover everything that earlier releases wrote.
 */
import { deleteMeta, findMeta, writeMeta } from './meta.ts';
import { type KeyedKind, type KeyOfHub, kindsOfRotation, kindsOfSecret } from './meta-keys.ts';
import type { Db, MetaTable, Tx } from './schema.ts';
import { openRow, type Readable, readOrUnreadable } from './trust-row.ts';
import type { Vault } from './vault.ts';

/**
 * A single value for the whole hub. `find` returns `undefined` if there is no row, and throws `store_unreadable` if the
 * row is damaged.
 */
export interface HubRecord<Value> {
  find(db: Db, vault: Vault): Promise<Value | undefined>;
  write(db: Db, vault: Vault, value: Value): Promise<void>;
  delete(tx: Tx): Promise<void>;
}

/** Like `HubRecord`, with one value for each secret or rotation. */
export interface KeyedRecord<Value> {
  find(db: Db, vault: Vault, id: string): Promise<Value | undefined>;
  write(db: Db, vault: Vault, id: string, value: Value): Promise<void>;
  delete(tx: Tx, id: string): Promise<void>;
  /** Returns the ids that have a value, sorted. Includes the ids of damaged rows. */
  listIds(db: Db): Promise<string[]>;
  /**
   * Returns all values, or those of `ids`, sorted by id and read with one statement. A damaged value is `unreadable`.
   */
  list(db: Db, vault: Vault, ids?: readonly string[]): Promise<(readonly [id: string, value: Readable<Value>])[]>;
}

/** Returns the accessors for the value that is stored under `key`. */
export function hubRecord<Value>(key: KeyOfHub): HubRecord<Value> {
  return {
    find: async (db, vault) => decode<Value>(await findMeta(db, vault, key)),
    write: (db, vault, value) => writeMeta(db, vault, key, JSON.stringify(value)),
    delete: (tx) => deleteMeta(tx, key),
  };
}

/** Returns the accessors for the values that are stored under the keys `KIND ID`. */
export function keyedRecord<Value>(kind: KeyedKind): KeyedRecord<Value> {
  return {
    find: async (db, vault, id) => decode<Value>(await findMeta(db, vault, `${kind} ${id}`)),
    write: (db, vault, id, value) => writeMeta(db, vault, `${kind} ${id}`, JSON.stringify(value)),
    delete: (tx, id) => deleteMeta(tx, `${kind} ${id}`),
    async list(db, vault, ids) {
      if (ids?.length === 0) return [];
      const all = db.selectFrom('meta').selectAll().orderBy('key');
      const keys = ids?.map((id) => `${kind} ${id}`);
      const rows = await (keys ? all.where('key', 'in', keys) : all.where('key', 'like', `${kind} %`)).execute();
      const open = (row: MetaTable) => JSON.parse(openRow<MetaTable>(vault, 'meta', row).value) as Value;
      return rows.map((row) => [row.key.slice(kind.length + 1), readOrUnreadable(() => open(row))]);
    },
    async listIds(db) {
      const rows = await db.selectFrom('meta').select('key').where('key', 'like', `${kind} %`).orderBy('key').execute();
      return rows.map(({ key }) => key.slice(kind.length + 1));
    },
  };
}

/** Deletes the secret's rows of every kind in `kindsOfSecret`. */
export function deleteRecordsOfSecret(tx: Tx, secret: string): Promise<void> {
  return deleteKinds(tx, kindsOfSecret, secret);
}

/** Deletes the rotation's rows of every kind in `kindsOfRotation`. */
export function deleteRecordsOfRotation(tx: Tx, id: string): Promise<void> {
  return deleteKinds(tx, kindsOfRotation, id);
}

async function deleteKinds(tx: Tx, kinds: readonly KeyedKind[], id: string): Promise<void> {
  const keys = kinds.map((kind) => `${kind} ${id}`);
  await tx.deleteFrom('meta').where('key', 'in', keys).execute();
}

function decode<Value>(text: string | undefined): Value | undefined {
  return text === undefined ? undefined : (JSON.parse(text) as Value);
}
