/**
 * OpenSSL draws the randomness of ML-KEM itself, so no run could be repeated. The simulator encapsulates with a second
 * implementation instead, once for each key, and derives the randomness from the key. OpenSSL still decapsulates, and
 * the X25519 half of each message is still new.
 */
import crypto, { type KeyObject } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { ml_kem768 } from '@noble/post-quantum/ml-kem.js';

/** Bounds the memory of long sessions. */
const KEPT_KEYS = 1_000;

export function useRepeatableEncapsulation(): void {
  const known = new Map<string, { ciphertext: Uint8Array; sharedKey: Uint8Array }>();
  const encapsulate = (key: KeyObject) => {
    const bytes = key.export({ format: 'raw-public' });
    const digest = crypto.hash('sha256', bytes, 'hex');
    if (known.size > KEPT_KEYS) known.clear();
    if (!known.has(digest)) {
      const { cipherText, sharedSecret } = ml_kem768.encapsulate(bytes, Buffer.from(digest, 'hex'));
      known.set(digest, { ciphertext: cipherText, sharedKey: sharedSecret });
    }
    return known.get(digest);
  };
  Object.assign(crypto, { encapsulate });
  syncBuiltinESMExports();
}
