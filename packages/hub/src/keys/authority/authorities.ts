/** Versions of the certificate authority. Each is an intermediate with its encrypted key, and the certificate of its root. */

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

export const authorityKeyPlace = (version: number): Place => ({
  table: 'authorities',
  row: String(version),
  column: 'key',
});

const selectAuthorities = compileOnce((db) => db.selectFrom('authorities').selectAll().orderBy('version'));

/** Oldest first. Throws `store_unreadable`. */
export async function listAuthorities(db: Db, vault: Vault): Promise<AuthorityRecord[]> {
  const rows = await selectAuthorities(db);
  return rows.map((row) => openRow<AuthoritiesTable>(vault, 'authorities', row));
}

/** For a key in a KMS, `privateKeyPkcs8` is an encoded `KeyReference`. */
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

/** Also raises the sequence number of the trust bundle. The time keeps that number increasing across a restore. */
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

export function sequenceOf(records: readonly AuthorityRecord[]): number {
  return Math.max(0, ...records.map(({ sequence }) => sequence));
}

/** Throws `store_unreadable` unless exactly one version issues. */
export function issuingOf(records: readonly AuthorityRecord[]): AuthorityRecord {
  const [issuing, ...more] = records.filter(({ state }) => state === 'issuing');
  if (issuing === undefined || more.length > 0)
    throw new RollcallError('store_unreadable', { table: 'authorities', row: '' });
  return issuing;
}

/** Throws `store_unreadable`, or `unusable_authority` if the key does not belong to the certificate. */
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

/** Identifies an authority by its key, in hex. */
export function keyIdOf(certificate: Uint8Array): string {
  return encodeHex(spkiSha256(certificate));
}

/** The certificate root and the first intermediate of a new hub. */
export interface FirstAuthority {
  readonly root: Authority;
  readonly intermediate: Authority;
}

export function createFirstAuthority(options: {
  readonly trustDomain: string;
  readonly generateKeyPair: KeyPairPort;
  readonly random: Random;
  readonly nowMs: number;
  /** Of the intermediate. */
  readonly lifetimeMs?: number;
}): FirstAuthority {
  const root = createRoot(options);
  const { publicKey, privateKey } = options.generateKeyPair();
  const certificateDer = signIntermediate(root, exportSpki(publicKey), options);
  const privateKeyPkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  return { root, intermediate: restoreAuthority({ certificateDer, privateKeyPkcs8 }) };
}

/** Does not store the key of the root. */
export function storeFirstAuthority(
  tx: Tx,
  vault: Vault,
  { root, intermediate }: FirstAuthority,
  nowMs: number,
): Promise<void> {
  const record = toAuthorityRecord(vault, intermediate, { version: 1, state: 'issuing', root: root.certificateDer });
  return writeAuthority(tx, vault, record, nowMs);
}
