/**
 * Defines the interface through which certificates are signed with a certificate authority's private key. An
 * implementation never has to export the key, so the key can stay in a KMS.
 */
import { type KeyObject, sign } from 'node:crypto';
import { signatureByCurve } from './algorithms.ts';

/**
 * A signer that may call another service, such as a KMS. The hub issues all its certificates through this interface.
 */
export interface AsyncSigner {
  /** The OID of the signature algorithm. */
  readonly algorithm: string;
  /** Returns an ECDSA signature in DER. */
  sign(data: Uint8Array): Uint8Array | Promise<Uint8Array>;
}

/** A signer that returns the signature synchronously. */
export interface Signer extends AsyncSigner {
  sign(data: Uint8Array): Uint8Array;
}

/** Returns a signer for a key in memory. Throws a `TypeError` unless it is a private P-256 or P-384 key. */
export function createSigner(key: KeyObject): Signer {
  const algorithm = signatureByCurve[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (key.type !== 'private' || algorithm === undefined)
    throw new TypeError('createSigner: not a P-256 or P-384 private key');
  return { algorithm: algorithm.oid, sign: (data) => sign(algorithm.hash, data, key) };
}
