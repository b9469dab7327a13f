/** Signs for authorities whose key stays in a KMS. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { KmsKey } from '@rollcall/platforms/internal/kms';
import { type AsyncSigner, exportSpki, signatureSchemeOf } from '@rollcall/x509';
import { verifyOnThread } from '../../adapters/verify-on-thread.ts';
import { type WatchedKey, type WatchPorts, watchKey } from './watched-key.ts';

/** What the database stores, encrypted, instead of the intermediate's private key. */
export interface KeyReference {
  readonly uri: string;
  /** SubjectPublicKeyInfo in base64url. */
  readonly spki: string;
  /** The private key for JWT-SVIDs: PKCS #8 in base64url. */
  readonly jwtKey?: string;
}

export interface KmsSigner extends AsyncSigner {
  readonly watched: WatchedKey;
  /** Asks the KMS even after a failure, for requests of operators. */
  readonly direct: AsyncSigner;
  /** Rejects unless the KMS signs now. */
  test(): Promise<unknown>;
}

export interface KmsSigners {
  /** Throws `kms_key_unsuitable`. */
  resolve(uri: string): Promise<KeyReference>;
  /** Makes no call. Returns the same signer for the same key. */
  of(reference: KeyReference): KmsSigner;
}

/** Not DER, so its signature fits no certificate. */
const TEST_MESSAGE = utf8('rollcall/kms-test/v1');

export function createKmsSigners(open: (uri: string) => KmsKey, ports: WatchPorts): KmsSigners {
  const signers = new Map<string, KmsSigner>();
  return {
    async resolve(given) {
      const { uri, spkiDer } = await open(given).readPublicKey();
      try {
        return { uri, spki: encodeBase64url(exportSpki(spkiDer)) };
      } catch (cause) {
        throw new RollcallError('kms_key_unsuitable', { kms: uri, reason: 'not a P-256 or P-384 key' }, { cause });
      }
    },
    of(reference) {
      const id = `${reference.uri} ${reference.spki}`;
      const signer = signers.get(id) ?? createSigner(open(reference.uri), reference, ports);
      signers.set(id, signer);
      return signer;
    },
  };
}

function createSigner(key: KmsKey, { uri, spki }: KeyReference, ports: WatchPorts): KmsSigner {
  const scheme = signatureSchemeOf(Buffer.from(spki, 'base64url'));
  const sign = async (data: Uint8Array): Promise<Uint8Array> => {
    const signature = await key.sign(data, scheme.hash);
    // Someone may have created another key with this name. Its certificates would replace valid ones.
    if (await verifyOnThread(scheme.hash, data, scheme.key, signature)) return signature;
    throw new RollcallError('kms_refused', { kms: uri, reason: 'the KMS signed with a different key than expected' });
  };
  const test = (): Promise<unknown> => sign(TEST_MESSAGE);
  const watched = watchKey(ports, test);
  const algorithm = scheme.oid;
  return { algorithm, watched, test, direct: { algorithm, sign }, sign: (data) => watched.use(() => sign(data)) };
}

export function encodeKeyReference(reference: KeyReference): Uint8Array {
  return utf8(JSON.stringify(reference));
}

/** Returns `undefined` for a private key: PKCS #8 never begins with a brace. */
export function decodeKeyReference(stored: Uint8Array): KeyReference | undefined {
  return stored[0] === '{'.charCodeAt(0) ? (JSON.parse(Buffer.from(stored).toString()) as KeyReference) : undefined;
}

/** A program that embeds the hub may give it no access to a KMS. */
export function requireKms(kms: KmsSigners | undefined): KmsSigners {
  if (kms === undefined) throw new RollcallError('unusable_authority', { reason: 'key_in_kms' });
  return kms;
}
