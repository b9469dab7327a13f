/**
 * Types, encoding and parsing of the certificates in the agent's stored state (see `durable-state.ts`). The host has
 * one slot for each use of a certificate, such as `client` for mutual TLS with the hub or `listener` for its HTTPS
 * port. A slot contains the current key and certificate, and any request for a new one that is still pending.
 */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { type CsrUse, parseCsrUse, SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { parseCertificate } from '@rollcall/x509';

export type Certificates = ReadonlyMap<CsrUse, CertificateSlot>;

export interface CertificateSlot {
  /** The certificate that is in use until a new one replaces it. */
  readonly current?: HeldCertificate;
  /** The pending request. It is written to disk before it is sent, so that a crash cannot lose its key. */
  readonly asked?: PendingCertificate;
}

/** An issued certificate with its private key. */
export interface HeldCertificate {
  /** PKCS #8 DER. */
  readonly privateKey: CertificateKey;
  /** DER, leaf first. */
  readonly chain: readonly Uint8Array[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /**
   * The host's incarnation (a counter whose increase invalidates its credentials) at issuance, or `null` if unknown.
   * The hub rejects a certificate from any other incarnation.
   */
  readonly incarnation: number | null;
}

/** A new key and its certificate request. */
export interface PendingCertificate {
  /** PKCS #8 DER. */
  readonly privateKey: CertificateKey;
  /** PKCS #10 DER. */
  readonly csr: Uint8Array;
}

export type CertificateKey = SecretBytes<'certificate-private'>;

/** Returns the public key as a SubjectPublicKeyInfo in DER. Throws if `privateKey` is not valid PKCS #8. */
export function publicKeyOf(privateKey: CertificateKey): Uint8Array {
  const key = createPrivateKey({ key: Buffer.from(privateKey.reveal()), format: 'der', type: 'pkcs8' });
  return Uint8Array.from(createPublicKey(key).export({ format: 'der', type: 'spki' }));
}

/** Serializes all slots by use. The result contains the private keys, unencrypted. */
export function encodeCertificates(certificates: Certificates): JsonObject {
  return Object.fromEntries([...certificates].map(([use, slot]) => [use, encodeCertificateSlot(slot)]));
}

/** Parses the result of `encodeCertificates`. Throws on an invalid use or slot. */
export function parseCertificates(value: JsonValue | undefined): Certificates {
  const slots = Object.entries(decode.anyObject(value, 'certificates'));
  return new Map(slots.map(([use, slot]) => [parseCsrUse(use), parseCertificateSlot(slot)]));
}

/**
 * Serializes one slot, including its private keys. Omits the validity dates, which parsing reads from the certificate.
 */
export function encodeCertificateSlot({ current, asked }: CertificateSlot): JsonObject {
  return {
    ...(current === undefined
      ? {}
      : {
          current: {
            privateKey: encodeBase64url(current.privateKey.reveal()),
            chain: current.chain.map(encodeBase64url),
            ...(current.incarnation === null ? {} : { incarnation: current.incarnation }),
          },
        }),
    ...(asked === undefined
      ? {}
      : { asked: { privateKey: encodeBase64url(asked.privateKey.reveal()), csr: encodeBase64url(asked.csr) } }),
  };
}

/** Parses the result of `encodeCertificateSlot`. Throws on the first invalid field, without including its value. */
export function parseCertificateSlot(value: JsonValue | undefined): CertificateSlot {
  return certificateSlot(value, 'certificate');
}

/**
 * Pairs a certificate chain with its private key. Reads the validity dates from the leaf, because stored copies of them
 * could differ. Throws `malformed_json` if the chain is empty or the key does not match the leaf, and the parser's
 * error if the leaf is invalid.
 */
export function toHeldCertificate(
  privateKey: CertificateKey,
  chain: readonly Uint8Array[],
  incarnation: number | null,
): HeldCertificate {
  const [leaf] = chain;
  if (leaf === undefined) throw decode.malformed('certificate.chain');
  const { notBeforeMs, notAfterMs, spkiDer } = parseCertificate(leaf);
  if (!equalBytes(spkiDer, publicKeyOf(privateKey))) throw decode.malformed('certificate.privateKey');
  return { privateKey, chain, notBeforeMs, notAfterMs, incarnation };
}

const PRIVATE_KEY_MAX_BYTES = 1_024;

export const certificateDer: decode.Decoder<Uint8Array> = decode.bytes({ maxBytes: limits.certificateMaxBytes });
export const certificateChain: decode.Decoder<readonly Uint8Array[]> = decode.list(
  certificateDer,
  limits.certificateChain,
);
export const requestDer: decode.Decoder<Uint8Array> = decode.bytes({ maxBytes: limits.certificateRequestMaxBytes });

const certificateKey = decode.map(decode.bytes({ maxBytes: PRIVATE_KEY_MAX_BYTES }), (bytes): CertificateKey => {
  const key = new SecretBytes('certificate-private', bytes);
  try {
    publicKeyOf(key);
  } catch {
    // Keep OpenSSL's message about the key out of the error.
    throw decode.malformed('certificate.privateKey');
  }
  return key;
});

const heldCertificate = decode.map(
  decode.object(
    { chain: certificateChain, privateKey: certificateKey, incarnation: decode.optional(decode.integer()) },
    'certificate.',
  ),
  ({ privateKey, chain, incarnation = null }) => toHeldCertificate(privateKey, chain, incarnation),
);
const pendingCertificate = decode.object({ privateKey: certificateKey, csr: requestDer }, 'certificate.');
const certificateSlot = decode.object(
  { current: decode.optional(heldCertificate), asked: decode.optional(pendingCertificate) },
  'certificate.',
);
