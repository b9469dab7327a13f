/** Finds the KMS for a URI, and loads its client at the first call. Addresses and credentials come from the environment. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { KmsDriver, KmsKey, KmsProvider } from '../kms-key.ts';
import type { Environment } from '../proxy-choice.ts';
import { isPlatformError } from '../secret-store.ts';
import { joinWords } from '../settings.ts';
import * as registered from './index.ts';

const URI_CHARACTERS = 500;

export const kmsProviders: readonly KmsProvider[] = Object.values(registered);

/** Throws `kms_uri_invalid`. The methods of the key reject with `kms_unavailable` or `kms_refused`. */
export function openKmsKey(uri: string, environment: Environment): KmsKey {
  const provider = kmsProviders.find((one) => uri.length <= URI_CHARACTERS && one.uri.test(uri));
  if (provider === undefined) throw new RollcallError('kms_uri_invalid', { hint: suggest(kmsProviders) });
  let loaded: Promise<KmsDriver> | undefined;
  const use = <T>(call: (key: KmsDriver) => Promise<T>): Promise<T> => {
    loaded ??= provider.open(provider.uri.exec(uri)?.slice(1) ?? [], environment);
    return loaded.then(call).catch((error: unknown) => {
      throw toKmsError(uri, error);
    });
  };
  return {
    encrypt: (plaintext) => use((key) => key.encrypt(plaintext)),
    decrypt: (ciphertext) => use((key) => key.decrypt(ciphertext)),
    readPublicKey: () => use((key) => key.readPublicKey?.() ?? refuseToSign(provider)),
    sign: (data, hash) => use((key) => key.sign?.(data, hash) ?? refuseToSign(provider)),
  };
}

export function isKmsFailure(error: unknown): error is RollcallError<'kms_unavailable' | 'kms_refused'> {
  return isRollcallError(error, 'kms_unavailable') || isRollcallError(error, 'kms_refused');
}

function refuseToSign({ form }: KmsProvider): never {
  const hint = `${form} can only wrap the key-encryption key, and cannot sign. ${suggest(kmsProviders.filter(({ canSign }) => canSign))}`;
  throw new RollcallError('kms_uri_invalid', { hint });
}

function suggest(providers: readonly KmsProvider[]): string {
  const forms = providers.map(({ form }) => form);
  return `Use ${joinWords(forms, 'or')}. See docs/operations/kms.md.`;
}

function toKmsError(kms: string, cause: unknown): RollcallError {
  if (isRollcallError(cause)) return cause;
  if (!isPlatformError(cause))
    return new RollcallError(
      'kms_unavailable',
      { kms, reason: 'the response does not look like it came from a KMS' },
      { cause },
    );
  const isPassing = cause.kind === 'unreachable' || cause.kind === 'throttled';
  const reason = cause.kind === 'not_found' ? `the key does not exist (${cause.message})` : cause.message;
  return new RollcallError(isPassing ? 'kms_unavailable' : 'kms_refused', { kms, reason }, { cause });
}
