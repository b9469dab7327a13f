/** Decides whether a request to a platform is sent again, when, and where. */
import { endpointOf, isMetadataHost } from './proxy-choice.ts';
import type { PlatformFailure } from './secret-store.ts';

export interface FailedAttempt {
  /** Counts from 1. */
  readonly attempt: number;
  readonly kind: PlatformFailure;
  readonly isHarmless: boolean;
  readonly retryAfter?: string | null;
}

const ATTEMPTS = 3;
const FIRST_PAUSE_MS = 400;
const MAX_PAUSE_MS = 5_000;

/** `undefined`: give up. A throttled request had no effect, but any other may have had one. `jitter` is from 0 to 1. */
export function pauseMsAfter(
  { attempt, kind, isHarmless, retryAfter }: FailedAttempt,
  jitter: number,
): number | undefined {
  const mayRepeat = kind === 'throttled' || (kind === 'unreachable' && isHarmless);
  const pauseMs = Math.max(0, Number(retryAfter)) * 1000 || FIRST_PAUSE_MS * 2 ** (attempt - 1) * jitter;
  return mayRepeat && attempt < ATTEMPTS && pauseMs <= MAX_PAUSE_MS ? pauseMs : undefined;
}

/** The new address gets the request with its credentials. A refusal never quotes `location`. */
export function evaluateRedirect(from: string, location: string | null): { url: string } | { refusal: string } {
  const to = location ? URL.parse(location, from) : null;
  if (to === null || !/^https?:$/.test(to.protocol) || to.username + to.password !== '')
    return { refusal: 'to an invalid address' };
  if (new URL(from).protocol === 'https:' && to.protocol === 'http:') return { refusal: 'from HTTPS to HTTP' };
  return isMetadataHost(endpointOf(to).host) ? { refusal: 'to a metadata address' } : { url: to.href };
}
