/** Finds copies of a token in the content of files, for the agent and for `rollcall secret scan --repo`. */

/** Encodings of a token that a file may contain: verbatim, JSON, URL, and base64 as in a Kubernetes secret. */
export function spellingsOf(token: string): readonly string[] {
  const base64 = [token, `${token}\n`].map((text) => Buffer.from(text).toString('base64'));
  return [...new Set([token, JSON.stringify(token).slice(1, -1), encodeURIComponent(token), ...base64])];
}

/** A credential that Rollcall issued. Its prefix identifies it, even where its value is unknown. */
const ISSUED = /rc[a-z]_[\w-]{48,}/g;
const ISSUED_CHARACTERS = 52;

/** Returns a function that removes these tokens and issued credentials from a text. Call it before truncating the text. */
export function createRedactor(tokens: readonly string[]): (text: string) => string {
  // Longest first, because one token can contain another.
  const spellings = tokens
    .filter((token) => token !== '')
    .flatMap(spellingsOf)
    .sort((a, b) => b.length - a.length);
  const shortest = Math.min(ISSUED_CHARACTERS, spellings.at(-1)?.length ?? ISSUED_CHARACTERS);
  return (text) =>
    text.length < shortest
      ? text
      : spellings
          .reduce((rest, spelling) => rest.replaceAll(spelling, '[redacted]'), text)
          .replace(ISSUED, '[redacted]');
}

/**
 * Whether `text` contains `word` between two delimiters; so `text` must begin and end with one. Parts of a longer value never
 * match. Otherwise a hostile hub could send guesses as tokens, and find out a password in a file character by character.
 */
export function includesWord(text: Buffer, word: Buffer): boolean {
  for (let at = text.indexOf(word); at !== -1; at = text.indexOf(word, at + 1)) {
    if (isDelimiter(text[at - 1]) && isDelimiter(text[at + word.length])) return true;
  }
  return false;
}

/** Every part of `text` with this length that `includesWord` would find. */
export function* wordsOfLength(text: Buffer, length: number): Generator<Buffer> {
  let lastSpace = -1;
  for (let end = 0; end < text.length; end += 1) {
    const byte = text[end] as number;
    const start = end - length;
    if (start > 0 && lastSpace < start && isDelimiter(byte) && isDelimiter(text[start - 1])) {
      yield text.subarray(start, end);
    }
    if (byte <= SPACE) lastSpace = end;
  }
}

const SPACE = 0x20;

/** Letters, digits and punctuation that is common within passwords continue a word. */
const continues = new Set(
  Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~+!$%^*#', 'latin1'),
);

function isDelimiter(byte: number | undefined): boolean {
  return byte !== undefined && !continues.has(byte);
}
