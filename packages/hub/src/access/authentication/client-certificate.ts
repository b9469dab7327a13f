/**
 * Identifies the client certificate of a connection. The handshake proves only that the peer has the private key. The
 * hub then requires the exact bytes of a certificate in its own records, which is stricter than validating a chain.
 */
import { hash, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isAccepted, judgeClientCertificate } from '@rollcall/core/auth-methods';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Db } from '../../database/schema.ts';
import type { Readable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { PeerCertificate } from '../../fleet/registry/host-entry.ts';
import type { HostEntry, Registry } from '../../fleet/registry/registry.ts';
import { findCertificate } from '../../keys/certificates/certificates.ts';

export interface CertificateHub {
  readonly db: Db;
  readonly vault: Vault;
  readonly clock: HubClock;
  readonly registry: Omit<Registry, 'pools' | 'onDeparted' | 'recordOnlyAssignments'>;
  readonly authorities: {
    readonly trusted: readonly { readonly id: string; readonly notAfterMs: number }[];
    catchUp(): Promise<void>;
  };
}

/** `null`: the peer presented no client certificate of this hub. */
export type Presented = Readable<PeerCertificate | null>;

/** TLS 1.3 has no renegotiation, so the certificate of a connection never changes. Its validity does. */
const byConnection = new WeakMap<Socket, PeerCertificate | null>();

/**
 * Returns a promise only if it has to ask the database. `claimedHost` is unverified: it only finds the cached record of
 * a host that reconnects.
 */
export function presentedCertificate(
  hub: CertificateHub,
  socket: Socket,
  claimedHost: string | null,
): Presented | Promise<Presented> {
  const known = byConnection.get(socket);
  if (known !== undefined) return known;
  const peer = (socket as Partial<TLSSocket>).getPeerX509Certificate?.();
  if (peer === undefined) return keep(socket, null);
  const digest = hash('sha256', peer.raw, 'base64url');
  const last = claimedHost === null ? undefined : hub.registry.get(claimedHost)?.certificate;
  if (last?.digest === digest) return keep(socket, last);
  return findCertificate(hub.db, hub.vault, lookupOf(peer)).then(
    (record) => keep(socket, toPeerCertificate(record, digest)),
    () => 'unreadable',
  );
}

/** If the database could not identify the certificate of this connection, returns a function that asks it again. */
export function retryOfLookup(hub: CertificateHub, socket: Socket): (() => Promise<Presented>) | undefined {
  const peer = byConnection.has(socket) ? undefined : (socket as Partial<TLSSocket>).getPeerX509Certificate?.();
  if (peer === undefined) return undefined;
  return () =>
    findCertificate(hub.db, hub.vault, lookupOf(peer)).then(
      (record) => toPeerCertificate(record, hash('sha256', peer.raw, 'base64url')),
      () => 'unreadable',
    );
}

/** The certificate that `presentedCertificate` has found for this connection. */
export function knownCertificate(socket: Socket): PeerCertificate | null {
  return byConnection.get(socket) ?? null;
}

export function isCertificateValid(hub: CertificateHub, certificate: PeerCertificate | null, nowMs?: number): boolean {
  if (certificate === null) return false;
  const host = hub.registry.get(certificate.host);
  return judgeClientCertificate(certificate, host, hub.authorities.trusted, nowMs ?? hub.clock.now()) === 'valid';
}

/** Whether the hub would issue and accept a client certificate for this host. */
export function mayUseMtls({ registry }: Pick<CertificateHub, 'registry'>, entry: HostEntry): boolean {
  const isConfirmed = entry.pinState === 'pinned' && entry.pinTrustSource !== 'first-use';
  return isConfirmed && isAccepted('mtls', registry.fleetAuthMethods, entry.authMethods);
}

function keep(socket: Socket, certificate: PeerCertificate | null): PeerCertificate | null {
  byConnection.set(socket, certificate);
  return certificate;
}

function lookupOf({ serialNumber, raw }: X509Certificate): Parameters<typeof findCertificate>[2] {
  return { serial: serialNumber.toLowerCase(), der: raw };
}

function toPeerCertificate(
  record: Awaited<ReturnType<typeof findCertificate>>,
  digest: string,
): PeerCertificate | null {
  if (record?.use !== 'client') return null;
  const { host, incarnation, authority, issued_at: issuedAtMs, not_after: notAfterMs } = record;
  return { digest, host, incarnation, authority, issuedAtMs, notAfterMs };
}
