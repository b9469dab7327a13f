/**
 * Creates and loads certificate authorities (CAs) whose private key is in memory. Each belongs to one trust domain, the
 * name that identifies the fleet in SPIFFE IDs. `intermediate.ts` builds Rollcall's root and intermediate on this.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { Random } from '@rollcall/core/ports';
import { signatureByCurve } from './algorithms.ts';
import { type ParsedCertificate, parseCertificate } from './parse-certificate.ts';
import { encodeCertificatePem } from './pem.ts';
import {
  basicConstraints,
  encodeCommonName,
  keyUsage,
  randomSerial,
  signCertificate,
  subjectAltName,
  subjectKeyIdentifier,
} from './sign-certificate.ts';
import { createSigner, type Signer } from './signer.ts';
import { parseSpiffeId, trustDomainId } from './spiffe-id.ts';
import { backdated, wholeSeconds } from './validity.ts';

/** Generates a P-256 or P-384 key pair. Injected, because only adapters and `main.ts` may generate keys. */
export type KeyPairPort = () => { readonly publicKey: KeyObject; readonly privateKey: KeyObject };

/** What the code that issues certificates needs from a CA: its certificate and a signer, but not its private key. */
export interface Issuer {
  readonly trustDomain: string;
  readonly certificate: ParsedCertificate;
  readonly certificateDer: Uint8Array;
  readonly signer: Signer;
}

/**
 * A CA certificate and its private key. The key bytes are exported on demand, so `util.inspect`, `JSON.stringify` and
 * spreading never reveal them.
 */
export class Authority implements Issuer {
  readonly trustDomain: string;
  readonly certificate: ParsedCertificate;
  readonly privateKey: KeyObject;
  readonly signer: Signer;

  constructor(trustDomain: string, certificate: ParsedCertificate, privateKey: KeyObject) {
    this.trustDomain = trustDomain;
    this.certificate = certificate;
    this.privateKey = privateKey;
    this.signer = createSigner(privateKey);
  }

  get certificateDer(): Uint8Array {
    return this.certificate.der;
  }

  get certificatePem(): string {
    return encodeCertificatePem(this.certificate.der);
  }

  /** Unencrypted PKCS #8 in DER. Encrypt it before storing it, and never print it. */
  get privateKeyPkcs8(): Uint8Array {
    return Uint8Array.from(this.privateKey.export({ format: 'der', type: 'pkcs8' }));
  }
}

/**
 * Generates a key pair, and returns a self-signed root CA whose URI is the trust domain's SPIFFE ID. Throws
 * `unusable_subject_key` unless the key is P-256 or P-384, and `malformed_spiffe_id` for an invalid trust domain. Store
 * the key durably before signing anything with it.
 */
export function createAuthority(request: {
  readonly trustDomain: string;
  readonly commonName: string;
  readonly generateKeyPair: KeyPairPort;
  readonly random: Random;
  readonly nowMs: number;
  readonly lifetimeMs: number;
  readonly backdateMs?: number;
}): Authority {
  const { trustDomain, commonName, random, nowMs, lifetimeMs } = request;
  const nameDer = encodeCommonName(commonName);
  const keyPair = request.generateKeyPair();
  const spkiDer = exportSpki(keyPair.publicKey);
  const certificateDer = signCertificate(
    {
      serial: randomSerial(random),
      issuerDer: nameDer,
      subjectDer: nameDer,
      notBeforeMs: backdated(nowMs, request.backdateMs),
      notAfterMs: wholeSeconds(nowMs + lifetimeMs),
      spkiDer,
      extensions: [
        basicConstraints({ isCa: true }),
        keyUsage('keyCertSign', 'cRLSign'),
        subjectKeyIdentifier(spkiDer),
        subjectAltName({ uris: [trustDomainId(trustDomain)] }),
      ],
    },
    createSigner(keyPair.privateKey),
  );
  return assemble(certificateDer, keyPair.privateKey);
}

/**
 * Returns the CA with this stored certificate and key. Throws `unusable_authority` if the key is unreadable or does not
 * match the certificate, or if the certificate is not the CA of a trust domain. Errors from parsing the certificate,
 * its SPIFFE ID or its key type pass through.
 */
export function restoreAuthority(stored: {
  readonly certificateDer: Uint8Array;
  readonly privateKeyPkcs8: Uint8Array;
}): Authority {
  return assemble(stored.certificateDer, importPrivateKey(stored.privateKeyPkcs8));
}

/**
 * Returns the SubjectPublicKeyInfo of a key in DER. Throws `unusable_subject_key` unless it is a public P-256 or P-384
 * key.
 */
export function exportSpki(publicKey: KeyObject | Uint8Array): Uint8Array {
  const key = publicKey instanceof Uint8Array ? importSpki(publicKey) : publicKey;
  const isSupported =
    key.type === 'public' && Object.hasOwn(signatureByCurve, key.asymmetricKeyDetails?.namedCurve ?? '');
  if (!isSupported) throw new RollcallError('unusable_subject_key');
  return Uint8Array.from(key.export({ format: 'der', type: 'spki' }));
}

/** Returns an `Authority` after checking that the certificate is a trust domain's CA and matches the key. */
function assemble(certificateDer: Uint8Array, privateKey: KeyObject): Authority {
  const certificate = parseCertificate(certificateDer);
  const { trustDomain } = parseSpiffeId(certificate.uris[0] ?? '');
  const isAuthority = certificate.isCa && certificate.keyUsage.has('keyCertSign') && certificate.uris.length === 1;
  if (!isAuthority || certificate.uris[0] !== trustDomainId(trustDomain)) throw unusable('not_an_authority');
  if (!equalBytes(exportSpki(createPublicKey(privateKey)), certificate.spkiDer)) throw unusable('key_of_another');
  return new Authority(trustDomain, certificate, privateKey);
}

function importSpki(der: Uint8Array): KeyObject {
  try {
    return createPublicKey({ key: Buffer.from(der), format: 'der', type: 'spki' });
  } catch {
    throw new RollcallError('unusable_subject_key');
  }
}

function importPrivateKey(pkcs8: Uint8Array): KeyObject {
  try {
    return createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' });
  } catch {
    throw unusable('unreadable_key');
  }
}

function unusable(reason: string): RollcallError<'unusable_authority'> {
  return new RollcallError('unusable_authority', { reason });
}
