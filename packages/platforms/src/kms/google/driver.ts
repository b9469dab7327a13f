/** A key of Google Cloud KMS. The hub verifies each result cryptographically, so it omits the optional checksums. */
import { hash as digest } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { createGoogleClient } from '../../adapters/google.ts';
import { fromBase64, fromPem, KEK_PURPOSE, KMS_CALL, type KmsKey, toBase64 } from '../../kms-key.ts';

/** `key`: the resource name, without a version. */
export function openGoogleKey(key: string, version: string | undefined, environment: NodeJS.ProcessEnv): KmsKey {
  const client = createGoogleClient('cloudkms', environment);
  const call = <Field extends string>(path: string, body?: object): Promise<Record<Field, string>> =>
    client.call(body ? 'POST' : 'GET', path, body, { ...KMS_CALL, isHarmless: true });
  const name = version === undefined ? key : `${key}/cryptoKeyVersions/${version}`;
  const context = { additionalAuthenticatedData: toBase64(KEK_PURPOSE) };
  return {
    async encrypt(plaintext) {
      return (await call<'ciphertext'>(`${name}:encrypt`, { plaintext: toBase64(plaintext), ...context })).ciphertext;
    },
    async decrypt(ciphertext) {
      return fromBase64((await call<'plaintext'>(`${key}:decrypt`, { ciphertext, ...context })).plaintext);
    },
    async readPublicKey() {
      if (version === undefined)
        throw new RollcallError('kms_uri_invalid', {
          hint: 'The URI of a signing key must include the key version: add /cryptoKeyVersions/N.',
        });
      return { uri: `gcpkms://${name}`, spkiDer: fromPem((await call<'pem'>(`${name}/publicKey`)).pem) };
    },
    async sign(data, hash) {
      const body = { digest: { [hash]: digest(hash, data, 'base64') } };
      return fromBase64((await call<'signature'>(`${name}:asymmetricSign`, body)).signature);
    },
  };
}
