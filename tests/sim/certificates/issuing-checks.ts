/** Which hosts get certificates, when an authority may sign, and when hosts may stop trusting it. */

import { decodeBase64url, encodeHex, equalBytes } from '@rollcall/core/bytes';
import type { HostKeyPair } from '@rollcall/core/seal';
import { verifyCertificateRequest } from '@rollcall/x509';
import { applies } from '../exemptions.ts';
import { assertThat, type Check } from '../invariants/invariant.ts';
import { readJson } from '../machines/exchange.ts';
import { pinOf } from '../reference-recovery.ts';
import type { World } from '../world.ts';
import { type Certificate, type CertificateLedger, SERVICE } from './ledger.ts';

const DAY_MS = 86_400_000;

export function issuingChecks(ledger: CertificateLedger): Check {
  /** Hosts that have caught up with the authority. From then on, a planned rotation must not break their connections. */
  const covered = new Set<string>();
  return {
    onRequest: (_world, { state }, { path, body }) => {
      if (body === undefined || (path !== '/v1/certificates' && path !== '/v1/join')) return;
      const csr = decodeBase64url((readJson(body) as { csr?: string }).csr ?? '');
      if (csr?.length) noteProof(ledger, csr, state?.durable.hostKeys ?? []);
    },
    onCommit: (world) => {
      const { issuing, rotation } = ledger;
      for (const certificate of ledger.read()) checkIssued(world, ledger, certificate);
      if (ledger.rotation?.phase !== rotation?.phase) {
        const event = `authority rotation: ${ledger.rotation?.reason} ${ledger.rotation?.phase}`;
        world.record(event);
        world.coverage.note(event);
      }
      if (ledger.issuing.version > issuing.version && !equalBytes(issuing.root, ledger.issuing.root))
        checkSwitch(world, ledger);
      checkPeers(world, ledger, covered);
    },
    onAgentState: (world, { host }, { durable, diskProblem }) => {
      const before = ledger.held.get(host);
      if (before === durable) return;
      ledger.held.set(host, durable);
      if (before?.bundle?.id !== durable.bundle?.id) world.record(`${host} has a bundle of ${durable.roots.length}`);
      // With a full disk, the agent has its new certificates only in memory.
      if (diskProblem === undefined && !ledger.isRotating && hasCaughtUp(ledger, host)) covered.add(host);
      checkPeers(world, ledger, covered);
    },
  };
}

/** Records which host keys the sender of a request really has. */
export function noteProof(ledger: CertificateLedger, csr: Uint8Array, hostKeys: readonly HostKeyPair[]): void {
  const key = encodeHex(verifyCertificateRequest(csr).spkiSha256);
  for (const hostKey of hostKeys) ledger.proofs.add(`${key} ${hostKey.public.fingerprint}`);
}

export function hasCaughtUp(ledger: CertificateLedger, host: string): boolean {
  const { issuing } = ledger;
  const certificates = ledger.certificatesOf(host);
  const areCurrent = certificates.length > 0 && certificates.every(({ issuer }) => issuer.version === issuing.version);
  return areCurrent && ledger.trusts(host, issuing) && ledger.held.get(host)?.roots.length === 1;
}

function checkIssued(world: World, ledger: CertificateLedger, certificate: Certificate): void {
  const { host, incarnation, use, key_sha256: key, issuer } = certificate;
  const got = `${host} got a ${use} certificate from authority ${issuer.version}`;
  world.record(got);
  world.coverage.note(`a certificate was issued: ${use}`);
  const pin = pinOf(world.snapshot, host);
  const need = (holds: boolean, what: string) =>
    assertThat(holds, 'certificates need proof', () => `${got} without ${what}`);
  need(ledger.proofs.has(`${key} ${pin?.fingerprint}`), 'its pinned key');
  need(pin?.trust_source !== 'first-use', 'a confirmed pin');
  need(ledger.holds(`${host} is active as ${incarnation}`), 'being active');
  need(use !== SERVICE || ledger.holds(`${host} is a service`), 'that identity');
  const mayIssue = ledger.wasTrue(`${issuer.version} issues`, world.scheduler.nowMs - world.cacheAgeMs);
  assertThat(mayIssue, 'trust before signing', () => `${got}, which is ${issuer.state} and does not issue`);
}

function checkSwitch(world: World, ledger: CertificateLedger): void {
  for (const host of ledger.held.keys()) {
    if (ledger.trusts(host, ledger.issuing)) continue;
    assertThat(
      !mustWaitFor(world, ledger, host),
      'trust before signing',
      () => `${host} lacks the root that signs now`,
    );
    if (world.agents.get(host)?.isGone) world.coverage.note('a host slept through a change of the root');
  }
}

/** The hub and every covered host trust every unexpired certificate that a covered host uses. */
function checkPeers(world: World, ledger: CertificateLedger, covered: Set<string>): void {
  for (const host of covered) if (!mustWaitFor(world, ledger, host)) covered.delete(host);
  const hubMs = Math.max(world.hub.time?.now() ?? Number.POSITIVE_INFINITY, ledger.latestHubMs);
  for (const { host, use, issuer, not_after } of [...covered].flatMap((one) => ledger.certificatesOf(one))) {
    if (not_after <= hubMs || (use === SERVICE && !ledger.holds(`${host} is a service`))) continue;
    const refusing = [...covered].filter((peer) => use !== 'client' && !ledger.trusts(peer, issuer));
    if (use === 'client' && !ledger.holds(`${issuer.version} is trusted`)) refusing.push('the hub');
    assertThat(
      refusing.length === 0,
      'containment',
      () => `${refusing.join()} would refuse the ${use} certificate of ${host} from authority ${issuer.version}`,
    );
  }
}

function mustWaitFor(world: World, ledger: CertificateLedger, host: string): boolean {
  const { rotation, heard } = ledger;
  const status = world.snapshot.hosts.get(host)?.status;
  if (status !== 'active' && status !== 'suspended') return false;
  if (rotation === undefined || !ledger.isRotating) return true;
  if (rotation.reason === 'leak' || ledger.isExcluded(host)) return false;
  // Without a client certificate, the hub cannot tell a host from an attacker who has its bearer.
  const isValid = ({ use, not_after, issuer, incarnation }: Certificate) =>
    use === 'client' &&
    not_after > ledger.latestHubMs &&
    ledger.holds(`${issuer.version} is trusted`) &&
    ledger.holds(`${host} is active as ${incarnation}`);
  const cause = world.exemptions.causeOf(host);
  const isKnown = cause === undefined || ledger.certificatesOf(host).some(isValid);
  if (!applies(world, 'trust before signing', isKnown ? undefined : cause)) return false;
  return ledger.holds(`${host} is a service`) || rotation.started_at - (heard.get(host)?.hubMs ?? 0) < DAY_MS;
}
