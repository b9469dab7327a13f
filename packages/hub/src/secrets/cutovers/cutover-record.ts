/** Stores the state of each secret's newest cutover. */
import type { Cutover } from '@rollcall/core/internal/cutover';
import type { Rotation } from '@rollcall/core/rotation';
import { recordChange } from '../../database/changes.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

const cutoverRecord = keyedRecord<Cutover>('cutover');

/**
 * Returns the cutover of this rotation, if it has one. After damage to the record, the rotation continues like any other,
 * within the restart budget, so that the damage cannot hold up a deadline.
 */
export async function findCutover(db: Db, vault: Vault, { id, secret }: Rotation): Promise<Cutover | undefined> {
  const stored = await awaitOrUnreadable(cutoverRecord.find(db, vault, secret));
  return stored !== 'unreadable' && stored?.rotation === id ? stored : undefined;
}

/** Writes the state, and makes every replica reload its cache. */
export async function storeCutover(tx: Tx, vault: Vault, secret: string, cutover: Cutover): Promise<void> {
  await cutoverRecord.write(tx, vault, secret, cutover);
  await recordChange(tx);
}

/** Returns the readable records by secret, for the cache. */
export async function loadCutovers(db: Db, vault: Vault): Promise<ReadonlyMap<string, Cutover>> {
  const stored = await cutoverRecord.list(db, vault);
  return new Map(stored.flatMap(([secret, cutover]) => (cutover === 'unreadable' ? [] : [[secret, cutover] as const])));
}
