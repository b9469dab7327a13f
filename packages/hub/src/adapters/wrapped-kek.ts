/** A key file that has the key-encryption key twice: wrapped by a KMS, and for the recovery key. */
import { createHmac, hash } from 'node:crypto';
import { encodeBase64url, equalBytes, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import type { HostPublicKey } from '@rollcall/core/seal';
import { decodeText } from '@rollcall/core/text';
import type { KmsKey } from '@rollcall/platforms/internal/kms';
import { openKmsKey } from './kms/open-kms-key.ts';
import { sealRecoveryCopy } from './recovery-key.ts';

const FORMAT = 'rollcall-kek/1';

export interface WrappedKek {
  /** The URI of the key. Not under the MAC, so that an operator can follow a key that has moved. */
  readonly kms: string;
  readonly ciphertext: string;
  readonly recoveryPublicKey: string;
  readonly recoveryCopy: string;
  /** Keeps an attacker who can write the file from becoming the recipient of the next key. */
  readonly mac: string;
}

/** Also decrypts the result, so that a missing permission shows before any data depends on the key. */
export async function wrapKek(
  kek: SecretBytes<'kek'>,
  kms: string,
  recipient: HostPublicKey,
  random: Random,
): Promise<WrappedKek> {
  const key = openKmsKey(kms);
  const ciphertext = await key.encrypt(kek.reveal());
  if (!equalBytes(await key.decrypt(ciphertext), kek.reveal()))
    throw new RollcallError('kms_refused', {
      kms,
      reason: 'a test decryption did not return the value that was encrypted',
    });
  const recovery = {
    recoveryPublicKey: encodeBase64url(recipient.bytes),
    recoveryCopy: sealRecoveryCopy(kek, recipient, random),
  };
  return { kms, ciphertext, ...recovery, mac: macOf(kek, recovery) };
}

export async function unwrapKek(
  wrapped: WrappedKek,
  key: KmsKey = openKmsKey(wrapped.kms),
): Promise<SecretBytes<'kek'>> {
  const kek = new SecretBytes('kek', await key.decrypt(wrapped.ciphertext));
  if (equalBytes(utf8(macOf(kek, wrapped)), utf8(wrapped.mac))) return kek;
  const reason = 'the key file was changed, or the KMS returned a different key';
  throw new RollcallError('kms_refused', { kms: wrapped.kms, reason });
}

export function encodeWrappedKek(wrapped: WrappedKek): Uint8Array {
  return utf8(`${JSON.stringify({ format: FORMAT, ...wrapped }, null, 2)}\n`);
}

export function digestOfWrappedKek(wrapped: WrappedKek): string {
  return hash('sha256', encodeWrappedKek(wrapped));
}

/** Returns `undefined` for any other content. */
export function decodeWrappedKek(bytes: Uint8Array): WrappedKek | undefined {
  try {
    const parsed = JSON.parse(decodeText(bytes) ?? '') as WrappedKek & { readonly format: unknown };
    const { format, kms, ciphertext, recoveryPublicKey, recoveryCopy, mac } = parsed;
    const wrapped = { kms, ciphertext, recoveryPublicKey, recoveryCopy, mac };
    return format === FORMAT && Object.values(wrapped).every((value) => typeof value === 'string')
      ? wrapped
      : undefined;
  } catch {
    return undefined;
  }
}

function macOf(kek: SecretBytes<'kek'>, recovery: Pick<WrappedKek, 'recoveryPublicKey' | 'recoveryCopy'>): string {
  const fields = JSON.stringify([FORMAT, recovery.recoveryPublicKey, recovery.recoveryCopy]);
  return createHmac('sha256', kek.reveal()).update(fields).digest('base64url');
}
