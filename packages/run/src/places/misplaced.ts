/** Looks for the secret in the rest of a request's head, where the command line does not expect it. */
import type { KnownTokens } from './known-tokens.ts';
import type { RequestText } from './place.ts';

export interface Misplaced {
  /** It has no value from the request. */
  readonly place: string;
  readonly version: number;
}

const MAX_WORDS = 400;

export function findMisplaced({ url, headers }: RequestText, tokens: KnownTokens): Misplaced | undefined {
  const [path = '', query = ''] = url.split('?', 2);
  const places: [place: string, words: string[]][] = [
    ['the query', [...new URLSearchParams(query.replaceAll('+', '%2B')).values()]],
    ['the path', path.split('/', MAX_WORDS)],
  ];
  for (let at = 0; at < headers.length; at += 2) {
    const [name, value] = [headers[at] as string, headers[at + 1] as string];
    // A browser repeats the address of its page, which is no use of a token there.
    if (/^referer$/i.test(name)) continue;
    if (/^basic /i.test(value))
      places.push(['a Basic password', [Buffer.from(value.slice(6), 'base64').toString().replace(/^.*?:/, '')]]);
    const isSafe = /^[a-z-]{1,24}$/i.test(name) && acceptedVersionOf(name, tokens) === undefined;
    places.push([isSafe ? `the header ${name}` : 'a header', value.split(/[ ,;"]|=(?=[^= ,;"])/, MAX_WORDS)]);
  }
  for (const [place, words] of places)
    for (const word of words) {
      const version = acceptedVersionOf(word, tokens);
      if (version !== undefined) return { place, version };
    }
  return undefined;
}

/** Hashing every word of every request would cost more than forwarding it. */
function acceptedVersionOf(word: string, tokens: KnownTokens): number | undefined {
  const version = tokens.accepted.some(({ token }) => token.length <= word.length) ? tokens.versionOf(word) : undefined;
  return tokens.accepts(version) ? version : undefined;
}
