/**
 * The operations that use the key-encryption key (KEK), the key that protects the hub's database. This `Vault` is
 * unrelated to HashiCorp Vault. It encrypts secrets at rest with AES-256-GCM, bound to their table, row and column. It
 * also computes the MACs of rows that trust depends on, and the digests of tokens. Data with a wrong MAC must be
 * treated as *unreadable*, never as *absent*.
 */
import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { concatBytes, encodeHex, joinNul } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import { createRowMac, type MacFields } from './row-mac.ts';

/** The location of a value in the database. A ciphertext that is moved to another location cannot be decrypted. */
export interface Place {
  readonly table: string;
  readonly row: string;
  readonly column: string;
}

export interface Vault {
  /** Identifies the key without revealing it, in hex. */
  readonly fingerprint: string;
  /** Returns a ciphertext that can be decrypted only for the same `place`. The result differs on every call. */
  encrypt(place: Place, plaintext: Uint8Array): Uint8Array;
  /** Returns the plaintext. Throws `store_unreadable` for anything that this key did not encrypt for this `place`. */
  decrypt(place: Place, ciphertext: Uint8Array): Uint8Array;
  /** Returns a keyed hash of a token, by which the hub looks up the token's row. */
  digest(token: Uint8Array): Uint8Array;
  /** Returns the MAC of the table name and all columns of the row except `mac`. */
  mac(table: string, row: MacFields): Uint8Array;
  /** Throws `store_unreadable` if the MAC does not match the row. */
  assertMac(table: string, row: MacFields, mac: Uint8Array): void;
}

/** The old and the new vault during a rotation of the key-encryption key. */
export interface KeyChange {
  readonly from: Vault;
  readonly to: Vault;
}

const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** The length of a hub's initial key. A key from `createNextKek` is twice as long. */
const KEK_BYTES = 32;

/**
 * Returns the key that replaces `kek` in a rotation: new random bytes, followed by the digest key of `kek`. The digest
 * key must stay the same, because the hub stores only digests of host and operator tokens, and so cannot compute them
 * again under another key.
 */
export function createNextKek(kek: SecretBytes<'kek'>, random: Random): SecretBytes<'kek'> {
  return new SecretBytes('kek', concatBytes(random(KEK_BYTES), digestKeyOf(kek)));
}

function digestKeyOf(kek: SecretBytes<'kek'>): Uint8Array {
  return kek.length > KEK_BYTES ? kek.reveal().slice(KEK_BYTES) : subkeyOf(kek, 'digest');
}

function subkeyOf(kek: SecretBytes<'kek'>, label: string): Uint8Array {
  return createHmac('sha256', kek.reveal()).update(joinNul('rollcall/kek/v1', label)).digest();
}

/** Returns a vault that uses a separate subkey of `kek` for each purpose. */
export function createVault(kek: SecretBytes<'kek'>, random: Random): Vault {
  const subkey = (label: string) => subkeyOf(kek, label);
  const encryptionKey = subkey('encrypt');
  const mac = createRowMac(subkey('mac'));
  const digestKey = digestKeyOf(kek);

  /**
   * Computes the MAC of a stored row. Throws `store_unreadable` if the row has no canonical JSON, which can happen if
   * this hub did not write it: for example, if it contains a fraction or half of a surrogate pair.
   */
  const macOfStored = (table: string, row: MacFields) => {
    try {
      return mac(table, row);
    } catch (cause) {
      throw unreadable(table, idOf(row), cause);
    }
  };

  return {
    fingerprint: encodeHex(subkey('fingerprint')),

    encrypt(place, plaintext) {
      const nonce = random(NONCE_BYTES);
      const cipher = createCipheriv('aes-256-gcm', encryptionKey, nonce, { authTagLength: TAG_BYTES });
      cipher.setAAD(placeBytes(place));
      return concatBytes(nonce, cipher.update(plaintext), cipher.final(), cipher.getAuthTag());
    },

    decrypt(place, ciphertext) {
      if (ciphertext.length < NONCE_BYTES + TAG_BYTES) throw unreadable(place.table, place.row);
      const decipher = createDecipheriv('aes-256-gcm', encryptionKey, ciphertext.subarray(0, NONCE_BYTES), {
        authTagLength: TAG_BYTES,
      });
      decipher.setAAD(placeBytes(place));
      decipher.setAuthTag(ciphertext.subarray(ciphertext.length - TAG_BYTES));
      try {
        const body = decipher.update(ciphertext.subarray(NONCE_BYTES, ciphertext.length - TAG_BYTES));
        return concatBytes(body, decipher.final());
      } catch (cause) {
        throw unreadable(place.table, place.row, cause);
      }
    },

    digest: (token) => Uint8Array.from(createHmac('sha256', digestKey).update(token).digest()),

    mac: (table, row) => new Uint8Array(mac(table, row)),

    assertMac(table, row, presented) {
      const expected = macOfStored(table, row);
      if (presented.length !== expected.length || !timingSafeEqual(presented, expected))
        throw unreadable(table, idOf(row));
    },
  };
}

/**
 * Decrypts a value with `from` and returns it encrypted with `to`. Throws `store_unreadable` unless `from` encrypted
 * the value for this `place`.
 */
export function reencrypt({ from, to }: KeyChange, place: Place, ciphertext: Uint8Array): Uint8Array {
  return to.encrypt(place, from.decrypt(place, ciphertext));
}

function unreadable(table: string, row: string, cause?: unknown): RollcallError {
  return new RollcallError('store_unreadable', { table, row }, { cause });
}

function placeBytes({ table, row, column }: Place): Uint8Array {
  return joinNul('rollcall/at-rest/v1', table, row, column);
}

function idOf(row: MacFields): string {
  return String(Object.values(row)[0] ?? '');
}
