/** Stores what operators have declared about secrets, and prepares it for the cache. */

import { RollcallError } from '@rollcall/core/errors';
import { describeDamaged } from '@rollcall/core/internal/declaring';
import { type Declaration, parseKeyList, pickDeclaration, type UseTerms } from '@rollcall/core/internal/uses';
import type { TokenVersion } from '@rollcall/core/rotation';
import { parseDuration } from '@rollcall/core/time';
import { recordChange } from '../../database/changes.ts';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db, MetaTable, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, openRow, readOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export interface StoredDeclaration extends Omit<Declaration, 'expires'> {
  /** Only for a vendor's key. By version, so that a rollback returns to the earlier date. */
  readonly expiries?: Readonly<Record<number, string>> | undefined;
  /** The latest versions that the hub has generated in a format other than its own. */
  readonly generated?: readonly number[] | undefined;
}

export const declarationRecord: KeyedRecord<StoredDeclaration> = keyedRecord('declaration');

export interface LiveDeclaration extends StoredDeclaration, UseTerms {
  readonly isUnreadable?: true;
  /** The variable that the secret was imported from; `null` if that row is damaged. */
  readonly variable?: string | null;
}

export const UNDECLARED: LiveDeclaration = {};
/** The use for which the hub destroys nothing by itself. */
const UNREADABLE: LiveDeclaration = { use: 'encrypts', isUnreadable: true };

export async function loadDeclarations(db: Db, vault: Vault): Promise<ReadonlyMap<string, LiveDeclaration>> {
  const rows = await db
    .selectFrom('meta')
    .selectAll()
    .where((is) => is('key', 'like', 'declaration %').or('key', 'like', 'variable %'))
    .execute();
  const all = new Map<string, LiveDeclaration>();
  for (const row of rows) {
    const [kind, secret = ''] = row.key.split(' ');
    const opened = readOrUnreadable(() => openRow<MetaTable>(vault, 'meta', row));
    const text = opened === 'unreadable' ? null : opened.value;
    all.set(secret, { ...all.get(secret), ...(kind === 'variable' ? { variable: text } : prepare(text)) });
  }
  return all;
}

/** Throws `store_unreadable`. */
export async function readDeclaration(db: Db, vault: Vault, secret: string): Promise<StoredDeclaration> {
  const stored = await awaitOrUnreadable(declarationRecord.find(db, vault, secret));
  if (stored === 'unreadable') throw damagedDeclaration(secret);
  return stored ?? UNDECLARED;
}

export function damagedDeclaration(secret: string): RollcallError {
  const hint = describeDamaged(secret);
  return new RollcallError('store_unreadable', { table: 'meta', row: `declaration ${secret}`, hint });
}

export async function writeDeclaration(tx: Tx, vault: Vault, secret: string, stored: StoredDeclaration): Promise<void> {
  await declarationRecord.write(tx, vault, secret, stored);
  await recordChange(tx);
}

/** Skips the versions of rotations that were rolled back. */
export function findNewest<Version extends TokenVersion>(versions: readonly Version[]): Version | undefined {
  return versions.findLast(({ state }) => state === 'current' || state === 'next');
}

export function toDeclaration(stored: StoredDeclaration, versions: readonly TokenVersion[]): Declaration {
  const expires = stored.expiries && (stored.expiries[findNewest(versions)?.version ?? 0] ?? 'unknown');
  return pickDeclaration({ ...stored, expires });
}

function prepare(json: string | null): LiveDeclaration {
  if (json === null) return UNREADABLE;
  const stored = JSON.parse(json) as StoredDeclaration;
  const keyList = parseKeyList(stored.list ?? '');
  return {
    ...stored,
    ...(stored.lifetime !== undefined && { lifetimeMs: parseDuration(stored.lifetime) }),
    ...(keyList && { keyList }),
  };
}

/** The date of the version that is in use until a rotation ends. */
export function currentExpiry({ expiries }: StoredDeclaration, versions: readonly TokenVersion[]): string | undefined {
  const current = expiries && versions.find(({ state }) => state === 'current');
  return current && (expiries?.[current.version] ?? 'unknown');
}
