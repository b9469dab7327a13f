/**
 * Issues leaf certificates, such as those of the hub (the Rollcall server), of hosts, and of their agents' HTTPS
 * listeners. Each contains one SPIFFE ID. The set of extensions is fixed, so callers cannot add any.
 */
import type { KeyObject } from 'node:crypto';
import { isIP } from 'node:net';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { Random } from '@rollcall/core/ports';
import type { VerifiedRequest } from './certificate-request.ts';
import { exportSpki, type Issuer } from './create-authority.ts';
import { type LeafUsage, usageOids, usagesOf } from './extensions.ts';
import { encodeCertificatePem } from './pem.ts';
import {
  authorityKeyIdentifier,
  basicConstraints,
  encodeCertificate,
  encodeCommonName,
  extendedKeyUsage,
  keyUsage,
  randomSerial,
  subjectAltName,
  subjectKeyIdentifier,
  type Unsigned,
} from './sign-certificate.ts';
import type { AsyncSigner } from './signer.ts';
import { parseSpiffeId } from './spiffe-id.ts';
import { fitValidity } from './validity.ts';

export interface CertificateRequest {
  readonly authority: Issuer;
  /** A P-256 or P-384 key, its SubjectPublicKeyInfo in DER, or a request whose key is already checked. */
  readonly subjectPublicKey: KeyObject | Uint8Array | VerifiedRequest;
  /** Informational only, because `uri` carries the identity. Truncated to 64 characters. */
  readonly commonName: string;
  /** A SPIFFE id with a path, in the authority's trust domain. */
  readonly uri: string;
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
  readonly usage: LeafUsage;
  readonly nowMs: number;
  readonly lifetimeMs: number;
  /** The shortest acceptable lifetime if the issuer expires within `lifetimeMs`. */
  readonly minLifetimeMs?: number;
  /** How far to backdate the certificate, for a host whose clock is behind. The default is also the minimum. */
  readonly backdateMs?: number;
  /** Called once, for the bytes of the serial. */
  readonly random: Random;
}

export interface IssuedCertificate {
  readonly certificateDer: Uint8Array;
  readonly certificatePem: string;
  /** Lowercase hex. */
  readonly serial: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** Whether the issuer's expiry shortened the lifetime. Callers should log a warning. */
  readonly clamped: boolean;
}

/**
 * Signs and returns a leaf certificate, which never outlives its issuer. Throws:
 * - `malformed_spiffe_id` if `uri` is invalid, has no path, or is in another trust domain.
 * - `malformed_certificate` for an invalid DNS name or IP address.
 * - `unusable_subject_key` unless the key is P-256 or P-384.
 * - `unusable_authority` if the issuer lacks a key id, is not valid now, or expires before the minimum lifetime.
 */
export function issueCertificate(request: CertificateRequest): IssuedCertificate {
  const { signed, withSignature } = prepareLeaf(request);
  return withSignature(request.authority.signer.sign(signed));
}

interface AsyncRequest extends Omit<CertificateRequest, 'authority'> {
  readonly authority: Omit<Issuer, 'signer'> & { readonly signer: AsyncSigner };
}

/** Like `issueCertificate`, but for a signer that may be remote. An invalid request never reaches the signer. */
export async function issueCertificateAsync(request: AsyncRequest): Promise<IssuedCertificate> {
  const { signed, withSignature } = prepareLeaf(request);
  return withSignature(await request.authority.signer.sign(signed));
}

/** Validates the request, and returns the bytes to sign and the function that completes the certificate. */
function prepareLeaf(request: AsyncRequest): Unsigned<IssuedCertificate> {
  const { authority } = request;
  const issuer = authority.certificate;
  assertIdentity(request.uri, authority.trustDomain);
  const { notBeforeMs, notAfterMs, clamped } = fitValidity(issuer, request);
  const { subjectPublicKey: key } = request;
  const spkiDer = 'spkiDer' in key ? key.spkiDer : exportSpki(key);
  const serial = randomSerial(request.random);
  if (issuer.subjectKeyId === undefined) throw new RollcallError('unusable_authority', { reason: 'no_key_id' });
  const { signed, withSignature } = encodeCertificate(
    {
      serial,
      issuerDer: issuer.subjectDer,
      subjectDer: encodeCommonName(request.commonName),
      notBeforeMs,
      notAfterMs,
      spkiDer,
      extensions: [
        basicConstraints({ isCa: false }),
        keyUsage('digitalSignature'),
        extendedKeyUsage(...usagesOf(request.usage).map((usage) => usageOids[usage])),
        authorityKeyIdentifier(issuer.subjectKeyId),
        subjectKeyIdentifier(spkiDer),
        subjectAltName({
          uris: [request.uri],
          dnsNames: (request.dnsNames ?? []).map(checkedDnsName),
          ipAddresses: (request.ipAddresses ?? []).map(canonicalAddress),
        }),
      ],
    },
    authority.signer.algorithm,
  );
  const describe = (certificateDer: Uint8Array): IssuedCertificate => ({
    certificateDer,
    get certificatePem() {
      return encodeCertificatePem(certificateDer);
    },
    // Report the serial as a peer sees it: DER drops leading zeros (X.690 §8.3.2).
    serial: encodeHex(serial).replace(/^(?:00)+/, ''),
    notBeforeMs,
    notAfterMs,
    clamped,
  });
  return { signed, withSignature: (signature) => describe(withSignature(signature)) };
}

/** Throws `malformed_spiffe_id` unless `uri` is a SPIFFE ID in the trust domain, and has a path. */
function assertIdentity(uri: string, trustDomain: string): void {
  const id = parseSpiffeId(uri);
  if (id.trustDomain !== trustDomain || id.path === '') throw new RollcallError('malformed_spiffe_id');
}

const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const DNS_NAME_CHARACTERS = 253;

/**
 * Returns whether `name` is a plain host name (RFC 1123) in lowercase, and not an IP address. Wildcards are rejected,
 * because a certificate identifies one server.
 */
export function isDnsName(name: string): boolean {
  const hasLabels = name.split('.').every((label) => DNS_LABEL.test(label));
  return hasLabels && name.length <= DNS_NAME_CHARACTERS && isIP(name) === 0;
}

function checkedDnsName(name: string): string {
  const lower = name.toLowerCase();
  if (!isDnsName(lower)) throw new RollcallError('malformed_certificate', { reason: 'dns_name' });
  return lower;
}

/**
 * Returns the address in the canonical form that the encoder requires: IPv6 without a dotted quad or uppercase (RFC
 * 5952). Throws `malformed_certificate` for an invalid address, or one with a zone.
 */
function canonicalAddress(address: string): string {
  const version = address.includes('%') ? 0 : isIP(address);
  if (version === 0) throw new RollcallError('malformed_certificate', { reason: 'ip_address' });
  return version === 4 ? address : new URL(`http://[${address}]/`).hostname.slice(1, -1);
}
