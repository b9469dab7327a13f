/**
 * The hub's side of the encrypted channel to an agent. The hub encrypts (*seals*) secrets to a host's *pinned key*,
 * which is the public key that the hub has recorded for that host. This file decides whether a host may receive
 * secrets, reads the key to encrypt to, and derives the keys that protect the host's replies.
 */
import { createHmac } from 'node:crypto';
import { HostPublicKey } from '@rollcall/core/seal';
import type { Hub } from '../../hub.ts';
import type { HostTrust } from '../registry/host-entry.ts';

/** Returns whether the host is active, and has a pinned key that does not belong to an earlier incarnation. */
export function mayReceiveSecrets({ status, pinState, proofs, incarnation }: HostTrust): boolean {
  // An attacker may have put the key of an earlier incarnation back into the database. Keys that version 0.1.0 pinned
  // have no granted version and no incarnation, so the check skips them.
  const isFormerKey = proofs.grantedVersion > 0 && proofs.incarnation < incarnation;
  return status === 'active' && pinState === 'pinned' && !isFormerKey;
}

/**
 * Returns the key to encrypt the host's secrets to, or `undefined` if the host may not receive secrets or its key has
 * changed. Rejects if the database does not answer. Never get such a key in any other way, and use the result before
 * the next `await`, because the host can be locked out at any time.
 */
export async function readRecipient(
  { registry }: Pick<Hub, 'registry'>,
  entry: HostTrust,
): Promise<HostPublicKey | undefined> {
  const key = await registry.readPinnedKey(entry);
  // The key was replaced, or its row is corrupt. Reload the host, so that the cache shows which.
  if (key === undefined) await registry.reload(entry.id);
  const recipient = key && new HostPublicKey(key);
  // The host may have been suspended, removed or given another key during the read.
  const isCurrent = recipient?.fingerprint === entry.pinFingerprint && registry.get(entry.id) === entry;
  return isCurrent && mayReceiveSecrets(entry) ? recipient : undefined;
}

/**
 * Returns the key that protects this host's replies for `purpose`. The key is derived and not stored, so that every
 * replica can compute it. Deriving it requires both the key-encryption key and the hub key from the database.
 */
export function deriveReplyKey(
  { vault, hubKey }: Pick<Hub, 'vault' | 'hubKey'>,
  { id: host, pinFingerprint: fingerprint }: HostTrust,
  purpose: 'issuer_orders' | 'lost_tokens' | 'adoptions',
  about: Readonly<Record<string, string>> = {},
): Uint8Array {
  const ofKek = vault.mac(purpose, { ...about, host, fingerprint });
  return createHmac('sha256', ofKek).update(hubKey.private.reveal()).digest();
}
