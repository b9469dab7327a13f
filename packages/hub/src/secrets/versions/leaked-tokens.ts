/** Stores the fingerprints by which hosts search for leaked versions after their values are destroyed. */
import { joinNul } from '@rollcall/core/bytes';
import { createFingerprint, type Fingerprint } from '@rollcall/core/internal/fingerprints';
import { secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { VersionRecord } from './secrets.ts';
import { textOf } from './value-text.ts';

export interface LeakedToken {
  readonly version: number;
  /** Absent if the value was too short for one. */
  readonly fingerprint?: Fingerprint | undefined;
}

const leakedTokens = keyedRecord<readonly LeakedToken[]>('leaked_tokens');

/** Returns the key of all fingerprints. The database does not contain it, and it survives a new key-encryption key. */
export function fingerprintKeyOf(vault: Vault): Uint8Array {
  return vault.digest(joinNul('rollcall/leaked-token/v1'));
}

/** Stores the fingerprint of a leaked version, and drops the oldest ones beyond the limit. Call it before the value is destroyed. */
export async function rememberLeaked(tx: Tx, vault: Vault, record: VersionRecord): Promise<void> {
  const { secret, version } = record;
  const text = textOf(record);
  if (text === undefined) return;
  // A damaged row must not keep a leaked version alive. The scan reports the versions of that row as unsearchable.
  const stored = (await awaitOrUnreadable(leakedTokens.find(tx, vault, secret))) ?? [];
  const others = stored === 'unreadable' ? [] : stored.filter((one) => one.version !== version);
  const all = [...others, { version, fingerprint: createFingerprint(secretOf(text), fingerprintKeyOf(vault)) }];
  const newest = all.sort((a, b) => b.version - a.version).slice(0, limits.fingerprintsPerSecret);
  await leakedTokens.write(tx, vault, secret, newest);
}

/** Returns the leaked versions by secret, newest first, for the cache. It leaves out damaged rows. */
export async function loadLeakedTokens(db: Db, vault: Vault): Promise<ReadonlyMap<string, readonly LeakedToken[]>> {
  const rows = await leakedTokens.list(db, vault);
  return new Map(rows.flatMap(([secret, tokens]) => (tokens === 'unreadable' ? [] : [[secret, tokens] as const])));
}
