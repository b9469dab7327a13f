/** A hub that 0.3.0 or an earlier release has created keeps the defaults that its operators' scripts and backups rely on. */
import { hubRecord } from '../database/records.ts';
import type { Db } from '../database/schema.ts';
import { awaitOrUnreadable } from '../database/trust-row.ts';
import type { Vault } from '../database/vault.ts';

/** Present in the hubs that a later release has created. */
export const newHubRecord = hubRecord<true>('strict_dependents');

export interface HubDefaults {
  /** Otherwise a rotation goes on without the stores and services of a lost host. */
  readonly stopsForOrphans: boolean;
  /** Otherwise the `address` of a caller in a pod is its IP address, by which scripts may look the pod up. */
  readonly namesPods: boolean;
  /** Otherwise hosts keep their former keys for a year, which covers backups of that age. */
  readonly erasesKeys: boolean;
}

/** With a damaged row, rotations stop and ask, and no key is erased. */
export async function readHubDefaults(db: Db, vault: Vault): Promise<HubDefaults> {
  const found = await awaitOrUnreadable(newHubRecord.find(db, vault));
  return { stopsForOrphans: found !== undefined, namesPods: found !== undefined, erasesKeys: found === true };
}
