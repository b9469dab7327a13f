/**
 * Adds and verifies the MACs of database rows. Every row that trust depends on has a MAC under the key-encryption key,
 * the key that protects the hub's database. An attacker who can write to the database, but lacks that key, can destroy
 * the state of a host or its pinned key, but cannot forge it.
 *
 * To *seal* a row is to add its MAC, and to *open* a row is to verify and remove the MAC. A row that fails verification
 * is called damaged, or `unreadable`.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { SelectQueryBuilder } from 'kysely';
import { readPages } from './read-pages.ts';
import type { MacFields } from './row-mac.ts';
import type { Db, Schema } from './schema.ts';
import type { Vault } from './vault.ts';

/** The database, and the key that authenticates its rows. */
export type Tables = { readonly db: Db; readonly vault: Vault };

type Trusted = { mac: Uint8Array };
type Unsealed<Row> = Omit<Row, 'mac'>;

/** Returns the row with its MAC added, ready to be written. */
export function sealRow<Row extends Trusted>(vault: Vault, table: string, row: Unsealed<Row>): Row {
  return { ...row, mac: vault.mac(table, row as unknown as MacFields) } as Row;
}

/** Verifies the row, and returns a copy without the MAC. Throws `store_unreadable` if the MAC does not match. */
export function openRow<Row extends Trusted>(vault: Vault, table: string, stored: Row): Unsealed<Row> {
  return toPlain(verifyRow(vault, table, stored)) as Unsealed<Row>;
}

/** Like `openRow`, but returns the row itself. The result still contains the MAC, so do not compare or print it. */
export function verifyRow<Row extends Trusted>(vault: Vault, table: string, stored: Row): Unsealed<Row> {
  // SQLite allows values of any type in every column.
  vault.assertMac(table, stored as unknown as MacFields, stored.mac instanceof Uint8Array ? stored.mac : NO_MAC);
  return stored;
}

/**
 * Does as much work as `openRow` on a dummy row. Call it when a lookup finds no row, so that the response time does not
 * reveal whether the row exists.
 */
export function openNoRow<Row extends Trusted>(vault: Vault, table: string, row: Unsealed<Row>): void {
  vault.mac(table, toPlain(row) as unknown as MacFields);
}

/** Copies the row without its MAC. Buffers of the PostgreSQL driver share their memory, so they are copied too. */
function toPlain(row: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const plain: Record<string, unknown> = {};
  for (const column in row) {
    const value = row[column];
    if (column !== 'mac') plain[column] = value instanceof Buffer ? new Uint8Array(value) : value;
  }
  return plain;
}

/** `unreadable`: the row exists but fails MAC verification. Never treat it as missing. */
export type Readable<T> = T | 'unreadable';

/**
 * Returns the result of `read`, or `unreadable` if it throws `store_unreadable`, so that a listing neither aborts at a
 * damaged row nor omits it. Rethrows all other errors.
 */
export function readOrUnreadable<T>(read: () => T): Readable<T> {
  try {
    return read();
  } catch (error) {
    return toUnreadable(error);
  }
}

/** Like `readOrUnreadable`, for a promise. */
export function awaitOrUnreadable<T>(read: Promise<T>): Promise<Readable<T>> {
  return read.catch(toUnreadable);
}

/**
 * Returns the result of `read`, but throws `unavailable` for a damaged row, without identifying the row. Use it when
 * answering unauthenticated callers, whose credentials may still be valid.
 */
export async function awaitOrUnavailable<T>(read: Promise<T>): Promise<T> {
  const found = await awaitOrUnreadable(read);
  if (found === 'unreadable') throw new RollcallError('unavailable', { because: 'store_unreadable' });
  return found;
}

function toUnreadable(error: unknown): 'unreadable' {
  if (isRollcallError(error, 'store_unreadable')) return 'unreadable';
  throw error;
}

/**
 * Runs `query`, verifies its rows, and returns them grouped by host. `key` lists the columns to page by, and must begin
 * with the host. One damaged row makes all rows of its host `unreadable`, because the damaged row may be the one that
 * matters. The rows still contain their MAC, as with `verifyRow`.
 */
export async function openByHost<Row extends Trusted & { readonly host: string }>(
  vault: Vault,
  table: string,
  query: SelectQueryBuilder<Schema, never, Row>,
  key: readonly (keyof Row & string)[],
): Promise<Map<string, Readable<readonly Unsealed<Row>[]>>> {
  const byHost = new Map<string, Unsealed<Row>[] | 'unreadable'>();
  await readPages(query, key, (row) => {
    const opened = readOrUnreadable(() => verifyRow(vault, table, row));
    const before = byHost.get(row.host);
    if (opened === 'unreadable' || before === 'unreadable') byHost.set(row.host, 'unreadable');
    else if (before === undefined) byHost.set(row.host, [opened]);
    else before.push(opened);
  });
  return byHost;
}

/**
 * Returns a number above any revision or incarnation that a damaged row could have had. Those counters increase far
 * less than once a second, so the Unix time in seconds is always higher.
 */
export function numberAbove(nowMs: number): number {
  return Math.floor(nowMs / 1_000);
}

const NO_MAC = new Uint8Array();
