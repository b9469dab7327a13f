/**
 * Redirects and links repeat the query of a request. This puts the caller's token back into them, so that the holder of a
 * leaked version does not get its successor.
 */
export class TokenEcho {
  /** From each spelling of the program's token to that of the caller's. */
  readonly #spellings: ReadonlyMap<string, string>;
  #rest = '';

  constructor(sent: string, presented: string) {
    const [from, to] = [encodeURIComponent(sent), encodeURIComponent(presented)];
    // Of equal spellings, the last one counts. A login redirect encodes the whole URL a second time.
    this.#spellings = new Map([
      [encodeURIComponent(from), encodeURIComponent(to)],
      [sent, presented],
      [from, to],
    ]);
  }

  restore(text: string): string {
    let restored = text;
    for (const [from, to] of this.#spellings) restored = restored.replaceAll(from, () => to);
    return restored;
  }

  /** Keeps back only an end that could begin a token, so that streams are not delayed. */
  push(chunk: Buffer): Buffer {
    const text = this.restore(this.#rest + chunk.toString('latin1'));
    const tokens = [...this.#spellings.keys()];
    const beginsToken = (end: string): boolean => tokens.some((token) => token.startsWith(end));
    let at = Math.max(0, text.length - Math.max(...tokens.map(({ length }) => length)));
    while (!beginsToken(text.slice(at))) at += 1;
    this.#rest = text.slice(at);
    return Buffer.from(text.slice(0, at), 'latin1');
  }

  end(): Buffer {
    return Buffer.from(this.#rest, 'latin1');
  }
}

/** Whether a body with these raw headers is whole, uncompressed text. */
export function isPlainText(raw: readonly string[]): boolean {
  const read = (name: string): string | undefined =>
    raw.find((_, at) => at % 2 === 1 && raw[at - 1]?.toLowerCase() === name);
  return (
    /^text\/|(?:json|xml|javascript|mpegurl)\b/i.test(read('content-type') ?? 'text/plain') &&
    (read('content-encoding') ?? 'identity') === 'identity' &&
    read('content-range') === undefined
  );
}
