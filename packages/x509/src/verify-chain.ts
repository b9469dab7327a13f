/**
 * Verifies a certificate chain's signatures and issuer constraints, up to a root in the trust bundle (the set of roots
 * that the fleet currently trusts). The trust domain is the name that identifies the fleet in SPIFFE IDs. Callers must
 * check the dates with `isWithinDates`, and the leaf's identity, themselves.
 */
import { X509Certificate } from 'node:crypto';
import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { acceptedSignatures } from './algorithms.ts';
import { type ParsedCertificate, parseCertificate } from './parse-certificate.ts';
import { trustDomainId } from './spiffe-id.ts';

export interface ChainRequest {
  /**
   * The certificates in DER, leaf first, as the peer presented them. Being in this list does not make a root trusted.
   */
  readonly chain: readonly Uint8Array[];
  /** The trust domain's roots in DER. The system trust store is never used. */
  readonly bundle: readonly Uint8Array[];
  readonly trustDomain: string;
}

/** The path that was verified: leaf first, a root of the bundle last. */
export type VerifiedPath = readonly [leaf: ParsedCertificate, ...issuers: ParsedCertificate[]];

/** Why a chain was rejected. */
export type ChainReason =
  | 'no_certificate'
  | 'chain_too_long'
  | 'malformed'
  | 'unsupported_constraints'
  | 'bundle_empty'
  | 'bundle_malformed'
  | 'unknown_issuer'
  | 'issuer_not_authority'
  | 'issuer_path_length'
  | 'issuer_trust_domain'
  | 'key_type'
  | 'signature_algorithm';

/**
 * Returns the verified path from the leaf to a root of the bundle. Otherwise throws the error that `refuse` creates for
 * the reason. Only P-256 and P-384 keys are accepted. Certificates in `chain` beyond the path are ignored.
 */
export function verifyChain(
  request: ChainRequest,
  refuse: (reason: ChainReason, cause?: unknown) => Error,
): VerifiedPath {
  const { chain, bundle, trustDomain } = request;
  if (chain.length > limits.certificateChain) throw refuse('chain_too_long');
  const [first, ...rest] = chain;
  if (first === undefined) throw refuse('no_certificate');
  if (bundle.length === 0) throw refuse('bundle_empty');
  if (bundle.length > limits.trustBundleRoots) throw refuse('bundle_malformed');
  const roots = bundle.map((der) => readLink(der, 'bundle_malformed', refuse));
  const leaf = readLink(first, 'malformed', refuse);

  const issuers: Link[] = [];
  for (let subject = leaf; ; ) {
    if (!acceptedSignatures.has(subject.parsed.signatureAlgorithm)) throw refuse('signature_algorithm');
    const root = roots.find((candidate) => isIssuedBy(subject, candidate));
    const der = rest[issuers.length];
    if (root === undefined && der === undefined) throw refuse('unknown_issuer');
    const issuer = root ?? readLink(der as Uint8Array, 'malformed', refuse);
    if (!isIssuedBy(subject, issuer)) throw refuse('unknown_issuer');
    assertAuthority(issuer.parsed, issuers.length, trustDomain, refuse);
    if (!hasSupportedKey(subject) || !hasSupportedKey(issuer)) throw refuse('key_type');
    issuers.push(issuer);
    if (root !== undefined) return [leaf.parsed, ...issuers.map(({ parsed }) => parsed)];
    subject = issuer;
  }
}

/** Returns whether every certificate in the path is valid at `nowMs`. Returns false if `nowMs` is not a valid time. */
export function isWithinDates(path: VerifiedPath, nowMs: number): boolean {
  if (!Number.isSafeInteger(nowMs) || nowMs <= 0) return false;
  return path.every(({ notBeforeMs, notAfterMs }) => notBeforeMs <= nowMs && nowMs <= notAfterMs);
}

interface Link {
  readonly parsed: ParsedCertificate;
  readonly native: X509Certificate;
}

/**
 * Parses a certificate with both parsers, which must both accept it: ours checks the rules, and OpenSSL the signature.
 */
function readLink(der: Uint8Array, reason: ChainReason, refuse: (reason: ChainReason, cause: unknown) => Error): Link {
  try {
    return { parsed: parseCertificate(der), native: new X509Certificate(der) };
  } catch (cause) {
    if (!isRollcallError(cause))
      throw refuse(reason, new RollcallError('malformed_certificate', { reason: 'not_der' }));
    throw refuse(cause.details['reason'] === 'unsupported_constraints' ? 'unsupported_constraints' : reason, cause);
  }
}

/**
 * Matches the start of a SubjectPublicKeyInfo, in hex, with the named curve P-256 or P-384. This check is needed
 * because OpenSSL also accepts explicit curve parameters.
 */
const SUPPORTED_KEY = /^(3059301306072a8648ce3d020106082a8648ce3d030107|3076301006072a8648ce3d020106052b81040022)/;

function hasSupportedKey({ parsed }: Link): boolean {
  return SUPPORTED_KEY.test(encodeHex(parsed.spkiDer));
}

const EMPTY_NAME = Uint8Array.of(0x30, 0);

/** Returns whether the issuer's name (byte for byte), key id (if both have one) and signature match the subject. */
function isIssuedBy(subject: Link, issuer: Link): boolean {
  const keyId = subject.parsed.authorityKeyId;
  if (!equalBytes(subject.parsed.issuerDer, issuer.parsed.subjectDer)) return false;
  if (keyId !== undefined && issuer.parsed.subjectKeyId !== undefined && !equalBytes(keyId, issuer.parsed.subjectKeyId))
    return false;
  return isSignedBy(subject.native, issuer.native);
}

/**
 * Returns whether the signature is valid. `verify` throws for a key that OpenSSL cannot use, which counts as invalid.
 */
function isSignedBy(subject: X509Certificate, issuer: X509Certificate): boolean {
  try {
    return subject.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

/**
 * Throws the error that `refuse` creates unless `issuer` is a CA that may have `issuersBelow` intermediates below it
 * (RFC 5280 §6.1.4 (k) to (n)). If the CA has a SPIFFE ID, that must be the trust domain's ID (X509-SVID §4.1).
 */
export function assertAuthority(
  issuer: ParsedCertificate,
  issuersBelow: number,
  trustDomain: string,
  refuse: (reason: ChainReason) => Error,
): void {
  if (!issuer.isCa || !issuer.critical.has('basicConstraints') || !issuer.keyUsage.has('keyCertSign'))
    throw refuse('issuer_not_authority');
  if (issuer.subjectKeyId === undefined || equalBytes(issuer.subjectDer, EMPTY_NAME))
    throw refuse('issuer_not_authority');
  // Other verifiers apply an issuer's extended key usages to its leaves. Rollcall does not, so it rejects such an
  // issuer.
  if (issuer.extendedKeyUsage.length > 0) throw refuse('issuer_not_authority');
  if (issuer.pathLength !== undefined && issuersBelow > issuer.pathLength) throw refuse('issuer_path_length');
  const isOfDomain = issuer.uris.every((uri) => uri === trustDomainId(trustDomain)) && issuer.uris.length <= 1;
  if (!isOfDomain) throw refuse('issuer_trust_domain');
}
