/**
 * The first step of rotating Rollcall's certificate authority. The hub creates the key of the next intermediate CA, or
 * uses one in a KMS, and returns a certificate signing request. An operator signs the request with the offline CA root,
 * and passes the resulting chain to the rotation. The private key never leaves the hub or the KMS.
 */

import { createPrivateKey, createPublicKey, hash } from 'node:crypto';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { AuthorityRequest } from '@rollcall/protocol';
import {
  createCertificateRequest,
  createCertificateRequestAsync,
  decodePem,
  encodePem,
  exportSpki,
  judgeIntermediate,
} from '@rollcall/x509';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { deleteMeta, findMeta, writeMeta } from '../../database/meta.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Using } from '../../hub.ts';
import { decodeKeyReference, encodeKeyReference, requireKms } from '../kms/kms-signers.ts';
import { keyIdOf, listAuthorities } from './authorities.ts';

/** The location of the requested key, which is stored encrypted in the table `meta`. */
export const requestPlace = { table: 'meta', row: 'authority_request', column: 'value' } as const;

interface NextKey {
  /** PKCS #8, or an encoded `KeyReference`. */
  readonly stored: Uint8Array;
  readonly csr: Uint8Array;
  readonly kms?: string;
}

/**
 * Stores a key for the next intermediate, and returns its signing request. `uri` selects a key in a KMS; without it,
 * the hub generates the key. Replaces any earlier request, whose key may have leaked together with the current one.
 * Throws `kms_key_unsuitable` if an earlier version of the authority has used that KMS key.
 */
export async function requestAuthority(hub: Using<'keys'>, actor: Actor, uri?: string): Promise<AuthorityRequest> {
  const { stored, csr, ...place } = uri === undefined ? createKey(hub) : await findKmsKey(hub, uri);
  const key = hash('sha256', publicKeyOf(stored), 'hex');
  const ciphertext = hub.vault.encrypt(requestPlace, stored);
  await transact(hub.db, async (tx) => {
    // Refuse to reuse a key: rotations distinguish authorities by their keys, and an earlier key may have leaked.
    if (
      uri !== undefined &&
      (await listAuthorities(tx, hub.vault)).some(({ certificate }) => keyIdOf(certificate) === key)
    )
      throw new RollcallError('kms_key_unsuitable', { ...place, reason: 'the hub has used this key before' });
    await writeMeta(tx, hub.vault, requestPlace.row, encodeBase64url(ciphertext));
    await auditChange(hub, tx, actor, 'authority.requested', 'authority', { key, ...place });
  });
  const leavesKms = uri === undefined && hub.authorities.issuing.remote !== undefined;
  const { trustDomain } = hub.identity;
  return {
    key,
    trustDomain,
    request: encodePem('CERTIFICATE REQUEST', csr),
    ...place,
    ...(leavesKms && { leavesKms }),
  };
}

function createKey({ generateKeyPair, identity }: Using<'keys'>): NextKey {
  const { privateKey } = generateKeyPair();
  const stored = privateKey.export({ format: 'der', type: 'pkcs8' });
  return { stored, csr: createCertificateRequest(privateKey, identity.trustDomain) };
}

async function findKmsKey({ authorities, identity, generateKeyPair }: Using<'keys'>, uri: string): Promise<NextKey> {
  const kms = requireKms(authorities.kms);
  const reference = await kms.resolve(uri);
  const jwtKey = encodeBase64url(generateKeyPair().privateKey.export({ format: 'der', type: 'pkcs8' }));
  const stored = encodeKeyReference({ ...reference, jwtKey });
  const csr = await createCertificateRequestAsync(publicKeyOf(stored), kms.of(reference).direct, identity.trustDomain);
  return { stored, csr, kms: reference.uri };
}

function publicKeyOf(stored: Uint8Array): Uint8Array {
  const reference = decodeKeyReference(stored);
  if (reference !== undefined) return Buffer.from(reference.spki, 'base64url');
  return exportSpki(createPublicKey(createPrivateKey({ key: Buffer.from(stored), format: 'der', type: 'pkcs8' })));
}

async function findRequestedKey({ vault }: Using<'keys'>, db: Db): Promise<Uint8Array | undefined> {
  const text = await findMeta(db, vault, requestPlace.row);
  return text === undefined ? undefined : vault.decrypt(requestPlace, Buffer.from(text, 'base64url'));
}

/**
 * Tests the requested key if it is in a KMS, and rejects if the KMS does not sign with it. The test is needed because
 * days may pass between a request and its rotation.
 */
export async function testRequestedKey(hub: Using<'keys'>): Promise<void> {
  const stored = await findRequestedKey(hub, hub.db);
  const reference = stored && decodeKeyReference(stored);
  if (reference !== undefined) await requireKms(hub.authorities.kms).of(reference).test();
}

/**
 * Verifies that `chain` (PEM) certifies the requested key, deletes the request, and returns the verified certificates
 * with the key. Throws `authority_not_requested` if the request or the chain is missing, and `authority_chain_invalid`
 * if verification fails.
 */
export async function redeemAuthorityRequest(hub: Using<'keys'>, tx: Tx, chain: string | undefined) {
  const privateKeyPkcs8 = await findRequestedKey(hub, tx);
  if (privateKeyPkcs8 === undefined || chain === undefined) throw new RollcallError('authority_not_requested');
  const verified = judgeIntermediate(decodePem('CERTIFICATE', chain), {
    trustDomain: hub.identity.trustDomain,
    spkiDer: publicKeyOf(privateKeyPkcs8),
    nowMs: hub.clock.now(),
  });
  await deleteMeta(tx, requestPlace.row);
  return { ...verified, privateKeyPkcs8 };
}
