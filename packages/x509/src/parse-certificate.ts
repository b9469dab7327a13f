/**
 * Parses X.509 certificates strictly: a certificate must re-encode to the same bytes. Rollcall does not rely on OpenSSL
 * for this, because OpenSSL accepts much that the SPIFFE X509-SVID standard forbids, hides a second subject alternative
 * name extension, and ignores trailing data. `verify-chain.ts` checks signatures.
 */
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  type Extension,
  type GeneralName,
  KeyUsage,
  SubjectAlternativeName,
  SubjectKeyIdentifier,
  Version,
} from '@peculiar/asn1-x509';
import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { parseExactly, serialize } from './der.ts';
import { type ExtensionName, extensionOids, type KeyUsageName, keyUsageBits, usageOids } from './extensions.ts';

export interface ParsedCertificate {
  /** The exact bytes that were parsed. */
  readonly der: Uint8Array;
  /** Lowercase hex of the serial's bytes. */
  readonly serial: string;
  readonly issuerDer: Uint8Array;
  readonly subjectDer: Uint8Array;
  readonly notBeforeMs: number;
  /** The last instant at which the certificate is valid. */
  readonly notAfterMs: number;
  readonly uris: readonly string[];
  readonly dnsNames: readonly string[];
  readonly ips: readonly string[];
  readonly isCa: boolean;
  readonly pathLength: number | undefined;
  readonly keyUsage: ReadonlySet<KeyUsageName>;
  /** `serverAuth`, `clientAuth`, or the OID of any other purpose. */
  readonly extendedKeyUsage: readonly string[];
  /** The names of the extensions that are marked as critical. */
  readonly critical: ReadonlySet<ExtensionName>;
  readonly subjectKeyId: Uint8Array | undefined;
  readonly authorityKeyId: Uint8Array | undefined;
  readonly spkiDer: Uint8Array;
  /** SHA-256 of the SubjectPublicKeyInfo, 32 raw bytes. */
  readonly spkiSha256: Uint8Array;
  /** The OID of the signature algorithm. */
  readonly signatureAlgorithm: string;
}

/**
 * Returns the fields of a DER certificate, as a copy that the caller may keep. Throws `malformed_certificate` with
 * `details.reason` if the certificate is too large, is malformed, or uses an unsupported feature. Checks neither the
 * signature nor the expiry.
 */
export function parseCertificate(der: Uint8Array): ParsedCertificate {
  if (der.length > limits.certificateMaxBytes) throw malformed('too_large');
  try {
    return structuredClone(readCached(der));
  } catch (error) {
    // Drop the cause, because the ASN.1 parser's messages quote the input.
    throw error instanceof RollcallError ? error : malformed('not_der');
  }
}

/**
 * Returns the SHA-256 of a certificate's SubjectPublicKeyInfo, which is the value that a join token (with which a host
 * registers) pins. Throws like `parseCertificate`.
 */
export function spkiSha256(der: Uint8Array): Uint8Array {
  return parseCertificate(der).spkiSha256;
}

/** A cache of parsed certificates by digest. Parsing takes milliseconds, and the same few CA certificates recur. */
const recent = new Map<string, ParsedCertificate>();
const RECENT_CERTIFICATES = 16;

function readCached(der: Uint8Array): ParsedCertificate {
  const key = createHash('sha256').update(der).digest('base64');
  const parsed = recent.get(key) ?? read(Uint8Array.from(der));
  if (recent.size >= RECENT_CERTIFICATES) recent.clear();
  recent.set(key, parsed);
  return parsed;
}

function read(der: Uint8Array): ParsedCertificate {
  const certificate = parseExactly(der, Certificate, malformed);
  const tbs = certificate.tbsCertificate;
  if (tbs.version !== Version.v3) throw malformed('version');
  if (!equalBytes(serialize(tbs.signature), serialize(certificate.signatureAlgorithm)))
    throw malformed('signature_algorithm');
  const spkiDer = serialize(tbs.subjectPublicKeyInfo);
  const extensions = readExtensions(tbs.extensions ?? []);
  if (extensions.get('authorityKeyIdentifier')?.critical || extensions.get('subjectKeyIdentifier')?.critical)
    throw malformed('critical_key_id');
  return {
    der,
    serial: readSerial(tbs.serialNumber),
    issuerDer: serialize(tbs.issuer),
    subjectDer: serialize(tbs.subject),
    ...readValidity(tbs.validity.notBefore.getTime().getTime(), tbs.validity.notAfter.getTime().getTime()),
    ...readNames(extensions.get('subjectAltName')),
    ...readBasicConstraints(extensions.get('basicConstraints')),
    keyUsage: readKeyUsage(extensions.get('keyUsage')),
    extendedKeyUsage: readExtendedKeyUsage(extensions.get('extendedKeyUsage')),
    critical: new Set([...extensions].filter(([, { critical }]) => critical).map(([name]) => name)),
    subjectKeyId: readSubjectKeyId(extensions.get('subjectKeyIdentifier')),
    authorityKeyId: readAuthorityKeyId(extensions.get('authorityKeyIdentifier')),
    spkiDer,
    spkiSha256: Uint8Array.from(createHash('sha256').update(spkiDer).digest()),
    signatureAlgorithm: certificate.signatureAlgorithm.algorithm,
  };
}

const namesByOid = new Map(Object.entries(extensionOids).map(([name, oid]) => [oid, name as ExtensionName]));

/**
 * Returns the known extensions by name. Rejects a duplicate extension or an unknown critical one (RFC 5280 §4.2), and
 * any extension in `CONSTRAINING`.
 */
function readExtensions(extensions: readonly Extension[]): ReadonlyMap<ExtensionName, Extension> {
  const seen = new Set<string>();
  const known = new Map<ExtensionName, Extension>();
  for (const extension of extensions) {
    if (seen.has(extension.extnID)) throw malformed('duplicate_extension');
    seen.add(extension.extnID);
    const name = namesByOid.get(extension.extnID);
    if (name !== undefined) known.set(name, extension);
    else if (CONSTRAINING.has(extension.extnID)) throw malformed('unsupported_constraints');
    else if (extension.critical) throw malformed('unknown_critical_extension');
  }
  return known;
}

/**
 * The OIDs of name and policy constraints, which restrict a CA. Rollcall does not enforce them, so it rejects them even
 * if they are not critical.
 */
const CONSTRAINING: ReadonlySet<string> = new Set(['2.5.29.30', '2.5.29.36', '2.5.29.54']);

function readSerial(serial: ArrayBuffer): string {
  const bytes = new Uint8Array(serial);
  const isPositive = (bytes[0] ?? 0x80) < 0x80 && bytes.some((byte) => byte !== 0);
  if (!isPositive || bytes.length > 20) throw malformed('serial');
  return encodeHex(bytes[0] === 0 ? bytes.subarray(1) : bytes);
}

function readValidity(notBeforeMs: number, notAfterMs: number): Pick<ParsedCertificate, 'notBeforeMs' | 'notAfterMs'> {
  if (!(notBeforeMs <= notAfterMs)) throw malformed('validity');
  return { notBeforeMs, notAfterMs };
}

function readNames(extension: Extension | undefined): Pick<ParsedCertificate, 'uris' | 'dnsNames' | 'ips'> {
  if (extension === undefined) return { uris: [], dnsNames: [], ips: [] };
  const names = [...parseValue(extension, SubjectAlternativeName)];
  if (names.length === 0 || names.length > limits.certificateNames) throw malformed('subject_alt_name');
  const uris = names.flatMap(({ uniformResourceIdentifier: uri }) =>
    uri === undefined ? [] : [checkedVisibleAscii(uri)],
  );
  const dnsNames = names.flatMap(({ dNSName }) => (dNSName === undefined ? [] : [checkedVisibleAscii(dNSName)]));
  const ips = names.flatMap(({ iPAddress }) => (iPAddress === undefined ? [] : [checkedAddress(iPAddress)]));
  // Any other name type would be an unverified identity.
  if (uris.length + dnsNames.length + ips.length !== names.length) throw malformed('subject_alt_name');
  return { uris, dnsNames, ips };
}

function checkedVisibleAscii(text: NonNullable<GeneralName['dNSName']>): string {
  if (!/^[\x21-\x7e]+$/.test(text)) throw malformed('subject_alt_name');
  return text;
}

function checkedAddress(text: string): string {
  if (isIP(text) === 0) throw malformed('subject_alt_name');
  return text;
}

function readBasicConstraints(extension: Extension | undefined): Pick<ParsedCertificate, 'isCa' | 'pathLength'> {
  if (extension === undefined) return { isCa: false, pathLength: undefined };
  const { cA, pathLenConstraint } = parseValue(extension, BasicConstraints);
  const isSound =
    pathLenConstraint === undefined || (cA && Number.isSafeInteger(pathLenConstraint) && pathLenConstraint >= 0);
  if (!isSound) throw malformed('basic_constraints');
  return { isCa: cA, pathLength: pathLenConstraint };
}

/**
 * Returns the key usages. In DER, a named bit list ends with a set bit (X.690 §11.2.2), so it has only one encoding,
 * and is never empty. Any other encoding is rejected.
 */
function readKeyUsage(extension: Extension | undefined): ReadonlySet<KeyUsageName> {
  if (extension === undefined) return new Set();
  const { value, unusedBits } = parseValue(extension, KeyUsage);
  const bits = new Uint8Array(value);
  if ((((bits.at(-1) ?? 0) >> unusedBits) & 1) === 0 || bits.length > 2) throw malformed('key_usage');
  return new Set(keyUsageBits.filter((_, bit) => ((bits[bit >> 3] ?? 0) & (0x80 >> (bit & 7))) !== 0));
}

function readExtendedKeyUsage(extension: Extension | undefined): readonly string[] {
  if (extension === undefined) return [];
  const oids = [...parseValue(extension, ExtendedKeyUsage)];
  if (oids.length === 0) throw malformed('extended_key_usage');
  return oids.map((oid) => Object.entries(usageOids).find(([, known]) => known === oid)?.[0] ?? oid);
}

function readSubjectKeyId(extension: Extension | undefined): Uint8Array | undefined {
  return extension && new Uint8Array(parseValue(extension, SubjectKeyIdentifier).buffer);
}

function readAuthorityKeyId(extension: Extension | undefined): Uint8Array | undefined {
  const id = extension && parseValue(extension, AuthorityKeyIdentifier).keyIdentifier;
  return id && new Uint8Array(id.buffer);
}

function parseValue<T>(extension: Extension, type: new () => T): T {
  return parseExactly(new Uint8Array(extension.extnValue.buffer), type, malformed);
}

function malformed(reason: string): RollcallError<'malformed_certificate'> {
  return new RollcallError('malformed_certificate', { reason });
}
