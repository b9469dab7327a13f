/**
 * The certificate of the TLS listeners. The hub issues a new one at each start, halfway through its lifetime, and when
 * the issuing authority or the TLS key changes. Renewal affects only new connections.
 */

import { createPublicKey, type KeyObject } from 'node:crypto';
import { equalBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { Log, Random } from '@rollcall/core/ports';
import { isInGap } from '@rollcall/core/rotation';
import {
  createRoot,
  decodePem,
  encodeCertificatePem,
  exportSpki,
  hubId,
  type IssuedCertificate,
  issueCertificateAsync,
  parseCertificate,
} from '@rollcall/x509';
import { isKmsFailure } from '../../adapters/kms/open-kms-key.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { findMeta, writeMeta } from '../../database/meta.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';
import type { ServerTls } from '../../http/server-options.ts';
import { type LiveAuthorities, signingAuthorityOf } from '../authority/live-authorities.ts';
import { importServerKey, type LiveHubKeys } from '../hub-keys/hub-keys.ts';
import { ignoreKmsFailure } from '../kms/watched-key.ts';

export interface ServerCertificate {
  /** The current certificate and key. */
  readonly tls: ServerTls;
  readonly endsAtMs: number;
  /** The certificate has expired although its authority could have renewed it. */
  readonly hasEnded: boolean;
  /** Three quarters of the lifetime have passed, so the renewal must have failed. */
  readonly isLate: boolean;
  /** Calls `show` with each renewed certificate. */
  onRenewal(show: (tls: ServerTls) => void): void;
  renewIfDue(): Promise<void>;
}

interface ServerCertificateParts {
  /** Where a certificate from a KMS is kept for the next start. */
  readonly tables?: Tables;
  readonly authorities: Pick<LiveAuthorities, 'issuing' | 'onChange'>;
  readonly keys: LiveHubKeys;
  readonly names: { readonly dnsNames: readonly string[]; readonly ipAddresses: readonly string[] };
  readonly clock: HubClock;
  readonly random: Random;
  readonly log: Log;
}

export async function createServerCertificate(parts: ServerCertificateParts): Promise<ServerCertificate> {
  const { clock, random, log } = parts;
  const listeners: ((tls: ServerTls) => void)[] = [];
  let unstored: string | undefined;
  let hasMissedChange = false;
  const storeSpare = async (): Promise<void> => {
    const chain = unstored;
    if (chain === undefined || parts.tables === undefined) return;
    await storeSpareCertificate(parts.tables, chain);
    if (unstored === chain) unstored = undefined;
  };

  const issue = async () => {
    const { issuing } = parts.authorities;
    const authority = signingAuthorityOf(issuing);
    const privateKey = importServerKey(parts.keys.get().current.serverKey);
    const { certificatePem, notBeforeMs, notAfterMs } = await issueCertificateAsync({
      authority,
      subjectPublicKey: createPublicKey(privateKey),
      commonName: 'hub',
      uri: hubId(authority.trustDomain),
      ...parts.names,
      usage: 'serverAuth',
      nowMs: withinValidity(authority.certificate, clock.now()),
      lifetimeMs: limits.serverCertificateLifetimeMs,
      random,
    });
    const certificate = certificatePem + encodeCertificatePem(authority.certificateDer);
    const key = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
    if (issuing.remote !== undefined) unstored = certificate;
    return { notBeforeMs, notAfterMs, issuer: authority.certificate, tls: { certificate, key } };
  };
  let issued = await issue().catch((error: unknown) => {
    if (!isKmsFailure(error) || parts.tables === undefined) throw error;
    hasMissedChange = true;
    return readSpare(parts, parts.tables);
  });
  // One at a time, so that a slow signature cannot replace a later certificate.
  const renew = createSharedRun(async () => {
    issued = await issue();
    hasMissedChange = false;
    for (const show of listeners) show(issued.tls);
    log.info('the hub renewed the TLS certificate of its listeners', {
      until: new Date(issued.notAfterMs).toISOString(),
    });
    await storeSpare();
  });
  // After a failure, the `certificate` job tries again and logs the cause.
  const onChange = () =>
    void renew().catch(() => {
      hasMissedChange = true;
    });
  parts.authorities.onChange(onChange);
  parts.keys.onChange(onChange);
  /** A renewal cannot extend the certificate beyond the validity of its authority. */
  const canImprove = (): boolean =>
    clock.now() < issued.notBeforeMs
      ? withinValidity(issued.issuer, clock.now()) < issued.notBeforeMs
      : issued.notAfterMs < issued.issuer.notAfterMs;

  return {
    get tls() {
      return issued.tls;
    },
    get endsAtMs() {
      return issued.notAfterMs;
    },
    get hasEnded() {
      return clock.now() >= issued.notAfterMs && canImprove();
    },
    get isLate() {
      return shareOfLifetime(issued, clock.now()) >= 3 / 4 && canImprove();
    },
    onRenewal: (show) => void listeners.push(show),
    renewIfDue: async () => {
      await storeSpare();
      // A failing job would make the hub unready, and a KMS outage must not stop heartbeats.
      if (hasMissedChange) return renew().catch(ignoreKmsFailure);
      const time = clock.read();
      const { nowMs } = time;
      // If the unconfirmed wall clock is right, a new certificate would already be expired.
      if (isInGap(nowMs + limits.serverCertificateLifetimeMs, time)) return;
      if (isDue(issued, nowMs) && canImprove()) await renew().catch(ignoreKmsFailure);
    },
  };
}

async function readSpare({ authorities, keys, clock, random }: ServerCertificateParts, tables: Tables) {
  const { trustDomain, certificate: issuer } = authorities.issuing.authority;
  const privateKey = importServerKey(keys.get().current.serverKey);
  const certificate = await readSpareCertificate(tables, privateKey, { trustDomain, random, nowMs: clock.now() });
  const { notBeforeMs, notAfterMs } = parseCertificate(decodePem('CERTIFICATE', certificate)[0] as Uint8Array);
  const key = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
  return { notBeforeMs, notAfterMs, issuer, tls: { certificate, key } };
}

type Validity = Pick<IssuedCertificate, 'notBeforeMs' | 'notAfterMs'>;

/** Also due if the clock was set back to a time before the certificate. */
function isDue(validity: Validity, nowMs: number): boolean {
  return nowMs < validity.notBeforeMs || shareOfLifetime(validity, nowMs) >= 1 / 2;
}

/**
 * An expired authority must not prevent startup. Until it is replaced, the hub clamps the issue time to the authority's
 * validity period. Hosts still accept the certificate because they pinned its key.
 */
function withinValidity({ notBeforeMs, notAfterMs }: Validity, nowMs: number): number {
  return Math.min(Math.max(nowMs, notBeforeMs), notAfterMs - 1_000);
}

function shareOfLifetime({ notBeforeMs, notAfterMs }: Validity, nowMs: number): number {
  return (nowMs - notBeforeMs) / (notAfterMs - notBeforeMs);
}

/**
 * Keeps the chain (PEM, leaf first) for a start while the KMS cannot sign. The hub has to start even if that key is lost,
 * because only a running hub can rotate to another one.
 */
function storeSpareCertificate({ db, vault }: Tables, chain: string): Promise<void> {
  return transact(db, (tx) => writeMeta(tx, vault, 'spare_certificate', chain));
}

/** The stored chain for this key. Otherwise a self-signed certificate, which only callers that pin the key accept. */
async function readSpareCertificate(
  { db, vault }: Tables,
  privateKey: KeyObject,
  otherwise: { readonly trustDomain: string; readonly random: Random; readonly nowMs: number },
): Promise<string> {
  const publicKey = createPublicKey(privateKey);
  const chain = (await awaitOrUnreadable(findMeta(db, vault, 'spare_certificate'))) ?? '';
  const [leaf] = decodePem('CERTIFICATE', chain);
  if (leaf !== undefined && equalBytes(parseCertificate(leaf).spkiDer, exportSpki(publicKey))) return chain;
  return createRoot({ ...otherwise, generateKeyPair: () => ({ publicKey, privateKey }) }).certificatePem;
}
