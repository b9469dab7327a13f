/**
 * Redirects, cookies and error messages repeat parts of a request. This puts back what the caller has sent, so that the
 * holder of a leaked version does not get its successor.
 */
import { firstHeader } from './place.ts';

/** Passes a response's body, chunk by chunk. */
export interface BodyFilter {
  readonly keepsLength: boolean;
  /** `undefined`: the response must be broken off. */
  push(chunk: Buffer): Buffer | undefined;
  end(): Buffer;
}

/** A binary message may end with any byte, and its reader waits for that. So only this much of a token delays it. */
const TELLING_CHARACTERS = 8;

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
    // The end of what has arrived, as far as it could begin a token, and how much of that has been passed on.
    let [rest, passed] = ['', 0];
    return {
      keepsLength:
        !isText || [...this.#swaps].every(([sent, back]) => sent.length === back.length && /^[\w.-]*$/.test(back)),
      push: (chunk) => {
        const arrived = rest + chunk.toString('latin1');
        if (!isText && tokens.some((token) => arrived.includes(token))) return undefined;
        const text = isText ? this.restore(arrived) : arrived;
        const open = findOpenEnd(text, tokens);
        const until = isText || text.length - open >= TELLING_CHARACTERS ? Math.max(open, passed) : text.length;
        const free = text.slice(passed, until);
        [rest, passed] = [text.slice(open), until - open];
        return Buffer.from(free, 'latin1');
      },
      end: () => Buffer.from(rest.slice(passed), 'latin1'),
    };
  }
}

/** Where the longest end of `text` starts that begins a token. */
function findOpenEnd(text: string, tokens: readonly string[]): number {
  let open = text.length;
  for (const token of tokens)
    for (let at = Math.max(0, text.length - token.length); at < open; at += 1)
      if (text[at] === token[0] && token.startsWith(text.slice(at))) open = at;
  return open;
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
