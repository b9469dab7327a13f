/**
 * Finds tokens in text as whole words, and redacts tokens from text. The scan for copies and the code that updates
 * managed files use the whole-word rules. The hub chooses the tokens that agents search for, so these rules also keep a
 * compromised hub from using searches to guess other passwords on a host.
 */
import { limits } from '../limits.ts';
import { createSecretSearch } from './secret-search.ts';

/**
 * Returns the forms in which a text may contain a token: verbatim, escaped for JSON, escaped for a URL, and in base64
 * as in a Kubernetes Secret, with and without a trailing newline.
 */
export function spellingsOf(token: string): readonly string[] {
  const base64 = [token, `${token}\n`].map((text) => Buffer.from(text).toString('base64'));
  return [...new Set([token, JSON.stringify(token).slice(1, -1), encodeURIComponent(token), ...base64])];
}

/** Matches any credential that Rollcall has generated in its own format, by its prefix. */
const ISSUED = /rc[a-z]_[\w-]{48,}/g;
const ISSUED_CHARACTERS = 52;

/**
 * Returns a function that replaces these tokens, in every form of `spellingsOf`, with `[redacted]`. It also redacts
 * anything that looks like a credential in Rollcall's own format. Redact a text before you truncate it, because a
 * truncated token is no longer recognized.
 */
export function createRedactor(tokens: readonly string[]): (text: string) => string {
  const spellings = tokens.filter((token) => token !== '').flatMap(spellingsOf);
  const search = createSecretSearch(spellings.map((spelling) => Buffer.from(spelling)));
  const shortest = Math.min(ISSUED_CHARACTERS, ...spellings.map(({ length }) => length));
  return (text) => {
    if (text.length < shortest) return text;
    const present = new Set<Buffer>();
    for (const { secret } of search(Buffer.from(text))) present.add(secret);
    // Longest first, because one token can contain another.
    return [...present]
      .sort((a, b) => b.length - a.length)
      .reduce((rest, spelling) => rest.replaceAll(spelling.toString(), '[redacted]'), text)
      .replace(ISSUED, '[redacted]');
  };
}

/**
 * Returns a function that lists which of `words` occur in a text as whole words, with a boundary on both sides. The
 * text must begin and end with a newline.
 *
 * If a match could be anywhere, a compromised hub could send guesses as tokens and discover a password in a file
 * character by character. A minimum length alone does not prevent that, because a guess can begin with known text, such
 * as the name of a setting.
 */
export function createWordSearch(words: readonly Buffer[]): (text: Buffer) => Set<Buffer> {
  const search = createSecretSearch(words, NOT_ALPHANUMERIC);
  const continuing = new Map(words.map((word) => [word, continuingCharactersOf(word)]));
  return (text) => {
    const found = new Set<Buffer>();
    for (const { secret: word, at } of search(text)) {
      const { before, after } = continuing.get(word) as ContinuingCharacters;
      if (isDelimiter(text[at + word.length], after) && beginsWord(text, at, before)) found.add(word);
    }
    return found;
  };
}

/** Returns whether the `length` bytes at `at` are a whole word by the rules of `createWordSearch`. */
export function isWholeWordAt(text: Buffer, at: number, length: number): boolean {
  const { before, after } = continuingCharactersOf(text.subarray(at, at + length));
  return isDelimiter(text[at + length], after) && beginsWord(text, at, before);
}

/**
 * Yields the parts of `text` with this length that contain no space or control character and satisfy `isWordAt`. They
 * include every such word that `createWordSearch` could find, and possibly more.
 */
export function* wordsOfLength(text: Buffer, length: number): Generator<Buffer> {
  let lastSpace = -1;
  for (let end = 0; end < text.length; end += 1) {
    const byte = text[end] as number;
    const start = end - length;
    if (start > 0 && lastSpace < start && isWordAt(text, start, length)) yield text.subarray(start, end);
    if (byte <= SPACE) lastSpace = end;
  }
}

/**
 * Returns whether a token could be at this position: the first byte is not a space or control character, and no letter
 * or digit is adjacent, except as part of syntax such as `\n` or `-p` before it. This is less strict than
 * `isWholeWordAt`.
 */
export function isWordAt(text: Buffer, at: number, length: number): boolean {
  return (
    (text[at] as number) > SPACE && isDelimiter(text[at + length], ALPHANUMERIC) && beginsWord(text, at, ALPHANUMERIC)
  );
}

/** How many bytes around a word can decide whether it matches. */
export const CONTEXT_BYTES = 80;

const SPACE = 0x20;
const ALPHANUMERIC = new Set(Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'));
const NOT_ALPHANUMERIC = Uint8Array.from({ length: 256 }, (_, byte) => Number(!ALPHANUMERIC.has(byte)));
const PASSWORD_CHARACTERS = new Set([...ALPHANUMERIC, ...Buffer.from('-_.~+!$%^*#')]);

const WITHOUT_SEPARATOR = /^(?!.*%(?:3[ad]|40))[\w.~+!$%^*#/-]+={0,2}$/i;

type ContinuingCharacters = Readonly<Record<'before' | 'after', ReadonlySet<number>>>;

/**
 * Returns, for each end of a word, the characters that would continue the word and so do not count as a boundary.
 *
 * Normally these are letters, digits and the punctuation that is common in passwords. If the 22 characters at that end
 * are too many to guess, only letters and digits continue the word. For that, those characters must not include a
 * separator such as `=` or `@`, even URL-encoded, because most of them could then be known text next to a password.
 */
function continuingCharactersOf(word: Buffer): ContinuingCharacters {
  const length = limits.importedTokenMinCharacters;
  const nextTo = (end: Buffer) =>
    end.length === length && WITHOUT_SEPARATOR.test(end.toString('latin1')) ? ALPHANUMERIC : PASSWORD_CHARACTERS;
  return { before: nextTo(word.subarray(0, length)), after: nextTo(word.subarray(-length)) };
}

/**
 * Syntax that a value may follow without a delimiter: an escape sequence (`\n`, `\x20`, `%20`), a short option (`-p`),
 * or a shell default (`${NAME:-`).
 */
const SYNTAX_BEFORE_VALUE = /(?:\\[nrt]|(?:\\x|\\u00|%|%25)[\da-f]{2}|[\s\0"'=]-[a-z]|\$\{\w{1,64}:?[-+])$/i;

function beginsWord(text: Buffer, at: number, continuing: ReadonlySet<number>): boolean {
  return (
    isDelimiter(text[at - 1], continuing) ||
    SYNTAX_BEFORE_VALUE.test(text.toString('latin1', Math.max(0, at - CONTEXT_BYTES + 1), at))
  );
}

function isDelimiter(byte: number | undefined, continuing: ReadonlySet<number>): boolean {
  return byte !== undefined && !continuing.has(byte);
}
