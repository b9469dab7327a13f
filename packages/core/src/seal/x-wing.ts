/** X-Wing (draft-connolly-cfrg-xwing-kem): ML-KEM-768 and X25519. It is secure as long as one of the two is. */
import { createHash, createPrivateKey, createPublicKey, decapsulate, encapsulate, type KeyObject } from 'node:crypto';
import { concatBytes, utf8 } from '../bytes.ts';
import { RollcallError } from '../errors.ts';
import {
  agreeX25519,
  assertX25519Public,
  importX25519Private,
  importX25519Public,
  X25519_KEY_BYTES,
  x25519PublicKey,
} from '../keys/x25519.ts';
import type { Kem } from './kem.ts';

const ML_KEM_SEED_BYTES = 64;
const ML_KEM_PUBLIC_BYTES = 1_184;
const ML_KEM_CIPHERTEXT_BYTES = 1_088;
const LABEL = utf8('\\.//^\\');

/** In a public key and in `enc`, the X25519 half follows the ML-KEM half. */
export const xWing: Kem = {
  id: 0x647a,
  publicBytes: ML_KEM_PUBLIC_BYTES + X25519_KEY_BYTES,
  encBytes: ML_KEM_CIPHERTEXT_BYTES + X25519_KEY_BYTES,

  derivePrivate: (ikm) => ikm,

  importPublic(bytes) {
    const publicX = bytes.slice(ML_KEM_PUBLIC_BYTES);
    assertX25519Public(publicX);
    const mlKem = importMlKemPublic(bytes);
    return (random) => {
      // OpenSSL draws the randomness of this half itself.
      const { ciphertext, sharedKey } = encapsulate(mlKem);
      const ephemeral = importX25519Private(random(X25519_KEY_BYTES));
      const encX = x25519PublicKey(ephemeral);
      const sharedX = agreeX25519(ephemeral, importX25519Public(publicX));
      return { enc: concatBytes(ciphertext, encX), sharedSecret: combine(sharedKey, sharedX, encX, publicX) };
    };
  },

  importPrivate(seed) {
    const outputLength = ML_KEM_SEED_BYTES + X25519_KEY_BYTES;
    const expanded = createHash('shake256', { outputLength }).update(seed).digest();
    const key = expanded.subarray(0, ML_KEM_SEED_BYTES);
    const mlKem = createPrivateKey({ key, format: 'raw-seed', asymmetricKeyType: 'ml-kem-768' });
    const privateX = importX25519Private(expanded.subarray(ML_KEM_SEED_BYTES));
    const publicX = x25519PublicKey(privateX);
    return {
      publicKey: concatBytes(createPublicKey(mlKem).export({ format: 'raw-public' }), publicX),
      decapsulate(enc) {
        const encX = enc.subarray(ML_KEM_CIPHERTEXT_BYTES);
        assertX25519Public(encX);
        const sharedKey = decapsulate(mlKem, enc.subarray(0, ML_KEM_CIPHERTEXT_BYTES));
        return combine(sharedKey, agreeX25519(privateX, importX25519Public(encX)), encX, publicX);
      },
    };
  },
};

/** The ML-KEM half of an `enc` for this X-Wing key. Its secret is discarded. */
export function mlKemCiphertext(publicKey: Uint8Array): Uint8Array {
  return encapsulate(importMlKemPublic(publicKey)).ciphertext;
}

/** OpenSSL makes the modulus check of FIPS 203 §7.2. */
function importMlKemPublic(publicKey: Uint8Array): KeyObject {
  const key = publicKey.subarray(0, ML_KEM_PUBLIC_BYTES);
  try {
    return createPublicKey({ key, format: 'raw-public', asymmetricKeyType: 'ml-kem-768' });
  } catch (cause) {
    throw new RollcallError('malformed_key', {}, { cause });
  }
}

function combine(sharedMlKem: Uint8Array, sharedX: Uint8Array, encX: Uint8Array, publicX: Uint8Array): Uint8Array {
  return createHash('sha3-256')
    .update(concatBytes(sharedMlKem, sharedX, encX, publicX, LABEL))
    .digest();
}
