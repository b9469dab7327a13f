/**
 * Issues and renews the certificate of the hub's own TLS listeners. The hub issues a new one at each start, halfway
 * through its lifetime, and when the issuing authority or the TLS key changes. Renewal affects only new connections.
 *
 * If the authority's key is in a KMS, the hub also stores each certificate as a *spare*, so that it can start while the
 * KMS is unavailable.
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
  /** When the current certificate expires. */
  readonly endsAtMs: number;
  /** Whether the certificate has expired, although its authority is valid for long enough to renew it. */
  readonly hasEnded: boolean;
  /**
   * Whether three quarters of the lifetime have passed although renewal is possible, which means that renewal has
   * failed.
   */
  readonly isLate: boolean;
  /** Registers `show` to be called with each renewed certificate. */
  onRenewal(show: (tls: ServerTls) => void): void;
  /**
   * Renews the certificate if that is due, or if an earlier renewal was missed. A KMS failure does not make it reject.
   */
  renewIfDue(): Promise<void>;
}

interface ServerCertificateParts {
  /** The database in which a certificate that a KMS has signed is stored for the next start. */
  readonly tables?: Tables;
  readonly authorities: Pick<LiveAuthorities, 'issuing' | 'onChange'>;
  readonly keys: LiveHubKeys;
  readonly names: { readonly dnsNames: readonly string[]; readonly ipAddresses: readonly string[] };
  readonly clock: HubClock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * Issues the first certificate, and renews it whenever the authority or the keys change. If the KMS cannot sign and
 * `tables` is given, it starts with the spare or a self-signed certificate instead.
 */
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
  // Run one renewal at a time, so that a slow signature cannot replace a later certificate.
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
  /** Returns whether a renewal would help. It cannot extend the certificate beyond the validity of its authority. */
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
      // The wall clock may have jumped ahead. If that unconfirmed time is right, a new certificate would already be
      // expired.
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

/**
 * Returns whether half of the lifetime has passed, or the clock was set back to before the certificate became valid.
 */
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
 * Stores the chain (PEM, leaf first), so that the hub can start while the KMS cannot sign. The hub must start even if
 * the KMS key is lost, because only a running hub can rotate to another key.
 */
function storeSpareCertificate({ db, vault }: Tables, chain: string): Promise<void> {
  return transact(db, (tx) => writeMeta(tx, vault, 'spare_certificate', chain));
}

/**
 * Returns the stored chain if it is for this key. Otherwise returns a self-signed certificate, which only callers that
 * have pinned the key accept.
 */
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
