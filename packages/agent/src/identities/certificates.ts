/**
 * Decides which certificates the host needs and when to renew them. Verifies each new certificate before it is stored,
 * so that an invalid one never replaces a valid one.
 */

import { hash } from 'node:crypto';
import { isRenewalOverdue } from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { backoffMs, isRenewalPaused } from '@rollcall/core/liveness';
import { judgeHostCertificate } from '@rollcall/x509';
import { hubNowMs } from '../clock/clock.ts';
import type { AgentRoute, AgentState, CertificateMemory, Moment } from '../state/agent-state.ts';
import {
  type CertificateKey,
  type CertificateSlot,
  type HeldCertificate,
  publicKeyOf,
  toHeldCertificate,
} from '../state/certificates.ts';
import type { DurableState } from '../state/durable-state.ts';
import { hasFileFor, serviceUses } from './held-identities.ts';
import { isOutdated } from './outdated-certificate.ts';
import { isFromOtherAuthority } from './trust-bundle.ts';

/** The maximum delay before an agent retries a refused certificate request. */
export const CERTIFICATE_RETRY_MAX_MS = 600_000; // 10 min

const freshMemory: CertificateMemory = { failures: 0, nextAtMs: Number.NEGATIVE_INFINITY };

/** The certificates that this host keeps current, most important first. */
export function wantedCertificates(state: AgentState, now: Pick<Moment, 'tokenFiles'>): readonly CsrUse[] {
  const listener: CsrUse[] = state.hasListener || hasFileFor('listener', now) ? ['listener'] : [];
  const caller: CsrUse[] = state.hasCallerSocket || hasFileFor('caller', now) ? ['caller'] : [];
  const hasClient = state.durable.certificates.get('client')?.current !== undefined;
  const client: CsrUse[] = hasClient || isClientRejected(state) ? ['client'] : [];
  // An older hub refuses `caller`, and a failure delays the certificates after it.
  return [...client, ...listener, ...serviceUses(state), ...caller];
}

/**
 * The certificate to request now, if any. Between two heartbeats, the agent requests each certificate at most once and
 * stops at the first failure, so that these requests cannot stop the heartbeats.
 */
export function dueCertificate(state: AgentState, now: Moment): CsrUse | undefined {
  const { durable, renewals, joiningRefused } = state;
  if (now.makeCertificateRequest === undefined || durable.roots.length === 0) return undefined;
  if ([...renewals.values()].some(({ seq, problem }) => seq === state.seq && problem !== undefined)) return undefined;
  // The join response will include a certificate for this key.
  if (durable.joining?.csr !== undefined && !joiningRefused) return undefined;
  return wantedCertificates(state, now).find((use) => {
    const { seq, nextAtMs } = memoryOf(state, use);
    return seq !== state.seq && now.monotonicMs >= nextAtMs && isRenewalDue(state, use, now);
  });
}

export function isReissuing(state: AgentState, now: Moment): boolean {
  return wantedCertificates(state, now).some((use) => isFromOtherAuthority(state.durable, use));
}

export function isCertificateRoute(route: AgentRoute | undefined): boolean {
  return route === 'challenge' || route === 'certificate';
}

export function memoryOf({ renewals }: Pick<AgentState, 'renewals'>, use: CsrUse): CertificateMemory {
  return renewals.get(use) ?? freshMemory;
}

export function remember(state: AgentState, use: CsrUse, changes: Partial<CertificateMemory>): AgentState {
  return { ...state, renewals: new Map(state.renewals).set(use, { ...memoryOf(state, use), ...changes }) };
}

export function withSlot(durable: DurableState, use: CsrUse, slot: CertificateSlot): DurableState {
  return { ...durable, certificates: new Map(durable.certificates).set(use, slot) };
}

/** Verifies a chain against the private key of the request. Throws `certificate_unusable`. */
export function acceptCertificate(
  durable: DurableState,
  privateKey: CertificateKey,
  { use, chain, nowMs }: { readonly use: CsrUse; readonly chain: readonly Uint8Array[]; readonly nowMs: number },
): HeldCertificate {
  const { roots, trustDomain, host } = durable;
  // Only the hub judges the dates of the client certificate, so a wrong clock cannot lock the host out.
  const validAt = use === 'client' ? 'any_time' : nowMs;
  judgeHostCertificate(
    { chain, bundle: roots, trustDomain, host, use, nowMs: validAt, spkiDer: publicKeyOf(privateKey) },
    (reason, cause) => new RollcallError('certificate_unusable', { reason }, { cause }),
  );
  return toHeldCertificate(privateKey, chain, incarnationOf(durable));
}

/** Updates the renewal state when certificates or the trust bundle take effect. */
export function rememberWrite(
  before: Pick<AgentState, 'durable' | 'renewals' | 'seq'>,
  after: DurableState,
  now: Moment,
): AgentState['renewals'] {
  const renewals = new Map(before.renewals);
  for (const [use, { current }] of after.certificates) {
    if (current !== undefined && current !== before.durable.certificates.get(use)?.current) {
      // The host's bundle is outdated. Until it has a new one, another request would only get the same issuer.
      const pause = isFromOtherAuthority(after, use) ? { nextAtMs: now.monotonicMs + CERTIFICATE_RETRY_MAX_MS } : {};
      renewals.set(use, { ...freshMemory, ...pause, seq: before.seq, obtainedAtMs: now.monotonicMs });
    } else if (after.bundle !== before.durable.bundle) {
      // A new bundle ends the backoff, because it may replace an authority that could not issue.
      renewals.set(use, { ...memoryOf(before, use), nextAtMs: freshMemory.nextAtMs });
    }
  }
  return renewals;
}

export function withoutBackoff({ renewals }: AgentState): AgentState['renewals'] {
  return new Map([...renewals].map(([use, memory]) => [use, { ...memory, nextAtMs: freshMemory.nextAtMs }]));
}

/** A corrected clock ends the backoff, because the host's programs may have only expired certificates by now. */
export function withClock(state: AgentState, clock: AgentState['clock']): AgentState {
  const isCorrected = state.clock.state === 'clock_unsynchronized' && clock.state === 'synchronized';
  return { ...state, clock, renewals: isCorrected ? withoutBackoff(state) : state.renewals };
}

/** Starts like the normal backoff but grows to ten minutes, because the fix may need an operator. */
export function certificateRetryMs(failures: number, now: Moment, use?: CsrUse): number {
  // Heartbeats may depend on this certificate.
  if (use === 'client') return backoffMs(failures - 1, now.random);
  const more = 2 ** Math.min(10, Math.max(0, failures - FAILURES_WITHIN_A_MINUTE));
  const times = Math.min(more, CERTIFICATE_RETRY_MAX_MS / limits.backoffMaxMs);
  return Math.round(times * backoffMs(failures - 1, now.random));
}

/** True once three quarters of the validity period have passed, so that operators are alerted before an outage. */
export function isOverdue(state: AgentState, use: CsrUse, now: Moment): boolean {
  const current = state.durable.certificates.get(use)?.current;
  return current === undefined || isRenewalOverdue(current.notBeforeMs, current.notAfterMs, hubNowMs(state, now));
}

/** Whether a certificate that the host has, and still needs, is overdue. */
export function isAnyOverdue(state: AgentState, now: Moment): boolean {
  const { certificates } = state.durable;
  return wantedCertificates(state, now).some((use) => certificates.get(use)?.current && isOverdue(state, use, now));
}

/** Updates the renewal state after an accepted heartbeat. */
export function rememberAccepted(state: AgentState, certify: boolean): AgentState['renewals'] {
  if (certify) return state.renewals;
  const memory = memoryOf(state, 'client');
  const { problem: _problem, ...rest } = memory;
  // Attempts to replace a rejected certificate no longer matter.
  const kept = isClientRejected(state) ? { ...rest, ...freshMemory } : memory;
  return new Map(state.renewals).set('client', { ...kept, wasAccepted: true });
}

/** A refusal gives no reason, so the cause may be a missing certificate, or one that a restored hub does not know. */
function isClientRejected({ certify, isRefused }: AgentState): boolean {
  return certify === true || isRefused === true;
}

const FAILURES_WITHIN_A_MINUTE = 6;
const RENEWAL_SHARE = 0.5;
const RENEWAL_JITTER = 0.1;

/** The incarnation of the keys that the hub delivered; `null` before the first delivery. */
export function incarnationOf({ assignments }: DurableState): number | null {
  const master = assignments.get('master');
  const value = master?.accept.find(({ version }) => version === master.send)?.value;
  return value !== undefined && 'incarnation' in value ? value.incarnation : null;
}

/**
 * Renewal is due after 40 to 60 percent of the validity period, or as soon as the incarnation or the issuer changes. A
 * certificate that this process obtained ages by the monotonic clock, because a wall clock that is ahead would cause a
 * renewal loop.
 */
function isRenewalDue(state: AgentState, use: CsrUse, now: Moment): boolean {
  const current = state.durable.certificates.get(use)?.current;
  if (current === undefined || current.incarnation !== incarnationOf(state.durable)) return true;
  if (isFromOtherAuthority(state.durable, use) || isOutdated(state, use, now.monotonicMs)) return true;
  const { obtainedAtMs, wasAccepted = false } = memoryOf(state, use);
  if (use === 'client' && isClientRejected(state)) {
    // If a new certificate did not help, the cause is probably a different one.
    return wasAccepted || obtainedAtMs === undefined || now.monotonicMs - obtainedAtMs >= CERTIFICATE_RETRY_MAX_MS;
  }
  const afterMs = lengthOf(current) * (RENEWAL_SHARE - RENEWAL_JITTER + 2 * RENEWAL_JITTER * fractionOf(current));
  // The certificate was issued while the hub's clock was ahead.
  if (state.clock.state === 'synchronized' && hubNowMs(state, now) < current.notBeforeMs) return true;
  // The monotonic clock misses the time for which a virtual machine was paused.
  const isLate = state.clock.state !== 'unknown' && isOverdue(state, use, now);
  // Heartbeats may depend on the client certificate, so it cannot wait for the clock any longer.
  if (isRenewalPaused(state.clock, now.monotonicMs)) return use === 'client' && isLate;
  const latestMs = Math.max(hubNowMs(state, now), now.wallMs);
  if (obtainedAtMs === undefined) return latestMs - current.notBeforeMs >= afterMs;
  return isLate || now.monotonicMs - obtainedAtMs >= afterMs;
}

function lengthOf({ notBeforeMs, notAfterMs }: HeldCertificate): number {
  return notAfterMs - notBeforeMs;
}

/** Per-certificate jitter in [0, 1), so that hosts that joined together do not renew together. */
function fractionOf({ chain: [leaf = new Uint8Array()] }: HeldCertificate): number {
  return Number.parseInt(hash('sha256', leaf, 'hex').slice(0, 8), 16) / 2 ** 32;
}
