/**
 * Remembers which versions of a secret an evicted host or an attacker may know, so that no rollback returns to them. The
 * host's own row forgets an eviction when the host rejoins, and the audit log may be archived.
 */
import type { Exposure } from '@rollcall/core/internal/reopen';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Vault } from '../../database/vault.ts';
import type { Basics } from '../../hub.ts';

const exposures = keyedRecord<Exposure>('exposure');

/** Throws `store_unreadable`. */
export function findExposure(db: Db, vault: Vault, secret: string): Promise<Exposure | undefined> {
  return exposures.find(db, vault, secret);
}

/** Records that an attacker may know this version and all earlier ones. */
export function recordLeak({ vault }: Basics, tx: Tx, secret: string, upTo: number): Promise<void> {
  return exposures.write(tx, vault, secret, { cause: 'leak', upTo });
}

/** Records that the host may know every version that these secrets have had so far. Damaged rows do not make it fail. */
export async function recordEviction(hub: Basics, tx: Tx, host: string, secrets: readonly string[]): Promise<void> {
  // After a restore, only the trust record knows the newest versions.
  const recorded = Map.groupBy(hub.trust.record.versions.values(), ({ secret }) => secret);
  for (const secret of secrets) {
    const stored = await tx.selectFrom('secret_versions').select('version').where('secret', '=', secret).execute();
    // The assignments of a deleted secret can remain, and a later secret may get its name.
    if (stored.length === 0) continue;
    const upTo = Math.max(...[...stored, ...(recorded.get(secret) ?? [])].map(({ version }) => version));
    await exposures.write(tx, hub.vault, secret, { cause: 'eviction', host, upTo });
  }
}
