/**
 * Decides which certificates the host needs and when to renew them. Verifies each new certificate before it is stored,
 * so that an invalid one never replaces a valid one. The functions are pure, and the agent's main loop sends the
 * requests.
 *
 * Each certificate has a "use": `client` authenticates the agent to the hub, `listener` is for serving, `caller` is for
 * calling other hosts, and each service identity has its own. The "memory" of a use is its in-memory renewal state,
 * such as the backoff. The trust bundle contains the CA roots and the current issuing certificate.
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

/** Returns the uses for which this host keeps a current certificate, most important first. */
export function wantedCertificates(state: AgentState, now: Pick<Moment, 'tokenFiles'>): readonly CsrUse[] {
  const listener: CsrUse[] = state.hasListener || hasFileFor('listener', now) ? ['listener'] : [];
  const caller: CsrUse[] = state.hasCallerSocket || hasFileFor('caller', now) ? ['caller'] : [];
  const hasClient = state.durable.certificates.get('client')?.current !== undefined;
  const client: CsrUse[] = hasClient || isClientRejected(state) ? ['client'] : [];
  // `caller` is last because an older hub refuses it, and a failure delays the certificates that follow.
  return [...client, ...listener, ...serviceUses(state), ...caller];
}

/**
 * Returns the use whose certificate to request now, or `undefined` if none is due. Between two heartbeats, the agent
 * requests each certificate at most once and stops at the first failure, so that these requests cannot crowd out the
 * heartbeats.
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

/** Returns whether a needed certificate must still be replaced because the hub now uses a different issuing CA. */
export function isReissuing(state: AgentState, now: Moment): boolean {
  return wantedCertificates(state, now).some((use) => isFromOtherAuthority(state.durable, use));
}

/** Returns whether the route is one of the two requests with which the agent obtains a certificate. */
export function isCertificateRoute(route: AgentRoute | undefined): boolean {
  return route === 'challenge' || route === 'certificate';
}

/** Returns the renewal state of a use, or the initial state if there is none. */
export function memoryOf({ renewals }: Pick<AgentState, 'renewals'>, use: CsrUse): CertificateMemory {
  return renewals.get(use) ?? freshMemory;
}

/** Returns the agent's state with `changes` merged into the renewal state of a use. */
export function remember(state: AgentState, use: CsrUse, changes: Partial<CertificateMemory>): AgentState {
  return { ...state, renewals: new Map(state.renewals).set(use, { ...memoryOf(state, use), ...changes }) };
}

/** Returns the durable state with the stored certificate and key of a use replaced by `slot`. */
export function withSlot(durable: DurableState, use: CsrUse, slot: CertificateSlot): DurableState {
  return { ...durable, certificates: new Map(durable.certificates).set(use, slot) };
}

/**
 * Verifies a new chain against the trust bundle, this host's identity and the private key of the request, and returns
 * the certificate to store. Throws `certificate_unusable`.
 */
export function acceptCertificate(
  durable: DurableState,
  privateKey: CertificateKey,
  { use, chain, nowMs }: { readonly use: CsrUse; readonly chain: readonly Uint8Array[]; readonly nowMs: number },
): HeldCertificate {
  const { roots, trustDomain, host } = durable;
  // Only the hub checks the dates of the client certificate, so that a wrong clock cannot lock the host out.
  const validAt = use === 'client' ? 'any_time' : nowMs;
  judgeHostCertificate(
    { chain, bundle: roots, trustDomain, host, use, nowMs: validAt, spkiDer: publicKeyOf(privateKey) },
    (reason, cause) => new RollcallError('certificate_unusable', { reason }, { cause }),
  );
  return toHeldCertificate(privateKey, chain, incarnationOf(durable));
}

/**
 * Returns the renewal states after the durable state `after` has taken effect. A new certificate resets the state of
 * its use, and a new trust bundle clears the backoff of the others.
 */
export function rememberWrite(
  before: Pick<AgentState, 'durable' | 'renewals' | 'seq'>,
  after: DurableState,
  now: Moment,
): AgentState['renewals'] {
  const renewals = new Map(before.renewals);
  for (const [use, { current }] of after.certificates) {
    if (current !== undefined && current !== before.durable.certificates.get(use)?.current) {
      // If the issuer is not the bundle's, the host's bundle is outdated. Until a new one arrives, another request
      // would only return the same issuer, so pause.
      const pause = isFromOtherAuthority(after, use) ? { nextAtMs: now.monotonicMs + CERTIFICATE_RETRY_MAX_MS } : {};
      renewals.set(use, { ...freshMemory, ...pause, seq: before.seq, obtainedAtMs: now.monotonicMs });
    } else if (after.bundle !== before.durable.bundle) {
      // A new bundle clears the backoff, because it may replace a CA that could not issue certificates.
      renewals.set(use, { ...memoryOf(before, use), nextAtMs: freshMemory.nextAtMs });
    }
  }
  return renewals;
}

/** Returns the renewal states with every backoff cleared, so that due requests are sent at once. */
export function withoutBackoff({ renewals }: AgentState): AgentState['renewals'] {
  return new Map([...renewals].map(([use, memory]) => [use, { ...memory, nextAtMs: freshMemory.nextAtMs }]));
}

/**
 * Returns the state with a new clock status. When a wrong clock has been corrected, this also clears the backoff,
 * because the host's programs may have only expired certificates by now.
 */
export function withClock(state: AgentState, clock: AgentState['clock']): AgentState {
  const isCorrected = state.clock.state === 'clock_unsynchronized' && clock.state === 'synchronized';
  return { ...state, clock, renewals: isCorrected ? withoutBackoff(state) : state.renewals };
}

/**
 * Returns the delay before the next request after `failures` consecutive failures. It starts like the normal backoff
 * but grows to ten minutes, because the fix may need an operator.
 */
export function certificateRetryMs(failures: number, now: Moment, use?: CsrUse): number {
  // The client certificate keeps the normal backoff, because heartbeats may depend on it.
  if (use === 'client') return backoffMs(failures - 1, now.random);
  const more = 2 ** Math.min(10, Math.max(0, failures - FAILURES_WITHIN_A_MINUTE));
  const times = Math.min(more, CERTIFICATE_RETRY_MAX_MS / limits.backoffMaxMs);
  return Math.round(times * backoffMs(failures - 1, now.random));
}

/**
 * Returns whether the certificate is missing, or three quarters of its validity period have passed by the hub's clock.
 * That leaves time to alert operators before an outage.
 */
export function isOverdue(state: AgentState, use: CsrUse, now: Moment): boolean {
  const current = state.durable.certificates.get(use)?.current;
  return current === undefined || isRenewalOverdue(current.notBeforeMs, current.notAfterMs, hubNowMs(state, now));
}

/** Whether a certificate that the host has, and still needs, is overdue. */
export function isAnyOverdue(state: AgentState, now: Moment): boolean {
  const { certificates } = state.durable;
  return wantedCertificates(state, now).some((use) => certificates.get(use)?.current && isOverdue(state, use, now));
}

/**
 * Returns the renewal states after the hub has accepted a heartbeat. Unless the hub asks for a client certificate
 * (`certify`), this records that the current one was accepted.
 */
export function rememberAccepted(state: AgentState, certify: boolean): AgentState['renewals'] {
  if (certify) return state.renewals;
  const memory = memoryOf(state, 'client');
  const { problem: _problem, ...rest } = memory;
  // Attempts to replace a rejected certificate no longer matter.
  const kept = isClientRejected(state) ? { ...rest, ...freshMemory } : memory;
  return new Map(state.renewals).set('client', { ...kept, wasAccepted: true });
}

/**
 * Returns whether the hub has asked for a client certificate, or has refused the host. A refusal gives no reason, so
 * its cause may be a missing certificate, or one that a restored hub does not know.
 */
function isClientRejected({ certify, isRefused }: AgentState): boolean {
  return certify === true || isRefused === true;
}

const FAILURES_WITHIN_A_MINUTE = 6;
const RENEWAL_SHARE = 0.5;
const RENEWAL_JITTER = 0.1;

/**
 * Returns the incarnation of the keys that the hub has delivered, or `null` before the first delivery. The incarnation
 * is the counter that the hub increases to invalidate a host's earlier credentials.
 */
export function incarnationOf({ assignments }: DurableState): number | null {
  const master = assignments.get('master');
  const value = master?.accept.find(({ version }) => version === master.send)?.value;
  return value !== undefined && 'incarnation' in value ? value.incarnation : null;
}

/**
 * Returns whether a certificate should be requested. Normally that is after 40 to 60 percent of its validity period. It
 * is due at once if it is missing or revoked, or if the incarnation, the issuer or its granted names have changed. A
 * certificate that this process obtained ages by the monotonic clock, because a wall clock that is ahead would cause a
 * renewal loop.
 */
function isRenewalDue(state: AgentState, use: CsrUse, now: Moment): boolean {
  const current = state.durable.certificates.get(use)?.current;
  if (current === undefined || current.incarnation !== incarnationOf(state.durable)) return true;
  if (isFromOtherAuthority(state.durable, use) || isOutdated(state, use, now.monotonicMs)) return true;
  const { obtainedAtMs, wasAccepted = false } = memoryOf(state, use);
  if (use === 'client' && isClientRejected(state)) {
    // If a new certificate was never accepted either, the cause is probably something else, so wait before trying
    // again.
    return wasAccepted || obtainedAtMs === undefined || now.monotonicMs - obtainedAtMs >= CERTIFICATE_RETRY_MAX_MS;
  }
  const afterMs = validityMsOf(current) * (RENEWAL_SHARE - RENEWAL_JITTER + 2 * RENEWAL_JITTER * jitterOf(current));
  // A certificate that is not valid yet was issued while the hub's clock was ahead.
  if (state.clock.state === 'synchronized' && hubNowMs(state, now) < current.notBeforeMs) return true;
  // Also check the hub's time, because the monotonic clock misses the time for which a virtual machine was paused.
  const isLate = state.clock.state !== 'unknown' && isOverdue(state, use, now);
  // Renewals pause for a while when the clock is wrong. An overdue client certificate does not wait, because heartbeats
  // may depend on it.
  if (isRenewalPaused(state.clock, now.monotonicMs)) return use === 'client' && isLate;
  const latestMs = Math.max(hubNowMs(state, now), now.wallMs);
  if (obtainedAtMs === undefined) return latestMs - current.notBeforeMs >= afterMs;
  return isLate || now.monotonicMs - obtainedAtMs >= afterMs;
}

function validityMsOf({ notBeforeMs, notAfterMs }: HeldCertificate): number {
  return notAfterMs - notBeforeMs;
}

/** Per-certificate jitter in [0, 1), so that hosts that joined together do not renew together. */
function jitterOf({ chain: [leaf = new Uint8Array()] }: HeldCertificate): number {
  return Number.parseInt(hash('sha256', leaf, 'hex').slice(0, 8), 16) / 2 ** 32;
}
