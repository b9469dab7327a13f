/** Recognizes the versions of a secret in a text. */
import { hash } from 'node:crypto';
import { isWordAt, wordsOfLength } from '../search/words.ts';
import { rankOf } from '../secret-kinds/issued-login/field-names.ts';
import { findSpelled, type Spelled } from './spelling.ts';
import type { Value } from './value.ts';

/** A value as the file has spelled it. The host forgets old versions, but another tool may write one back. */
export interface Earlier {
  readonly bytes: number;
  readonly digest: string;
  readonly user: string;
  /** It stands for a hash of a value: see `hashes.ts`. */
  readonly isHash?: true;
}

export interface Word extends Spelled {
  readonly value: Value;
}

const DISTINCT_CHARACTERS = 16;
const LEAD_CHARACTERS = 400;
/** What stands between a name and its value in env files, INI, YAML, JSON, PHP, XML and command lines. */
const NAME = /(?<![\w.-])([\w.-]+)(?:["']\s+value=|=["']?\$\{\w+:?-)?[\s"'`\\[\]=:,>]*$/;

export function digestOf(spelled: string): string {
  return hash('sha256', spelled);
}

/** Whether the secret cannot be in a file by chance, as the password `wordpress` is. */
export function isDistinct({ secret, user, rest = [] }: Value, characters: number = DISTINCT_CHARACTERS): boolean {
  return secret.length >= characters && secret !== user && !rest.includes(secret);
}

/** In the order of the text. */
export function findWords(text: string, values: readonly Value[], earlier: readonly Earlier[]): Word[] {
  const bytes = Buffer.from(`\n${text}\n`, 'latin1');
  const known = values.flatMap((value) => findSpelled(text, value.secret).map((found) => ({ ...found, value })));
  const words: Word[] = [];
  for (const word of [...known, ...findEarlier(bytes, earlier)].sort((a, b) => a.from - b.from || b.to - a.to)) {
    const isWord = word.from >= (words.at(-1)?.to ?? 0) && isWordAt(bytes, word.from + 1, word.to - word.from);
    if (isWord && (isDistinct(word.value) || isPassword(text, word))) words.push(word);
  }
  return words;
}

/** `bytes` is the text between two newlines. */
export function* findEarlier(bytes: Buffer, earlier: readonly Earlier[]): Generator<Word> {
  for (const [length, alike] of Map.groupBy(
    earlier.filter(({ isHash }) => !isHash),
    (one) => one.bytes,
  )) {
    const users = new Map(alike.map(({ digest, user }) => [digest, user]));
    for (const word of wordsOfLength(bytes, length)) {
      const secret = word.toString('latin1');
      const from = word.byteOffset - bytes.byteOffset - 1;
      const user = users.get(digestOf(secret));
      if (user !== undefined) yield { from, to: from + length, escapes: {}, value: { secret, user } };
    }
  }
}

/** Whether the syntax shows that the word is a whole password. */
export function isPassword(text: string, { from, to, value }: Word): boolean {
  const name = nameAt(text, from);
  const lead = leadOf(text, from);
  const isNamed = /^-[pa]$/.test(name) || (/\W$/.test(lead) && rankOf(name.replace(/^-+/, ''), value.secret) >= 0);
  const isInUrl = /:\/\/[^\s:/@]*:$/.test(lead) && text[to] === '@';
  const followsUser = value.user !== '' && lead.endsWith(`${value.user}:`);
  return (isNamed || isInUrl || followsUser) && /^[\s\0"'`@;,&<})]?$/.test(text.charAt(to));
}

/** What the line has before this position. */
export function leadOf(text: string, at: number): string {
  return (
    text
      .slice(Math.max(0, at - LEAD_CHARACTERS), at)
      .split(/[\r\n]/)
      .at(-1) ?? ''
  );
}

/** The setting or option whose value begins here. */
export function nameAt(text: string, at: number): string {
  return NAME.exec(leadOf(text, at))?.[1] ?? '';
}
