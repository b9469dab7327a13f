/** Slack tests the certificate of a slash command's URL with an unsigned form that contains `ssl_check=1`, and expects 200. */
import type { Places } from '../plan.ts';
import { firstHeader, type RequestText } from './place.ts';

/** The form has one more field, a short verification token. */
const MOST_BYTES = 1_024;

/** Returns whether the server receives Slack's requests, and this one has the headers of that test. */
export function mayBeSslCheck({ hmacHeader = [] }: Places, headers: readonly string[]): boolean {
  return (
    hmacHeader.some((name) => name.toLowerCase() === 'x-slack-signature') &&
    /^application\/x-www-form-urlencoded\b/i.test(firstHeader(headers, 'content-type') ?? '') &&
    Number(firstHeader(headers, 'content-length')) <= MOST_BYTES
  );
}

/** Returns whether the request is Slack's certificate test, according to its headers and its body. */
export function isSslCheck(places: Places, { headers, body = '' }: RequestText): boolean {
  return mayBeSslCheck(places, headers) && body.split('&').includes('ssl_check=1');
}
