/** A key of AWS KMS. */
import { hash as digest } from 'node:crypto';
import { DecryptCommand, EncryptCommand, GetPublicKeyCommand, KMSClient, SignCommand } from '@aws-sdk/client-kms';
import { RollcallError } from '@rollcall/core/errors';
import { required } from '../../adapters/aws-errors.ts';
import { connectAws } from '../../adapters/aws-service.ts';
import { fromBase64, KEK_PURPOSE, KMS_CALL, type KmsKey, toBase64 } from '../../kms-key.ts';

/** AWS takes only the digest of a longer message, such as a large revocation list. */
const RAW_MESSAGE_BYTES = 4_096;
const CALL = { ...KMS_CALL, isHarmless: true } as const;

/** `KeyId`: a key id, an alias, or the ARN of either. */
export function openAwsKey(KeyId: string, region: string | undefined, environment: NodeJS.ProcessEnv): KmsKey {
  const regionOfArn = KeyId.startsWith('arn:') ? KeyId.split(':')[3] : undefined;
  if (region && regionOfArn && region !== regionOfArn)
    throw new RollcallError('kms_uri_invalid', {
      hint: 'The ARN specifies a different region. Remove ?region= from the URI.',
    });
  const send = connectAws('kms', KMSClient, environment, region ?? regionOfArn);
  const context = { KeyId, EncryptionContext: { purpose: KEK_PURPOSE } };
  return {
    async encrypt(plaintext) {
      const command = new EncryptCommand({ ...context, Plaintext: plaintext });
      return toBase64(required((await send('Encrypt', command, CALL)).CiphertextBlob));
    },
    async decrypt(ciphertext) {
      const command = new DecryptCommand({ ...context, CiphertextBlob: fromBase64(ciphertext) });
      return required((await send('Decrypt', command, CALL)).Plaintext);
    },
    async readPublicKey() {
      const answer = await send('GetPublicKey', new GetPublicKeyCommand({ KeyId }), CALL);
      return { uri: `awskms://${required(answer.KeyId)}`, spkiDer: required(answer.PublicKey) };
    },
    async sign(data, hash) {
      const isShort = data.length <= RAW_MESSAGE_BYTES;
      const command = new SignCommand({
        KeyId,
        MessageType: isShort ? 'RAW' : 'DIGEST',
        Message: isShort ? data : digest(hash, data, 'buffer'),
        SigningAlgorithm: hash === 'sha256' ? 'ECDSA_SHA_256' : 'ECDSA_SHA_384',
      });
      return required((await send('Sign', command, CALL)).Signature);
    },
  };
}
