/**
 * Encodes X.509 certificates and their extensions in DER, and signs them. This file enforces no policy: its callers,
 * such as `issue-certificate.ts` and `intermediate.ts`, decide which names, lifetimes and extensions are allowed.
 */
import { hash } from 'node:crypto';
import { GeneralName } from '@peculiar/asn1-x509';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import { serialize } from './der.ts';
import { bitString, element, oid, readElements, sequence, tags, time, unsignedInteger } from './der-elements.ts';
import { type ExtensionName, extensionOids, type KeyUsageName, keyUsageBits } from './extensions.ts';
import type { Signer } from './signer.ts';

const CERTIFICATE_SERIAL_BYTES = 16;

export interface CertificateParts {
  /** The serial number, as an unsigned big-endian number. */
  readonly serial: Uint8Array;
  readonly issuerDer: Uint8Array;
  readonly subjectDer: Uint8Array;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly spkiDer: Uint8Array;
  readonly extensions: readonly EncodedExtension[];
}

export interface EncodedExtension {
  readonly oid: string;
  readonly critical: boolean;
  readonly value: Uint8Array;
}

const VERSION_3 = element(tags.constructed, unsignedInteger(Uint8Array.of(2)));
const TRUE = element(tags.boolean, Uint8Array.of(0xff));
/** DER leaves out a field that has its default value. */
const OMITTED = new Uint8Array();

/** The bytes to sign, and the function that completes the result with their signature. */
export interface Unsigned<Result> {
  readonly signed: Uint8Array;
  readonly withSignature: (signature: Uint8Array) => Result;
}

/** Returns the signed certificate in DER (RFC 5280 §4.1). */
export function signCertificate(parts: CertificateParts, signer: Signer): Uint8Array {
  const { signed, withSignature } = encodeCertificate(parts, signer.algorithm);
  return withSignature(signer.sign(signed));
}

/** Returns the certificate's bytes to sign, and the function that builds its DER from their signature. */
export function encodeCertificate(parts: CertificateParts, algorithmOid: string): Unsigned<Uint8Array> {
  const algorithm = sequence(oid(algorithmOid));
  const signed = sequence(
    VERSION_3,
    unsignedInteger(parts.serial),
    algorithm,
    parts.issuerDer,
    sequence(time(parts.notBeforeMs), time(parts.notAfterMs)),
    parts.subjectDer,
    parts.spkiDer,
    element(tags.constructed + 3, sequence(...parts.extensions.map(toExtension))),
  );
  return { signed, withSignature: (signature) => new Uint8Array(sequence(signed, algorithm, bitString(signature))) };
}

/**
 * Returns 128 random bits. Throws `internal` if the random source returns all zeros or a wrong length.
 */
export function randomSerial(random: Random): Uint8Array {
  const serial = random(CERTIFICATE_SERIAL_BYTES);
  if (serial.length !== CERTIFICATE_SERIAL_BYTES || serial.every((byte) => byte === 0))
    throw new RollcallError('internal');
  return serial;
}

/**
 * Returns a distinguished name with one common name, truncated to the X.520 limit. Truncation is harmless, because the
 * certificate's URI carries the identity.
 */
export function encodeCommonName(commonName: string): Uint8Array {
  const value = element(tags.utf8String, Buffer.from(commonName.slice(0, limits.commonNameCharacters)));
  return sequence(element(tags.set, sequence(oid('2.5.4.3'), value)));
}

/** Returns the critical extension that says whether the subject is a CA, and how many CAs may follow below it. */
export function basicConstraints(options: { readonly isCa: boolean; readonly pathLength?: number }): EncodedExtension {
  const { isCa, pathLength } = options;
  const length = pathLength === undefined ? OMITTED : unsignedInteger(Uint8Array.of(pathLength));
  return encoded('basicConstraints', true, sequence(isCa ? TRUE : OMITTED, length));
}

/**
 * Returns the critical key usage extension. Bit 0 is the highest bit of the first byte, and DER omits trailing zero
 * bits (X.690 §11.2.2).
 */
export function keyUsage(...names: readonly KeyUsageName[]): EncodedExtension {
  const numbers = names.map((name) => keyUsageBits.indexOf(name));
  const bits = numbers.reduce((sum, number) => sum | (0x8000 >> number), 0);
  const count = Math.max(-1, ...numbers) + 1;
  const bytes = [bits >> 8, bits & 0xff].slice(0, Math.ceil(count / 8));
  return encoded('keyUsage', true, element(tags.bitString, Uint8Array.of(8 * bytes.length - count, ...bytes)));
}

/** Returns the non-critical extension that lists the purposes with these OIDs. */
export function extendedKeyUsage(...oids: readonly string[]): EncodedExtension {
  return encoded('extendedKeyUsage', false, sequence(...oids.map(oid)));
}

/**
 * Returns the non-critical extension with the subject's URIs, DNS names and IP addresses. The caller validates them.
 */
export function subjectAltName(names: {
  readonly uris: readonly string[];
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
}): EncodedExtension {
  const value = sequence(
    ...names.uris.map((uri) => element(tags.implicit + 6, Buffer.from(uri, 'latin1'))),
    ...(names.dnsNames ?? []).map((name) => element(tags.implicit + 2, Buffer.from(name, 'latin1'))),
    ...(names.ipAddresses ?? []).map((address) => serialize(new GeneralName({ iPAddress: address }))),
  );
  return encoded('subjectAltName', false, value);
}

/** Returns the extension that identifies the subject's key. Throws `unusable_subject_key` if `spkiDer` is malformed. */
export function subjectKeyIdentifier(spkiDer: Uint8Array): EncodedExtension {
  return encoded('subjectKeyIdentifier', false, element(tags.octetString, keyIdentifier(spkiDer)));
}

/** Returns the extension that identifies the issuer's key. */
export function authorityKeyIdentifier(issuerKeyId: Uint8Array): EncodedExtension {
  return encoded('authorityKeyIdentifier', false, sequence(element(tags.implicit, issuerKeyId)));
}

/** Key identifier of RFC 7093 §2 method 1: the first 160 bits of SHA-256 over the public key's bits. */
function keyIdentifier(spkiDer: Uint8Array): Uint8Array {
  const refuse = () => new RollcallError('unusable_subject_key');
  const [spki] = readElements(spkiDer, [tags.sequence], refuse);
  const [, key] = readElements(spki.content, [tags.sequence, tags.bitString], refuse);
  return hash('sha256', key.content.subarray(1), 'buffer').subarray(0, 20);
}

function encoded(name: ExtensionName, critical: boolean, value: Uint8Array): EncodedExtension {
  return { oid: extensionOids[name], critical, value };
}

function toExtension({ oid: id, critical, value }: EncodedExtension): Uint8Array {
  return sequence(oid(id), critical ? TRUE : OMITTED, element(tags.octetString, value));
}
