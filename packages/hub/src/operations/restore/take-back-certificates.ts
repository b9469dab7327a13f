/**
 * Recovers the certificate records that a restore has lost, because the hub can revoke only certificates that it has a
 * record of. After a restore, the hub asks each agent in the heartbeat response for the certificates of its programs,
 * verifies them, and stores those that it does not know.
 */
import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseCsrUse } from '@rollcall/core/keys';
import type { HeartbeatBody } from '@rollcall/protocol';
import { judgeHostCertificate, parseCertificate } from '@rollcall/x509';
import { auditChange, hubActor } from '../../audit/audit.ts';
import { recordChange } from '../../database/changes.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { findHost, identitiesOf } from '../../fleet/hosts/host-rows.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches } from '../../hub.ts';
import { type CertificateRecord, insertCertificates } from '../../keys/certificates/certificates.ts';
import { isSerialOf } from '../../keys/certificates/host-serial.ts';

type Shown = NonNullable<HeartbeatBody['shownCertificates']>[number];

/**
 * For each host, the epoch, trust state and agent instance of the last answer. The instance is included so that a copy
 * of a host cannot answer for it. Asking again does no harm.
 */
const answered = new WeakMap<HostTrust, string>();

/**
 * Stores the certificates in the heartbeat, or returns the `showCertificates` field that asks for them. Returns an
 * empty string if there is nothing to ask. The hub asks from the restore until one certificate lifetime after the
 * restore is accepted. A failure is logged, and the hub asks again.
 */
export function takeBackCertificates(hub: Caches, heartbeat: RecordedHeartbeat): Part {
  const { body, sender, time } = heartbeat;
  const isFrozen = hub.trust.problem !== null;
  const acceptedAtMs = hub.revocations.list.recovery?.accepted?.atMs ?? Number.NEGATIVE_INFINITY;
  if (!isFrozen && time.nowMs >= acceptedAtMs + hub.settings.certificateLifetimeMs) return '';
  const mark = `${hub.epoch} ${isFrozen} ${body.instance}`;
  if (answered.get(sender.entry) === mark) return '';
  const request = field('showCertificates', true);
  // Only agents since 0.4 report `lists`, and only those with certificates for programs report `revocations`.
  if (body.shownCertificates === undefined) return body.lists && body.revocations !== undefined ? request : '';
  return takeBack(hub, heartbeat, body.shownCertificates).then(
    () => {
      answered.set(sender.entry, mark);
      return '';
    },
    (error: unknown) => {
      postpone(
        hub,
        'the hub cannot recover from a host the certificate records that a restore lost',
        sender.entry.id,
        error,
      );
      return request;
    },
  );
}

async function takeBack(hub: Caches, heartbeat: RecordedHeartbeat, shown: readonly Shown[]): Promise<void> {
  const own = shown.flatMap((one) => verifyShown(hub, heartbeat, one) ?? []);
  const lost = await withoutKnown(hub.db, own);
  if (lost.length > 0) await transact(hub.db, (tx) => store(hub, tx, heartbeat.sender.entry.id, lost));
}

/** Returns a record only if a trusted intermediate has signed the certificate for the sender. */
function verifyShown(hub: Caches, { sender }: RecordedHeartbeat, shown: Shown): CertificateRecord | undefined {
  const { id: host, incarnation } = sender.entry;
  const refuse = (reason: string): Error => new RollcallError('certificate_unusable', { reason });
  try {
    const use = parseCsrUse(shown.use);
    // Never recover a client certificate, because its record would make it a valid credential for the hub again.
    if (use === 'client') throw refuse('client');
    const der = Buffer.from(shown.certificate, 'base64url');
    const { authorityKeyId, serial, spkiSha256, notBeforeMs, notAfterMs } = parseCertificate(der);
    const issuer = hub.authorities.trusted.find(({ authority }) => {
      const { subjectKeyId } = authority.certificate;
      return subjectKeyId !== undefined && authorityKeyId !== undefined && equalBytes(subjectKeyId, authorityKeyId);
    });
    if (issuer === undefined) throw refuse('unknown_issuer');
    const { certificateDer, trustDomain } = issuer.authority;
    const path = { chain: [der, certificateDer], bundle: [issuer.root.der], trustDomain };
    judgeHostCertificate({ ...path, host, use, nowMs: 'any_time' }, refuse);
    if (use.startsWith('service/') && !isSerialOf(hub.vault, host, serial)) throw refuse('other_host');
    return {
      serial,
      host,
      incarnation,
      use,
      key_sha256: encodeHex(spkiSha256),
      // How the host really authenticated is unknown, and earlier releases have no value for "unknown".
      proof: 'pinned-key',
      authority: issuer.id,
      issued_at: notBeforeMs,
      not_after: notAfterMs,
      certificate: der,
    };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    hub.log.debug('the hub ignores a certificate that a host sent for recovery', { host, code: error.code });
    return undefined;
  }
}

async function withoutKnown(db: Db, records: readonly CertificateRecord[]): Promise<CertificateRecord[]> {
  if (records.length === 0) return [];
  const bySerial = new Map(records.map((record) => [record.serial, record]));
  const serials = [...bySerial.keys()];
  const known = await db.selectFrom('certificates').select('serial').where('serial', 'in', serials).execute();
  for (const { serial } of known) bySerial.delete(serial);
  return [...bySerial.values()];
}

async function store(hub: Caches, tx: Tx, id: string, records: readonly CertificateRecord[]): Promise<void> {
  // Another replica may have been faster.
  const lost = await withoutKnown(tx, records);
  if (lost.length === 0) return;
  await insertCertificates(tx, hub.vault, lost);
  for (const { serial, use, not_after } of lost)
    await auditChange(hub, tx, hubActor, 'certificate.recovered', id, { serial, use, notAfter: toTime(not_after) });
  const host = await findHost(tx, hub.vault, id);
  const assigned: readonly string[] = identitiesOf(host);
  const isUnassigned = lost.some(({ use }) => use.startsWith('service/') && !assigned.includes(`/${use}`));
  // Mark the host as changed, so that its certificates are revoked. The revocation list examines only changed hosts,
  // except when the restore is accepted.
  const needsRevocation = host?.status !== 'active' || isUnassigned;
  if (hub.trust.problem === null && needsRevocation) await recordChange(tx, id);
}
