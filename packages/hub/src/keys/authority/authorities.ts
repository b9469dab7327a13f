/**
 * Stores the versions of Rollcall's certificate authority in the database. Each version is an intermediate CA, with its
 * encrypted key and the certificate of its offline root. Exactly one version is `issuing`. The roots of the trusted
 * versions form the *trust bundle* that hosts receive.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { Random } from '@rollcall/core/ports';
import {
  type Authority,
  createRoot,
  exportSpki,
  type Issuer,
  type KeyPairPort,
  parseCertificate,
  parseSpiffeId,
  restoreAuthority,
  signatureSchemeOf,
  signIntermediate,
  spkiSha256,
} from '@rollcall/x509';
import { compileOnce } from '../../database/compile-once.ts';
import type { AuthoritiesTable, Db, Tx } from '../../database/schema.ts';
import { openRow, sealRow } from '../../database/trust-row.ts';
import type { Place, Vault } from '../../database/vault.ts';
import { decodeKeyReference, type KeyReference } from '../kms/kms-signers.ts';

export type AuthorityRecord = Omit<AuthoritiesTable, 'mac'>;

/** Returns the location to which the encrypted key of this version is bound. */
export const authorityKeyPlace = (version: number): Place => ({
  table: 'authorities',
  row: String(version),
  column: 'key',
});

const selectAuthorities = compileOnce((db) => db.selectFrom('authorities').selectAll().orderBy('version'));

/** Returns all versions, oldest first. Throws `store_unreadable` if a row is damaged. */
export async function listAuthorities(db: Db, vault: Vault): Promise<AuthorityRecord[]> {
  const rows = await selectAuthorities(db);
  return rows.map((row) => openRow<AuthoritiesTable>(vault, 'authorities', row));
}

/**
 * Returns the row for an intermediate, with its key encrypted. For a key in a KMS, `privateKeyPkcs8` is an encoded
 * `KeyReference`.
 */
export function toAuthorityRecord(
  vault: Vault,
  { certificateDer, privateKeyPkcs8 }: Pick<Authority, 'certificateDer' | 'privateKeyPkcs8'>,
  fields: Pick<AuthorityRecord, 'version' | 'state' | 'root'>,
): Omit<AuthorityRecord, 'sequence'> {
  return {
    ...fields,
    certificate: certificateDer,
    key_ciphertext: vault.encrypt(authorityKeyPlace(fields.version), privateKeyPkcs8),
  };
}

/**
 * Creates or replaces a version, and increases the sequence number of the trust bundle. That number is at least the
 * current time, so that it keeps increasing even after a restore.
 */
export async function writeAuthority(
  tx: Tx,
  vault: Vault,
  record: Omit<AuthorityRecord, 'sequence'>,
  nowMs: number,
): Promise<void> {
  const sequence = Math.max(sequenceOf(await listAuthorities(tx, vault)) + 1, Math.floor(nowMs));
  const row = sealRow<AuthoritiesTable>(vault, 'authorities', { ...record, sequence });
  await tx
    .insertInto('authorities')
    .values(row)
    .onConflict((c) => c.column('version').doUpdateSet(row))
    .execute();
}

/** Returns the sequence number of the trust bundle, which is the highest of all versions. */
export function sequenceOf(records: readonly AuthorityRecord[]): number {
  return Math.max(0, ...records.map(({ sequence }) => sequence));
}

/** Returns the version that issues certificates. Throws `store_unreadable` unless there is exactly one. */
export function issuingOf(records: readonly AuthorityRecord[]): AuthorityRecord {
  const [issuing, ...more] = records.filter(({ state }) => state === 'issuing');
  if (issuing === undefined || more.length > 0)
    throw new RollcallError('store_unreadable', { table: 'authorities', row: '' });
  return issuing;
}

/**
 * Decrypts a version's key, and returns the intermediate. If the key is in a KMS, also returns its `reference`, and the
 * intermediate's own signer always throws. Throws `store_unreadable` if decryption fails, and `unusable_authority` if
 * the key was destroyed or does not belong to the certificate.
 */
export function openAuthority(
  vault: Vault,
  record: AuthorityRecord,
): { readonly authority: Issuer; readonly reference?: KeyReference } {
  const { version, certificate: certificateDer, key_ciphertext } = record;
  if (key_ciphertext === null) throw new RollcallError('unusable_authority', { reason: 'unreadable_key' });
  const storedKey = vault.decrypt(authorityKeyPlace(version), key_ciphertext);
  const reference = decodeKeyReference(storedKey);
  if (reference === undefined) return { authority: restoreAuthority({ certificateDer, privateKeyPkcs8: storedKey }) };
  const certificate = parseCertificate(certificateDer);
  const { trustDomain } = parseSpiffeId(certificate.uris[0] ?? '');
  const sign = (): never => {
    throw new RollcallError('unusable_authority', { reason: 'key_in_kms' });
  };
  const signer = { algorithm: signatureSchemeOf(certificate.spkiDer).oid, sign };
  return { authority: { trustDomain, certificate, certificateDer, signer }, reference };
}

/** Returns the id of an authority: the SHA-256 of its certificate's public key, in hex. */
export function keyIdOf(certificate: Uint8Array): string {
  return encodeHex(spkiSha256(certificate));
}

/** The CA root and the first intermediate of a new hub. */
export interface FirstAuthority {
  readonly root: Authority;
  readonly intermediate: Authority;
}

/** Generates a CA root and an intermediate that it has signed. Stores nothing. */
export function createFirstAuthority(options: {
  readonly trustDomain: string;
  readonly generateKeyPair: KeyPairPort;
  readonly random: Random;
  readonly nowMs: number;
  /** The lifetime of the intermediate. */
  readonly lifetimeMs?: number;
}): FirstAuthority {
  const root = createRoot(options);
  const { publicKey, privateKey } = options.generateKeyPair();
  const certificateDer = signIntermediate(root, exportSpki(publicKey), options);
  const privateKeyPkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  return { root, intermediate: restoreAuthority({ certificateDer, privateKeyPkcs8 }) };
}

/** Stores the intermediate as version 1, together with the root's certificate. Does not store the root's key. */
export function storeFirstAuthority(
  tx: Tx,
  vault: Vault,
  { root, intermediate }: FirstAuthority,
  nowMs: number,
): Promise<void> {
  const record = toAuthorityRecord(vault, intermediate, { version: 1, state: 'issuing', root: root.certificateDer });
  return writeAuthority(tx, vault, record, nowMs);
}
