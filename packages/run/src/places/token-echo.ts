/**
 * Redirects, cookies and error messages repeat parts of a request. This puts back what the caller has sent, so that the
 * holder of a leaked version does not get its successor.
 */
import { firstHeader } from './place.ts';

/** Passes a response's body, chunk by chunk. */
export interface BodyFilter {
  readonly keepsLength: boolean;
  /** Its reader may need each chunk whole before the next one comes. */
  readonly isStream: boolean;
  /** `undefined`: the response must be broken off. */
  push(chunk: Buffer): Buffer | undefined;
  /** Gives up what waits for the next chunk. More may follow. */
  end(): Buffer;
}

/** Of equal spellings, the last one counts. A login redirect encodes the whole URL a second time. */
const SPELLINGS: readonly ((text: string) => string)[] = [
  (text) => encodeURIComponent(encodeURIComponent(text)),
  (text) => JSON.stringify(text).slice(1, -1).replaceAll('/', '\\/'),
  (text) => JSON.stringify(text).slice(1, -1),
  (text) => encodeURIComponent(text).replaceAll('%2F', '/'),
  encodeURIComponent,
  (text) => text,
];

export class TokenEcho {
  /** From each spelling of what the program got to that of what the caller sent. */
  readonly #swaps = new Map<string, string>();
  readonly #filtersBody: boolean;

  constructor(swaps: ReadonlyMap<string, string>, filtersBody: boolean) {
    this.#filtersBody = filtersBody;
    for (const [sent, presented] of swaps) {
      if (/^[\w.-]*$/.test(sent)) this.#swaps.set(sent, presented);
      else for (const spell of SPELLINGS) this.#swaps.set(spell(sent), spell(presented));
    }
  }

  restore(text: string): string {
    let restored = text;
    for (const [sent, presented] of this.#swaps) {
      const isInQuery = (at: number): boolean => /[?&][^\s"=]*=$/.test(restored.slice(Math.max(0, at - 80), at));
      const escaped = presented.includes('%') ? presented : encodeURIComponent(presented);
      restored = restored.replaceAll(sent, (_, at: number) => (isInQuery(at) ? escaped : presented));
    }
    return restored;
  }

  /** Text gets the caller's token back. Anything else would be damaged by that, and ends before the program's token. */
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
 * The last word of a chunk waits for the next chunk, whatever that word is. If only the beginning of a token waited, a
 * caller who has its own text repeated could guess the token one character at a time.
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
