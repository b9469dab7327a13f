/** Proves that a host has its join secret. The proof covers the host id, host key, certificate request and instance. */
import { timingSafeEqual } from 'node:crypto';
import { concatBytes, joinNul, utf8 } from '../bytes.ts';
import { RollcallError } from '../errors.ts';
import { hkdfExpand } from './hkdf-sha256.ts';
import { parseHostId } from './names.ts';
import { revealAs, type SecretBytes } from './secret-bytes.ts';
import { hmacSha256, SHA256_BYTES, sha256 } from './sha256.ts';

export const JOIN_SECRET_BYTES = 32;
export const INSTANCE_BYTES = 16;
/** The sizes of an X-Wing and an X25519 key. */
export const HOST_PUBLIC_KEY_BYTES: readonly number[] = [1_216, 32];

/** What the certificate is for: calling the hub, the host's listener, its programs as callers, or a service identity. */
export type CsrUse = 'client' | 'listener' | 'caller' | `service/${string}`;

const CSR_USE = /^(?:client|listener|caller|service\/[a-z0-9-]{1,64})$/;

/** Throws `malformed_request`. */
export function parseCsrUse(text: unknown): CsrUse {
  if (typeof text !== 'string' || !CSR_USE.test(text)) throw new RollcallError('malformed_request', { at: '/use' });
  return text as CsrUse;
}

/** Everything that a join proof covers. A certificate request always has a use. */
export type JoiningClaim = {
  readonly host: string;
  /** The published host key, raw. */
  readonly hostPublicKey: Uint8Array;
  /** 16 random bytes, new at each start of the agent. */
  readonly instance: Uint8Array;
} & ({ readonly csr: Uint8Array; readonly csrUse: CsrUse } | { readonly csr?: undefined; readonly csrUse?: undefined });

/** K = HKDF-Expand(secret, "rollcall/enrol/v1", 32). The hub stores this key instead of the secret. */
export function joinKey(secret: Uint8Array | SecretBytes<'join-token'>): Uint8Array {
  const bytes = revealAs('join-token', secret);
  if (bytes.length !== JOIN_SECRET_BYTES) throw new TypeError('joinKey: secret must be 32 bytes');
  return hkdfExpand(bytes, SHA256_BYTES, utf8('rollcall/enrol/v1'));
}

/** HMAC-SHA256(K, "rollcall/enrol-proof/v1" 0 host 0 hostKey 0 SHA-256(csr or empty) [use] 0 instance). */
export function joinProof(key: Uint8Array, claim: JoiningClaim): Uint8Array {
  assertBytes('key', key, SHA256_BYTES);
  if (!HOST_PUBLIC_KEY_BYTES.includes(claim.hostPublicKey.length))
    throw new TypeError('joinProof: hostPublicKey must be 1216 or 32 bytes');
  assertBytes('instance', claim.instance, INSTANCE_BYTES);
  const request = claim.csr === undefined ? sha256(new Uint8Array()) : csrBinding(claim.csr, claim.csrUse);
  const host = parseHostId(claim.host);
  return hmacSha256(key, joinNul('rollcall/enrol-proof/v1', host, claim.hostPublicKey, request, claim.instance));
}

/** Returns the claim if the proof is valid; otherwise throws `unauthenticated`. */
export function verifyJoinProof(key: Uint8Array, claim: JoiningClaim, proof: Uint8Array): JoiningClaim {
  const expected = joinProof(key, claim);
  if (proof.length !== expected.length || !timingSafeEqual(proof, expected)) throw new RollcallError('unauthenticated');
  return claim;
}

/** SHA-256(csr) followed by the use. Join proofs and certificate challenges cover a request in this form. */
export function csrBinding(csr: Uint8Array, use: CsrUse): Uint8Array {
  if (csr.length === 0) throw new TypeError('csr is empty');
  if (!CSR_USE.test(use)) throw new TypeError('the use of a csr must be client, listener, caller or service/NAME');
  return concatBytes(sha256(csr), utf8(use));
}

function assertBytes(name: string, bytes: Uint8Array, length: number): void {
  if (bytes.length !== length) throw new TypeError(`joinProof: ${name} must be ${length} bytes`);
}
