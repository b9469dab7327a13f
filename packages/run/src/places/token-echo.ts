/**
 * Removes the program's token from responses. The front (the proxy that checks tokens) replaces a caller's token with
 * the version that the program uses, and redirects, cookies and error messages can repeat it. This file restores the
 * token that the caller sent, so that the holder of a leaked version cannot obtain its successor.
 */
import { firstHeader } from './place.ts';

/** Filters the body of a response, chunk by chunk. */
export interface BodyFilter {
  /** Whether the filtered body is certain to have the same length as the original. */
  readonly keepsLength: boolean;
  /** Whether the body has no declared length, so that its reader may need each whole chunk before the next arrives. */
  readonly isStream: boolean;
  /**
   * Returns the bytes that may be forwarded now. `undefined` means that the response must be aborted, because it would
   * reveal the program's token.
   */
  push(chunk: Buffer): Buffer | undefined;
  /** Returns the bytes that were withheld for the next chunk. More chunks may still follow. */
  end(): Buffer;
}

/**
 * The encodings in which a response may repeat a token. If two produce the same text, the later one applies. Double URL
 * encoding is included because a login redirect encodes the whole URL a second time.
 */
const SPELLINGS: readonly ((text: string) => string)[] = [
  (text) => encodeURIComponent(encodeURIComponent(text)),
  (text) => JSON.stringify(text).slice(1, -1).replaceAll('/', '\\/'),
  (text) => JSON.stringify(text).slice(1, -1),
  (text) => encodeURIComponent(text).replaceAll('%2F', '/'),
  encodeURIComponent,
  (text) => text,
];

/**
 * Restores the caller's tokens in one response. `swaps` maps each token that the program received to the text that
 * should replace it. The body is filtered only if `filtersBody` is set.
 */
export class TokenEcho {
  /** Maps each encoding of a token that the program received to the same encoding of the caller's token. */
  readonly #swaps = new Map<string, string>();
  readonly #filtersBody: boolean;

  constructor(swaps: ReadonlyMap<string, string>, filtersBody: boolean) {
    this.#filtersBody = filtersBody;
    for (const [sent, presented] of swaps) {
      if (/^[\w.-]*$/.test(sent)) this.#swaps.set(sent, presented);
      else for (const spell of SPELLINGS) this.#swaps.set(spell(sent), spell(presented));
    }
  }

  /** Returns `text` with the program's tokens replaced by the caller's, URL-encoded inside a query string. */
  restore(text: string): string {
    let restored = text;
    for (const [sent, presented] of this.#swaps) {
      const isInQuery = (at: number): boolean => /[?&][^\s"=]*=$/.test(restored.slice(Math.max(0, at - 80), at));
      const escaped = presented.includes('%') ? presented : encodeURIComponent(presented);
      restored = restored.replaceAll(sent, (_, at: number) => (isInQuery(at) ? escaped : presented));
    }
    return restored;
  }

  /**
   * Returns the filter for a body with these headers, or `undefined` if bodies are not filtered. In uncompressed text,
   * the filter restores the caller's token. That would corrupt other data, so any other body, or a stream without
   * `headers`, is aborted before the program's token.
   */
  filterFor(headers: readonly string[] | undefined): BodyFilter | undefined {
    if (!this.#filtersBody) return undefined;
    const isText = headers !== undefined && isPlainText(headers);
    const tokens = [...this.#swaps.keys()];
    const longest = Math.max(...tokens.map(({ length }) => length));
    let passed = '';
    let waiting = '';
    const pass = (text: string, until: number): Buffer => {
      passed = (passed + text.slice(Math.max(0, until - longest), until)).slice(-longest);
      waiting = text.slice(until);
      return Buffer.from(text.slice(0, until), 'latin1');
    };
    return {
      keepsLength:
        !isText || [...this.#swaps].every(([sent, back]) => sent.length === back.length && /^[\w.-]*$/.test(back)),
      isStream: headers === undefined || firstHeader(headers, 'content-length') === undefined,
      push: (chunk) => {
        const arrived = waiting + chunk.toString('latin1');
        const text = isText ? this.restore(arrived) : arrived;
        const seen = passed + text;
        return tokens.some((token) => seen.includes(token))
          ? undefined
          : pass(text, findLastWord(text, tokens, longest));
      },
      end: () => pass(waiting, waiting.length),
    };
  }
}

/**
 * Returns the offset of a chunk's last word, which is withheld until the next chunk, whatever the word is. If only
 * prefixes of a token were withheld, a caller who can make the program echo text could guess the token one character at
 * a time.
 */
function findLastWord(text: string, tokens: readonly string[], longest: number): number {
  const isInWord = (letter: string): boolean =>
    /[\w.+/=%\\-]/.test(letter) || tokens.some((token) => token.includes(letter));
  let start = text.length;
  while (start > Math.max(0, text.length - longest) && isInWord(text.charAt(start - 1))) start -= 1;
  return start;
}

/** Whether a body with these headers is whole, uncompressed text. */
function isPlainText(headers: readonly string[]): boolean {
  return (
    /^text\/|^(?!application\/(?:grpc|connect)).*(?:json|xml|javascript|mpegurl|urlencoded|yaml)\b/i.test(
      firstHeader(headers, 'content-type') ?? 'text/plain',
    ) &&
    (firstHeader(headers, 'content-encoding') ?? 'identity') === 'identity' &&
    firstHeader(headers, 'content-range') === undefined
  );
}
