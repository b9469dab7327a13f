/** Matches a token as a whole word, and redacts it. */
import { limits } from '@rollcall/core/limits';
import { createSecretSearch } from './secret-search.fixture.ts';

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
 * Returns a function that lists the words that a text contains between two boundaries. The text must begin and end with a newline.
 *
 * A match at any position would let a hostile hub send guesses as tokens, and find out a password in a file character by character.
 * A minimum length alone does not prevent that, because a guess can begin with known text, such as the name of a setting.
 */
export function createWordSearch(words: readonly Buffer[]): (text: Buffer) => Set<Buffer> {
  const search = createSecretSearch(words);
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

/** Returns whether `createWordSearch` would find the word that is at this position. */
export function isWholeWordAt(text: Buffer, at: number, length: number): boolean {
  const { before, after } = continuingCharactersOf(text.subarray(at, at + length));
  return isDelimiter(text[at + length], after) && beginsWord(text, at, before);
}

/** Includes every part of `text` with this length that `createWordSearch` would find. */
export function* wordsOfLength(text: Buffer, length: number): Generator<Buffer> {
  let lastSpace = -1;
  for (let end = 0; end < text.length; end += 1) {
    const byte = text[end] as number;
    const start = end - length;
    if (start > 0 && lastSpace < start && isWordAt(text, start, length)) yield text.subarray(start, end);
    if (byte <= SPACE) lastSpace = end;
  }
}

/** Whether a token can be at this position: it begins with a printable character, and touches no letter or digit. */
export function isWordAt(text: Buffer, at: number, length: number): boolean {
  return (
    (text[at] as number) > SPACE && isDelimiter(text[at + length], ALPHANUMERIC) && beginsWord(text, at, ALPHANUMERIC)
  );
}

/** How many bytes around a word can decide whether it matches. */
export const CONTEXT_BYTES = 80;

const SPACE = 0x20;
const ALPHANUMERIC = new Set(Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'));
const PASSWORD_CHARACTERS = new Set([...ALPHANUMERIC, ...Buffer.from('-_.~+!$%^*#')]);

const WITHOUT_SEPARATOR = /^(?!.*%(?:3[ad]|40))[\w.~+!$%^*#/-]+={0,2}$/i;

type ContinuingCharacters = Readonly<Record<'before' | 'after', ReadonlySet<number>>>;

/**
 * Any punctuation may delimit an end of a word that is too long to guess. That end must not contain a separator such as
 * `=` or `@`, even URL-encoded, or most of its length could be the known text next to the password.
 */
function continuingCharactersOf(word: Buffer): ContinuingCharacters {
  const length = limits.importedTokenMinCharacters;
  const nextTo = (end: Buffer) =>
    end.length === length && WITHOUT_SEPARATOR.test(end.toString('latin1')) ? ALPHANUMERIC : PASSWORD_CHARACTERS;
  return { before: nextTo(word.subarray(0, length)), after: nextTo(word.subarray(-length)) };
}

/** Syntax that a value follows directly: an escape (`\n`, `\x20`, `%20`), a short option (`-p`), or a shell default (`${NAME:-`). */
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
