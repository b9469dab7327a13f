/** Reads what a receiver has answered. */
import { likelyFormatOf, NAME_A_FORMAT, type Receiver } from './receivers.ts';

export interface Answer {
  /** `null` if there was no response. */
  readonly status: number | null;
  /** The start of the response, or why there was none. */
  readonly detail: string;
  readonly retryAfterMs?: number | undefined;
}

const DETAIL_CHARACTERS = 300;

export function isAccepted({ status }: Answer): boolean {
  return status !== null && status >= 200 && status < 300;
}

/** For logs and checks, which must not contain a receiver's own words. */
export function summarizeAnswer({ status, detail }: Answer): string {
  return status === null ? detail : `status ${status}`;
}

/** The header has seconds or a date. */
export function parseRetryAfter(header: string | null, nowMs: number): number | undefined {
  if (header === null) return undefined;
  const waitMs = /^-?[\d.]+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - nowMs;
  return waitMs > 0 ? waitMs : undefined;
}

/** One short line. Error pages often repeat the URL, and any part of it may be the secret. */
export function quoteResponse(body: string, url: string): string {
  const { hostname, pathname, search, searchParams } = new URL(url);
  const address = [hostname, pathname, search, ...searchParams.values()].join(' ').replaceAll(/%[0-9a-f]{2}/gi, ' ');
  const words = (address.match(/[\w-]{4,}/g) ?? []).toSorted((a, b) => b.length - a.length);
  const redacted = words.length === 0 ? body : body.replaceAll(new RegExp(words.join('|'), 'g'), '[redacted]');
  return redacted
    .replaceAll(/[\s\p{C}]+/gu, ' ')
    .trim()
    .slice(0, DETAIL_CHARACTERS);
}

/** A Teams workflow accepts any body and fails later, so no answer reveals this mistake. */
export function doubtFormat({ isAssumed, url }: Receiver): string | null {
  const likely = isAssumed ? likelyFormatOf(url) : undefined;
  return likely
    ? `This URL may need the format ${likely}. Write the format name, ${likely} or standard, before the URL.`
    : null;
}

export function adviseOnAnswer(receiver: Receiver, answer: Answer): string | null {
  const { status } = answer;
  if (status === null) return 'Check the URL, and the hub’s network and proxy.';
  if (isAccepted(answer))
    return receiver.format === 'teams'
      ? 'Teams responds before its workflow runs, so check that the message arrived in the channel.'
      : doubtFormat(receiver);
  if (status < 400) return 'The hub does not follow redirects. Use the final URL.';
  if (status === 400) return `The receiver may need another format. ${NAME_A_FORMAT}`;
  if (status === 429 || status >= 500) return doubtFormat(receiver) ?? 'Check the receiver if the problem persists.';
  return `Check that the URL is still valid${receiver.format === 'standard' ? ', and that the receiver has the secret' : ''}.`;
}
