/**
 * Everything that the key-encryption key is used for. It encrypts secrets at rest, bound to their table and row. It
 * also computes the MACs of rows that trust depends on. Data with a wrong MAC is *unreadable*, never *absent*.
 */
import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { concatBytes, encodeHex, joinNul } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import { createRowMac, type MacFields } from './row-mac.ts';

/** Where a value is stored. A ciphertext that was moved to another place cannot be decrypted. */
export interface Place {
  readonly table: string;
  readonly row: string;
  readonly column: string;
}

export interface Vault {
  /** Hex. Identifies the key without revealing it. */
  readonly fingerprint: string;
  encrypt(place: Place, plaintext: Uint8Array): Uint8Array;
  /** Throws `store_unreadable` for anything that this key did not encrypt for this place. */
  decrypt(place: Place, ciphertext: Uint8Array): Uint8Array;
  /** A keyed hash of a token, to look up its row. */
  digest(token: Uint8Array): Uint8Array;
  mac(table: string, row: MacFields): Uint8Array;
  /** Throws `store_unreadable` if the MAC does not match the row. */
  assertMac(table: string, row: MacFields, mac: Uint8Array): void;
}

export interface KeyChange {
  readonly from: Vault;
  readonly to: Vault;
}

const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** The length of a first key. A key from `createNextKek` has twice as many bytes. */
const KEK_BYTES = 32;

/**
 * New random bytes, followed by the digest key of `kek`. The hub stores only digests of host and operator tokens, so it
 * cannot compute them again under another key.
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

export function createVault(kek: SecretBytes<'kek'>, random: Random): Vault {
  const subkey = (label: string) => subkeyOf(kek, label);
  const encryptionKey = subkey('encrypt');
  const mac = createRowMac(subkey('mac'));
  const digestKey = digestKeyOf(kek);

  /**
   * A row that this hub did not write may have no canonical JSON, for example a fraction or half of a surrogate pair.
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

/** Throws `store_unreadable` unless `from` has encrypted the value for this place. */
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
