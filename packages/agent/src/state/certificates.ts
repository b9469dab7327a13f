/** The certificates in the durable state. For each use: the current key and certificate, and any pending request. */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { type CsrUse, parseCsrUse, SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { parseCertificate } from '@rollcall/x509';

export type Certificates = ReadonlyMap<CsrUse, CertificateSlot>;

export interface CertificateSlot {
  /** In use until a new one replaces it. */
  readonly current?: HeldCertificate;
  /** Written to disk before the request is sent. */
  readonly asked?: PendingCertificate;
}

export interface HeldCertificate {
  /** PKCS #8 DER. */
  readonly privateKey: CertificateKey;
  /** DER, leaf first. */
  readonly chain: readonly Uint8Array[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** The host's incarnation at issuance. The hub rejects a certificate from any other incarnation. */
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

/** SubjectPublicKeyInfo in DER. */
export function publicKeyOf(privateKey: CertificateKey): Uint8Array {
  const key = createPrivateKey({ key: Buffer.from(privateKey.reveal()), format: 'der', type: 'pkcs8' });
  return Uint8Array.from(createPublicKey(key).export({ format: 'der', type: 'spki' }));
}

export function encodeCertificates(certificates: Certificates): JsonObject {
  return Object.fromEntries([...certificates].map(([use, slot]) => [use, encodeCertificateSlot(slot)]));
}

export function parseCertificates(value: JsonValue | undefined): Certificates {
  const slots = Object.entries(decode.anyObject(value, 'certificates'));
  return new Map(slots.map(([use, slot]) => [parseCsrUse(use), parseCertificateSlot(slot)]));
}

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

/** Throws on the first invalid field. Errors never include the field's value. */
export function parseCertificateSlot(value: JsonValue | undefined): CertificateSlot {
  return certificateSlot(value, 'certificate');
}

/** Pairs a certificate with its key. Reads the dates from the certificate, because stored copies could differ. */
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
