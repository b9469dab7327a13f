/**
 * Verifier URLs and assignments that operators have removed, and not added again. The trust record copies this list, so
 * that `hub accept-restore` can repeat the removals that a restore has lost.
 */

import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { recordChange } from '../../database/changes.ts';
import { hubRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

/** The kind, the secret, identity or pool, and the holder. None of them contains a space. */
export type Grant = `${'verifier' | 'token' | 'identity' | 'name' | 'pool' | 'adoption' | 'limit'} ${string} ${string}`;

const removedGrants = hubRecord<readonly string[]>('removed_grants');

/** Uses a keyed digest, because the URL may contain a secret. */
export function verifierGrant(vault: Vault, secret: string, { url }: { readonly url: string }): Grant {
  return `verifier ${secret} ${encodeHex(vault.digest(utf8(url)))}`;
}

/** Oldest first; `undefined` if the row is damaged. */
export async function listRemovedGrants(db: Db, vault: Vault): Promise<readonly string[] | undefined> {
  const found = await awaitOrUnreadable(removedGrants.find(db, vault));
  return found === 'unreadable' ? undefined : (found ?? []);
}

/** Adds `removed` to the list, and drops the entries for which `isGranted` is true. Replaces a damaged list. */
export async function recordGrants(
  tx: Tx,
  vault: Vault,
  removed: readonly string[],
  isGranted: (grant: string) => boolean = () => false,
): Promise<void> {
  const before = (await listRemovedGrants(tx, vault)) ?? [];
  const after = [...new Set([...before, ...removed])].filter((grant) => !isGranted(grant));
  if (after.join() === before.join()) return;
  await removedGrants.write(tx, vault, after.slice(-limits.recordedRemovals));
  await recordChange(tx);
}
