/** The rotations of a secret from before 0.6.0 never asked about a suspected reader, or about a missing program. */
import { type KeyedRecord, keyedRecord } from '../database/records.ts';
import type { Db } from '../database/schema.ts';
import { awaitOrUnreadable } from '../database/trust-row.ts';
import type { Vault } from '../database/vault.ts';

/** Present for the secrets that a later release has created. */
export const newSetupRecord: KeyedRecord<true> = keyedRecord('strict_readers');

/** With a damaged row, rotations stop and ask. */
export async function isOldSetup(db: Db, vault: Vault, secret: string): Promise<boolean> {
  return (await awaitOrUnreadable(newSetupRecord.find(db, vault, secret))) === undefined;
}
