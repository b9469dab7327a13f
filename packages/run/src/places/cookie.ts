/**
 * Finds a secret in a request's cookie, for the front (the proxy that checks and replaces tokens). Programs differ in
 * whether they percent-encode cookie values, so a replacement is encoded in the same way as the caller's value.
 */
import { headerValues, type Place, type Spot, unescaped, verbatim } from './place.ts';

/**
 * Returns the `Place` (a location in a request) for the cookie `name`. A value that contains `%` is tried both
 * literally and decoded.
 */
export function inCookie(name: string): Place {
  const pattern = new RegExp(`(?:^|;) *${name.replaceAll(/\W/g, '\\$&')}="?([^;" ]*)`, 'g');
  return {
    find: ({ headers }) =>
      headerValues(headers, 'cookie').flatMap(([value, part]) =>
        [...value.matchAll(pattern)].flatMap(({ 0: whole, 1: text = '', index }): Spot[] => {
          const end = index + whole.length;
          const plain = { part, start: end - text.length, end, text, encode: verbatim };
          return text.includes('%')
            ? [plain, { ...plain, text: unescaped(text), encode: encodeURIComponent }]
            : [plain];
        }),
      ),
    present: (text) => [{ headers: { Cookie: `${name}=${text}` } }],
  };
}
