/** Looks for the secret in the rest of a request's head, where the command line does not expect it. */
import type { KnownTokens } from './known-tokens.ts';
import { type Form, type Proof, type RequestText, unescaped } from './place.ts';

export interface Misplaced {
  /** It has no value from the request. */
  readonly place: string;
  readonly proof: Proof;
}

const MAX_WORDS = 200;
const SHORTEST_JWT = 64;

export function findMisplaced(request: RequestText, tokens: KnownTokens, form: Form): Misplaced | undefined {
  const { url, headers } = request;
  const [path = '', query = ''] = url.split('?', 2);
  const places: [place: string, words: string[]][] = [
    ['the query', [...new URLSearchParams(query.replaceAll('+', '%2B')).values()]],
    ['the path', path.split('/', MAX_WORDS)],
  ];
  for (let at = 0; at < headers.length; at += 2) {
    const name = headers[at] as string;
    const value = headers[at + 1] as string;
    // A browser repeats the address of its page, which is no use of a token there.
    if (/^referer$/i.test(name)) continue;
    if (/^basic /i.test(value)) {
      const [user = '', ...password] = Buffer.from(value.slice(6), 'base64').toString().split(':');
      places.push(['a Basic password', [password.join(':')]], ['the name of a Basic user', [user]]);
    }
    const isSafe = /^[a-z-]{1,24}$/i.test(name) && !tokens.keys.some(({ token }) => token.length === name.length);
    places.push([isSafe ? `the header ${name}` : 'a header', value.split(/[ ,;"]|=(?=[^= ,;"])/, MAX_WORDS)]);
  }
  // Hashing every word of every request would cost more than forwarding it.
  const shortest = Math.min(...tokens.keys.map(({ token }) => token.length), SHORTEST_JWT);
  const candidates = places.flatMap(([place, words]) =>
    words.filter(({ length }) => length >= shortest).map((word) => ({ place, word })),
  );
  for (const { place, word } of candidates.slice(0, MAX_WORDS)) {
    const proof =
      form(word, tokens, request) ?? (word.includes('%') ? form(unescaped(word), tokens, request) : undefined);
    if (proof !== undefined) return { place, proof };
  }
  return undefined;
}
