/**
 * Issues all certificates for hosts, both when they join and when they renew. There are two steps:
 * 1. `signHostCertificates` signs drafts outside any transaction, because signing may wait for a KMS.
 * 2. `storeHostCertificates` checks and stores the drafts in a transaction that has verified the hosts.
 *
 * A certificate leaves the hub only after the second step.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Log, Random } from '@rollcall/core/ports';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import { commonNameOf, dnsNamesOf, issueCertificateAsync, profileOf, type VerifiedRequest } from '@rollcall/x509';
import { type AuditEntry, appendAudits } from '../../audit/audit.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { asOutcome, type Outcome } from '../../database/shared-transaction.ts';
import type { Vault } from '../../database/vault.ts';
import { type HostRecord, identitiesOf } from '../../fleet/hosts/host-rows.ts';
import { type Authorities, type AuthorityVersion, signingAuthorityOf } from '../../keys/authority/live-authorities.ts';
import {
  type CertificateRecord,
  deleteExpiredCertificates,
  insertCertificates,
  listCertificatesOfKeys,
} from '../../keys/certificates/certificates.ts';
import { serialFor } from '../../keys/certificates/host-serial.ts';
import type { LiveNames } from '../../keys/names/live-names.ts';

/** How long the hub keeps records of expired certificates. */
export const ENDED_CERTIFICATES_KEPT_MS = 604_800_000; // 7 d

interface CertificateDeps {
  readonly vault: Vault;
  readonly clock: HubClock;
  readonly random: Random;
  readonly log: Log;
  readonly authorities: Authorities;
  readonly names?: LiveNames;
  readonly settings: { readonly certificateLifetimeMs: number };
}

export interface HostCertificateRequest {
  readonly host: HostRecord;
  readonly use: CsrUse;
  readonly request: VerifiedRequest;
  /** How the host authenticated. */
  readonly proof: 'join-token' | 'pinned-key';
  /** The network address from which the request came. */
  readonly from: string;
  /** How far the host's clock is behind, if known. The certificate is backdated by this amount. */
  readonly behindMs?: number;
}

/** A certificate chain in DER, leaf first. */
export type Chain = readonly Uint8Array[];

/** A certificate that must not leave the hub before `storeHostCertificates` has accepted it. */
export interface Draft {
  readonly asked: HostCertificateRequest;
  readonly record: CertificateRecord;
  /** `false` if the certificate is reused from an earlier request, which has already stored the record. */
  readonly isNew: boolean;
}

/** A draft, together with its host's record as read and verified in the transaction that stores the draft. */
export interface VerifiedDraft {
  readonly host: HostRecord;
  readonly draft: Draft;
}

/**
 * Returns a draft or a refusal for each key of `requests`. A repeated request receives the same certificate for ten
 * minutes, because the first response may have been lost. Refusals include `identity_not_assigned`, `hub_time_jumped`
 * and `unusable_authority`.
 */
export async function signHostCertificates<Key>(
  hub: CertificateDeps,
  db: Db,
  requests: ReadonlyMap<Key, HostCertificateRequest>,
): Promise<Map<Key, Outcome<Draft>>> {
  if (requests.size === 0) return new Map();
  const time = hub.clock.read();
  const { nowMs } = time;
  const hosts = [...requests.values()].map(({ host }) => host.id);
  const keys = [...requests.values()].map(({ request }) => encodeHex(request.spkiSha256));
  const known = await listCertificatesOfKeys(db, hub.vault, { hosts, keys, nowMs });
  await hub.names?.catchUp(db);
  const { issuing } = hub.authorities;
  // After the clock was set back, an earlier certificate is not valid yet.
  const isRecent = (atMs: number) => atMs <= nowMs && nowMs - atMs < limits.joinRepeatMs;
  const recent = known.filter((record) => record.authority === issuing.id && isRecent(record.issued_at));
  const draft = async (asked: HostCertificateRequest): Promise<Draft> => {
    assertEntitled(asked.host, asked.use);
    // Client certificates are issued even if the hub's time is in doubt. Only the hub checks their dates, and hosts may
    // need one to confirm the hub's time.
    if (asked.use !== 'client') assertTimeTrusted(time, nowMs + hub.settings.certificateLifetimeMs);
    assertNotRevoked(hub.authorities);
    const former = recent.find((record) => isSameRequest(record, asked));
    return { asked, record: former ?? (await sign(hub, issuing, asked, nowMs)), isNew: former === undefined };
  };
  const drafts = [...requests].map(async ([key, asked]) => [key, await draft(asked).catch(asOutcome)] as const);
  return new Map(await Promise.all(drafts));
}

/**
 * Stores and audits the new certificates, and returns a chain or a refusal for each key. Refuses a draft if the issuing
 * authority, the host's incarnation or its right to the identity has changed since the signing. Also deletes these
 * hosts' records of certificates that expired more than 7 days ago.
 */
export async function storeHostCertificates<Key>(
  hub: CertificateDeps,
  tx: Tx,
  drafts: ReadonlyMap<Key, VerifiedDraft>,
): Promise<Map<Key, Outcome<Chain>>> {
  const outcomes = new Map<Key, Outcome<Chain>>();
  const { id, authority } = hub.authorities.issuing;
  const records: CertificateRecord[] = [];
  const audit: AuditEntry[] = [];
  for (const [key, { host, draft }] of drafts) {
    const { asked, record, isNew } = draft;
    try {
      assertEntitled(host, asked.use);
      assertNotRevoked(hub.authorities);
      // A rotation of the authority counts the certificates of the outgoing authority, and must not miss a late one.
      if (record.authority !== id || !isSameRequest(record, { ...asked, host })) throw outdatedDraft();
      if (isNew) {
        records.push(record);
        audit.push(auditOf(record, asked.from));
      }
      outcomes.set(key, [record.certificate, authority.certificateDer]);
    } catch (error) {
      outcomes.set(key, asOutcome(error));
    }
  }
  if (records.length === 0) return outcomes;
  const hosts = records.map(({ host }) => host);
  await deleteExpiredCertificates(tx, hosts, hub.clock.now() - ENDED_CERTIFICATES_KEPT_MS);
  await insertCertificates(tx, hub.vault, records);
  await appendAudits(tx, audit);
  return outcomes;
}

/**
 * Signs and stores certificates in the caller's transaction, and returns a chain or a refusal for each key. It is meant
 * for programs that embed the hub. With a KMS, it would delay all other writers.
 */
export async function issueHostCertificates<Key>(
  hub: CertificateDeps,
  tx: Tx,
  requests: ReadonlyMap<Key, HostCertificateRequest>,
): Promise<Map<Key, Outcome<Chain>>> {
  const signed = [...(await signHostCertificates(hub, tx, requests))];
  const drafts = new Map<Key, VerifiedDraft>();
  for (const [key, draft] of signed)
    if (!(draft instanceof RollcallError)) drafts.set(key, { host: draft.asked.host, draft });
  const stored = await storeHostCertificates(hub, tx, drafts);
  return new Map(signed.map(([key, refusal]) => [key, stored.get(key) ?? asOutcome(refusal)]));
}

/** Returns the error for a draft that became outdated during signing. It makes the host retry after a second. */
export function outdatedDraft(): RollcallError {
  return new RollcallError('unavailable', { because: 'changed_while_signing', retryAfterSeconds: 1 });
}

function assertNotRevoked({ trusted }: Authorities): void {
  if (trusted.length === 0) throw new RollcallError('unusable_authority', { reason: 'revoked' });
}

function isSameRequest(record: CertificateRecord, { host, use, request }: HostCertificateRequest): boolean {
  const isSameHost = record.host === host.id && record.incarnation === host.incarnation;
  return isSameHost && record.use === use && record.key_sha256 === encodeHex(request.spkiSha256);
}

/** Signs one certificate, and returns its record without storing it. Throws `unusable_authority`. */
async function sign(
  hub: CertificateDeps,
  version: AuthorityVersion,
  asked: HostCertificateRequest,
  nowMs: number,
): Promise<CertificateRecord> {
  const { host, use, request, proof, behindMs = 0 } = asked;
  const authority = signingAuthorityOf(version);
  const issued = await issueCertificateAsync({
    authority,
    subjectPublicKey: request,
    commonName: commonNameOf(authority.trustDomain, host.id, use),
    ...profileOf(authority.trustDomain, host.id, use),
    ...(hub.names?.of(host.id, use) ?? { dnsNames: dnsNamesOf(authority.trustDomain, host.id, use) }),
    nowMs,
    lifetimeMs: hub.settings.certificateLifetimeMs,
    minLifetimeMs: limits.hostCertificateMinLifetimeMs,
    backdateMs: behindMs,
    random: use.startsWith('service/') ? (bytes) => serialFor(hub.vault, host.id, hub.random(bytes)) : hub.random,
  });
  const record: CertificateRecord = {
    host: host.id,
    incarnation: host.incarnation,
    use,
    key_sha256: encodeHex(request.spkiSha256),
    serial: issued.serial,
    proof,
    authority: version.id,
    issued_at: nowMs,
    not_after: issued.notAfterMs,
    certificate: issued.certificateDer,
  };
  if (issued.clamped) {
    hub.log.warn(
      'a host certificate has a shortened lifetime, because the certificate authority expires first; replace the intermediate',
      {
        code: 'authority_ends',
        host: host.id,
        notAfter: new Date(issued.notAfterMs).toISOString(),
      },
    );
  }
  return record;
}

/** Throws `identity_not_assigned` if `use` is a service identity that is not assigned to the host. */
function assertEntitled(host: HostRecord, use: CsrUse): void {
  if (use === 'client' || use === 'listener' || use === 'caller') return;
  if (!identitiesOf(host).includes(`/${use}`)) throw new RollcallError('identity_not_assigned');
}

function auditOf(
  { host, serial, incarnation, use, key_sha256, proof, issued_at, not_after }: CertificateRecord,
  from: string,
): AuditEntry {
  const notAfter = new Date(not_after).toISOString();
  return {
    at: issued_at,
    actor: { id: host, kind: 'host', authMethod: proof, verified: true },
    action: 'certificate.issued',
    target: host,
    outcome: 'done',
    details: { serial, incarnation, use, key: key_sha256, proof, notAfter, from },
  };
}
