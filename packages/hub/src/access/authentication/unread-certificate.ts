/** A certificate that a host shows while the database is down counts once the hub can identify it. */
import type { Socket } from 'node:net';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { type CertificateHub, isCertificateValid, type Presented, retryOfLookup } from './client-certificate.ts';
import { isOwnCertificate } from './strongest-credential.ts';

const retries = new WeakMap<HostEntry, () => Promise<Presented>>();

/** Call before `evaluateSender`, for a heartbeat without a known certificate. Returns a promise only if it asks the database. */
export function recordUnreadCertificate(
  hub: CertificateHub,
  entry: HostEntry,
  socket: Socket,
): Promise<void> | undefined {
  if (entry.certificateExpiresAt !== null) return undefined;
  const retry = retryOfLookup(hub, socket);
  if (retry !== undefined) {
    if (!retries.has(entry)) retries.set(entry, retry);
    return undefined;
  }
  const earlier = retries.get(entry);
  return earlier && identify(hub, entry, earlier);
}

async function identify(hub: CertificateHub, entry: HostEntry, retry: () => Promise<Presented>): Promise<void> {
  const found = await retry();
  if (found === 'unreadable') return;
  retries.delete(entry);
  if (found?.host === entry.id && isOwnCertificate(entry, found) && isCertificateValid(hub, found))
    entry.certificateExpiresAt ??= found.notAfterMs;
}
