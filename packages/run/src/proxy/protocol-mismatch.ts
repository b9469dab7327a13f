/**
 * Decides when a front tests the protocol of its server, and what the answers mean.
 * Traffic that the front cannot parse only starts a test. The server's own answers decide, so a stranger cannot cause a finding.
 */
import { isRefusal, isSuccess } from './program-answers.ts';
import type { HandshakeResult } from './tls-reply.ts';

/** Why the front cannot serve the server's callers. Each is also the kind of a claim. */
export type Mismatch = 'tls' | 'not_http';

export interface ServerAnswers {
  readonly handshake: HandshakeResult;
  /** The status of a plain HTTP request. `closed` also stands for an answer in another protocol. */
  readonly http: number | 'closed' | 'timeout' | 'not_listening';
}

export interface Circumstances {
  readonly previous: Mismatch | undefined;
  /** The front has no certificate, and has recently received traffic that it could not parse. */
  readonly mayRejectTlsCallers: boolean;
}

export interface TestSchedule {
  readonly lastTestMs: number;
  /** Something has suggested a mismatch since the last test began. */
  readonly isSuspected: boolean;
  readonly hasMismatch: boolean;
}

export const TEST_INTERVAL_MS = 10_000;
/** For this long, unparsable traffic counts against a server that accepts both TLS and plain HTTP at one port. */
export const RECENT_TRAFFIC_MS = 60_000;

/** Returns whether to test the server now. A mismatch is tested repeatedly, so that it clears once the server is repaired. */
export function isTestDue({ lastTestMs, isSuspected, hasMismatch }: TestSchedule, nowMs: number): boolean {
  return (isSuspected || hasMismatch) && nowMs - lastTestMs >= TEST_INTERVAL_MS;
}

/** Returns the mismatch that the answers prove. A server that is too slow to answer keeps its previous result. */
export function evaluateAnswers(
  { handshake, http }: ServerAnswers,
  { previous, mayRejectTlsCallers }: Circumstances,
): Mismatch | undefined {
  if (http === 'not_listening') return undefined;
  // Servers reject plain HTTP at a TLS port with 400 or a redirect.
  const servesPlainHttp = typeof http === 'number' && (isSuccess(http) || isRefusal(http) || http === 404);
  if (handshake === 'tls') return servesPlainHttp && !mayRejectTlsCallers ? undefined : 'tls';
  if (http === 'timeout') return handshake === 'other' && previous === 'tls' ? undefined : previous;
  return http === 'closed' ? 'not_http' : undefined;
}
