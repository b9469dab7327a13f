/** Compares the credentials of a heartbeat with those that its host has used. */
import { judgeCredentials } from '@rollcall/core/auth-methods';
import { isHostFresh } from '@rollcall/core/liveness';
import type { HostEntry, PeerCertificate } from '../../fleet/registry/host-entry.ts';
import type { AuthenticatedHost } from './authenticate.ts';
import { type CertificateHub, mayUseMtls } from './client-certificate.ts';

type Deps = Pick<CertificateHub, 'registry'>;

export function evaluateSender(hub: Deps, { entry, certificate, version }: AuthenticatedHost) {
  return judgeCredentials(
    { certificate: isOwnCertificate(entry, certificate), derivedToken: version !== null },
    { certificate: usesMtls(hub, entry), derivedToken: entry.provenVersion !== null },
  );
}

export function isOwnCertificate(
  entry: HostEntry,
  certificate: PeerCertificate | null,
): certificate is PeerCertificate {
  return certificate?.incarnation === entry.incarnation;
}

/** A host that is online only without its certificate counts as offline for rotations, with a separate blocker. */
export function presenceOf(hub: Deps, entry: HostEntry, nowMs: number) {
  const isOnline = isHostFresh(entry, nowMs);
  const lacksCertificate = isOnline && !isOwnCertificate(entry, entry.certificate) && usesMtls(hub, entry);
  return { fresh: isOnline && !lacksCertificate, lacksCertificate };
}

/** This outlasts the certificate, or an attacker could report for any host that has been offline for a day. */
function usesMtls(hub: Deps, entry: HostEntry): boolean {
  return entry.certificateExpiresAt !== null && mayUseMtls(hub, entry);
}
