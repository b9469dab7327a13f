/**
 * Caches the currently trusted versions of Rollcall's certificate authority, with their keys ready to sign. Each
 * version is an intermediate CA under an offline root. The trusted roots form the *trust bundle* that hosts receive. A
 * root that the trust record (the hub's revocation file outside the database) lists as leaked is left out, even if a
 * restored database still trusts it.
 */

import { hash } from 'node:crypto';
import type { TrustBundle } from '@rollcall/protocol';
import { type AsyncSigner, type Issuer, type ParsedCertificate, parseCertificate } from '@rollcall/x509';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import type { Db } from '../../database/schema.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import type { Tables } from '../../database/trust-row.ts';
import { type KmsSigner, type KmsSigners, requireKms } from '../kms/kms-signers.ts';
import { type AuthorityRecord, issuingOf, keyIdOf, listAuthorities, openAuthority, sequenceOf } from './authorities.ts';
import { type JwtSigner, openJwtSigner } from './jwt-signer.ts';
import { toTrustBundle } from './trust-bundle.ts';

export type SigningAuthority = Omit<Issuer, 'signer'> & { readonly signer: AsyncSigner };

export interface AuthorityVersion {
  readonly version: number;
  /** The hash of the intermediate's public key, as in the column `certificates.authority`. */
  readonly id: string;
  readonly root: ParsedCertificate;
  /** The intermediate. Sign through `signingAuthorityOf`, because its own signer throws if the key is in a KMS. */
  readonly authority: Issuer;
  /** Present if the key is in a KMS. */
  readonly remote?: { readonly uri: string; readonly issuer: SigningAuthority & { readonly signer: KmsSigner } };
  readonly jwt?: JwtSigner;
  readonly notAfterMs: number;
}

export interface Authorities {
  /** The version that signs new certificates. */
  readonly issuing: AuthorityVersion;
  /**
   * The trusted versions: normally one, and two during a rotation. Empty if the database was restored from before a
   * leak, in which case the hub issues no certificates to hosts.
   */
  readonly trusted: readonly AuthorityVersion[];
  /** The distinct root certificates of the trusted versions, in DER. */
  readonly roots: readonly Uint8Array[];
  readonly bundle: TrustBundle;
  /** An id that changes with the roots and with the issuing version. Hosts report it in heartbeats. */
  readonly bundleId: string;
}

export interface LiveAuthorities extends Authorities {
  readonly kms?: KmsSigners | undefined;
  /**
   * Reads the versions from the database, and applies them if they are newer. Keeps the previous state if it rejects.
   */
  reload(from?: Db): Promise<void>;
  /** Like `reload`, but concurrent callers share their queries (docs/design/identity.md#refusals). */
  catchUp(): Promise<void>;
  /** Registers a listener that is called after each change of the cached versions. */
  onChange(listener: () => void): void;
}

interface Deps extends Tables {
  readonly kms?: KmsSigners | undefined;
  readonly trust: Pick<TrustKeeper, 'record' | 'onAdopted'>;
}

/** Loads the versions from the database. Throws `store_unreadable` or `unusable_authority` if they cannot be used. */
export async function createLiveAuthorities(deps: Deps): Promise<LiveAuthorities> {
  const { db, vault } = deps;
  const listeners: (() => void)[] = [];
  const live: LiveAuthorities = {
    ...open(deps, await listAuthorities(db, vault)),
    kms: deps.kms,
    async reload(from = db) {
      const records = await listAuthorities(from, vault);
      // A slow read must not undo a later one.
      if (sequenceOf(records) <= live.bundle.spiffe_sequence) return;
      Object.assign(live, open(deps, records));
      for (const listener of listeners) listener();
    },
    catchUp: createSharedRun(() => live.reload()),
    onChange: (listener) => void listeners.push(listener),
  };
  deps.trust.onAdopted(async () => {
    if (!live.roots.some((root) => isRevokedRoot(deps.trust, root))) return;
    Object.assign(live, open(deps, await listAuthorities(db, vault)));
    for (const listener of listeners) listener();
  });
  return live;
}

/**
 * Returns the authority to sign with, whether its key is local or in a KMS. The signer may wait for the KMS or fail
 * with it, so never call the signer in a transaction.
 */
export function signingAuthorityOf({ authority, remote }: AuthorityVersion): SigningAuthority {
  return remote?.issuer ?? authority;
}

/** Returns whether the trust record lists this root as revoked, because a key under it has leaked. */
export function isRevokedRoot({ record }: Deps['trust'], root: Uint8Array): boolean {
  return record.versions.has(keyIdOf(root));
}

/**
 * Returns the `bundleId` for these stored versions. Throws `store_unreadable` unless exactly one of them is issuing.
 */
export function bundleIdOf(records: readonly AuthorityRecord[]): string {
  const issuer = hash('sha256', issuingOf(records).certificate, 'hex');
  return hash('sha256', `${sequenceOf(records)} ${issuer}`, 'hex').slice(0, 16);
}

function open({ vault, trust, kms }: Deps, records: readonly AuthorityRecord[]): Authorities {
  const openVersion = (record: AuthorityRecord): AuthorityVersion => {
    const { authority, reference } = openAuthority(vault, record);
    const remote = reference && { uri: reference.uri, issuer: { ...authority, signer: requireKms(kms).of(reference) } };
    return {
      version: record.version,
      id: keyIdOf(record.certificate),
      root: parseCertificate(record.root),
      authority,
      ...(remote && { remote }),
      ...(reference?.jwtKey !== undefined && { jwt: openJwtSigner(reference.jwtKey) }),
      notAfterMs: authority.certificate.notAfterMs,
    };
  };
  const stored = issuingOf(records);
  const trusted = records
    .filter(({ state, root }) => (state === 'issuing' || state === 'trusted') && !isRevokedRoot(trust, root))
    .map(openVersion);
  const roots = [...new Map(trusted.map(({ root: { der } }) => [hash('sha256', der), der])).values()];
  return {
    issuing: trusted.find(({ version }) => version === stored.version) ?? trusted[0] ?? openVersion(stored),
    trusted,
    roots,
    bundle: toTrustBundle(roots, sequenceOf(records)),
    bundleId: bundleIdOf(records),
  };
}
