/**
 * Stores and caches the hub's own two keys, which are rotated together: the *hub key*, with which the hub signs its
 * messages, and the TLS key of its listeners. The offline *hub root* certifies each hub key with an increasing serial.
 * During a rotation, a second, *pending* set of keys waits for that signature. Private keys are stored encrypted.
 */
import { createHash, createPrivateKey, createPublicKey, hash, type KeyObject } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { parseJson } from '@rollcall/core/json';
import { ed25519PublicKey, type HubRootFile, SecretBytes } from '@rollcall/core/keys';
import { HubKey, type HubKeyRecord } from '@rollcall/core/seal';
import type { KeyPairPort } from '@rollcall/x509';
import type { Db, HubKeysTable, Tx } from '../../database/schema.ts';
import { openRow, sealRow } from '../../database/trust-row.ts';
import type { Place, Vault } from '../../database/vault.ts';

interface PrivateKeys {
  readonly seed: SecretBytes<'hub-key'>;
  readonly serverKey: SecretBytes<'server'>;
}

export interface KeySet extends PrivateKeys {
  /** The public half of the hub key. */
  readonly public: Uint8Array;
  /** The hash of the TLS key. */
  readonly spki: Uint8Array;
}

export interface HubKeys {
  readonly current: KeySet & { readonly hubKey: HubKey };
  /** The next keys, which the hub announces to hosts, but the hub root has not signed yet. */
  readonly pending: KeySet | undefined;
}

export interface LiveHubKeys {
  /** Returns the same object until the keys change. */
  get(): HubKeys;
  /** Replaces the cached keys and calls the listeners. Call it after the keys were committed to the database. */
  set(keys: HubKeys): void;
  /** Registers a listener that is called after each `set`. */
  onChange(listener: () => void): void;
}

/** Returns an in-memory holder for the hub's keys. */
export function createLiveHubKeys(initial: HubKeys): LiveHubKeys {
  let keys = initial;
  const listeners: (() => void)[] = [];
  return {
    get: () => keys,
    set: (next) => {
      keys = next;
      for (const listener of listeners) listener();
    },
    onChange: (listener) => void listeners.push(listener),
  };
}

/** Returns a string that identifies the current and the pending keys. */
export function idOfKeys({ current, pending }: HubKeys): string {
  return [current, ...(pending === undefined ? [] : [pending])].map((keys) => hash('sha256', keys.public)).join();
}

/** Updates `keys` if another replica has stored different ones. Ignores stored keys with a lower serial. */
export async function reloadHubKeys(db: Db, vault: Vault, keys: LiveHubKeys): Promise<void> {
  const rows = await db.selectFrom('hub_keys').select(['kid', 'record']).execute();
  rows.sort((a, b) => Number(a.record === null) - Number(b.record === null));
  if (rows.map(({ kid }) => kid).join() === idOfKeys(keys.get())) return;
  const stored = await readHubKeys(db, vault);
  const isOlder = stored.current.hubKey.serial < keys.get().current.hubKey.serial;
  if (!isOlder && idOfKeys(stored) !== idOfKeys(keys.get())) keys.set(stored);
}

/**
 * Returns the key information for join tokens and the hub-root file: the hashes of the current and pending TLS keys,
 * and the hub key's serial if it is above 1.
 */
export function describeKeys({ current, pending }: HubKeys): Pick<HubRootFile, 'spki' | 'serial'> {
  const { serial } = current.hubKey;
  return {
    spki: pending === undefined ? [current.spki] : [current.spki, pending.spki],
    ...(serial > 1 ? { serial } : {}),
  };
}

/** Returns the location to which an encrypted private key is bound. */
export const hubKeyPlace = (kid: string, column: string): Place => ({ table: 'hub_keys', row: kid, column });

/**
 * Stores a set of keys. If `record` (the hub root's certification) is `null`, they replace the pending keys. Otherwise
 * they become the current keys, and all others are deleted.
 */
export async function putHubKeys(
  tx: Tx,
  vault: Vault,
  { seed, serverKey }: PrivateKeys,
  record: HubKeyRecord | null,
): Promise<void> {
  await (record === null ? deletePendingKeys(tx) : tx.deleteFrom('hub_keys').execute());
  const kid = hash('sha256', ed25519PublicKey(seed.reveal()), 'hex');
  const row = {
    kid,
    serial: record?.serial ?? (await readHubKeys(tx, vault)).current.hubKey.serial,
    record: record === null ? null : JSON.stringify(record),
    private_ciphertext: vault.encrypt(hubKeyPlace(kid, 'private'), seed.reveal()),
    server_key_ciphertext: vault.encrypt(hubKeyPlace(kid, 'server_key'), serverKey.reveal()),
  };
  await tx
    .insertInto('hub_keys')
    .values(sealRow<HubKeysTable>(vault, 'hub_keys', row))
    .execute();
}

/** Deletes the pending keys, if there are any. */
export async function deletePendingKeys(tx: Tx): Promise<void> {
  await tx.deleteFrom('hub_keys').where('record', 'is', null).execute();
}

/** Reads and decrypts the keys. Throws `store_unreadable` if a row is damaged, or if there are no current keys. */
export async function readHubKeys(db: Db, vault: Vault): Promise<HubKeys> {
  let current: HubKeys['current'] | undefined;
  const pendingBySerial = new Map<number, KeySet>();
  for (const stored of await db.selectFrom('hub_keys').selectAll().orderBy('serial').execute()) {
    const row = openRow<HubKeysTable>(vault, 'hub_keys', stored);
    const seed = new SecretBytes('hub-key', vault.decrypt(hubKeyPlace(row.kid, 'private'), row.private_ciphertext));
    const serverKey = new SecretBytes(
      'server',
      vault.decrypt(hubKeyPlace(row.kid, 'server_key'), row.server_key_ciphertext),
    );
    const keys = { seed, serverKey, public: ed25519PublicKey(seed.reveal()), spki: hashSpki(serverKey) };
    if (row.record === null) pendingBySerial.set(row.serial, keys);
    else current = { ...keys, hubKey: new HubKey(seed, parseJson(row.record)) };
  }
  if (current === undefined) throw new RollcallError('store_unreadable', { table: 'hub_keys', row: '' });
  // Accept only pending keys that were created for the current serial. An attacker may put back an old pending row, so
  // that the hub announces a TLS key that has leaked since.
  return { current, pending: pendingBySerial.get(current.hubKey.serial) };
}

// The key of the hub's TLS listeners. Hosts and operators identify it by the hash of its public half.

/** Generates a TLS key, and returns it in PKCS #8 DER. */
export function createServerKey(generateKeyPair: KeyPairPort): SecretBytes<'server'> {
  return new SecretBytes('server', generateKeyPair().privateKey.export({ format: 'der', type: 'pkcs8' }));
}

/** Converts a stored TLS key into a Node key object. */
export function importServerKey(key: SecretBytes<'server'>): KeyObject {
  return createPrivateKey({ key: Buffer.from(key.reveal()), format: 'der', type: 'pkcs8' });
}

/** Returns the SHA-256 of the TLS key's SubjectPublicKeyInfo. */
export function hashSpki(key: SecretBytes<'server'>): Uint8Array {
  const der = createPublicKey(importServerKey(key)).export({ format: 'der', type: 'spki' });
  return Uint8Array.from(createHash('sha256').update(der).digest());
}
