/**
 * Lists the candidate values in a configuration file whose format Rollcall has no parser for, so that an operator can
 * import one as a secret. The operator chooses the value by its key or line number, so this code only has to find where
 * each value begins and ends. If different programs would read a value differently, it is reported with a problem
 * instead of a value.
 * Each line is treated as a record with colons (`USER:PASSWORD`), or as XML elements and a sequence of words.
 */
import { rankOf, urlWithPassword } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { UNDECODED } from '@rollcall/core/text';
import { isPasswordHash } from '../proposal/password-hashes.ts';

export interface LineValue {
  /**
   * The word before the value, or the name of its setting. The word can itself be a secret, so it must not be printed
   * unless `isSecretKey` accepts it and `isKeyPrivate` is not set.
   */
  readonly key: string;
  /** Whether the key could be a password that merely contains a word such as `secret`. */
  readonly isKeyPrivate?: boolean;
  /** The line number, and the value or the problem that makes it ambiguous. */
  readonly reading: EnvVariable;
  /** Whether the key, position or form of the value suggests that it is a secret. */
  readonly isLikely: boolean;
}

interface Syntax {
  /** Whether the file is Python source, in which only quoted text is a value. */
  readonly isPython: boolean;
  readonly isXml: boolean;
  /** Whether the file has blocks in braces. A semicolon or comma then terminates a statement. */
  readonly hasBraces: boolean;
}

/** A value as written in a line, before `toValue` decodes and validates it. */
interface RawValue {
  readonly key: string;
  readonly text: string;
  readonly isLikely?: boolean;
  readonly problem?: string | undefined;
}

interface Word {
  readonly text: string;
  /** The quote character around the word, or the empty string. */
  readonly quote: string;
  /** Up to 40 characters that precede the word in its line. */
  readonly before: string;
  /** The rest of the line. */
  readonly after: string;
}

const LONGEST_LINE = 8_192;
const MOST_FIELDS = 16;
/**
 * Matches XML and C block comments. A comment that is never closed also matches, so that the search does not restart at
 * each later opening, which would take quadratic time.
 */
const BLOCK_COMMENTS = [/<!--[\s\S]*?(?:(-->)|$)/g, /\/\*(?<=(?:^|\n|[;{}][ \t])[ \t]*..)[\s\S]*?(?:(\*\/)|$)/g];
const XML_COMMENT = /<!--[\s\S]*?(?:-->|$)/g;
const LONG_STRING = /"""[\s\S]*?"""|'''[\s\S]*?'''/g;
const COMMENT = /^(?:#|;|\/\/)/;
const WORD = /"((?:[^"\\]|\\.)*)"|'([^']*)'|[^\s"']+/g;
/** `USER:PASSWORD`, or several fields with colons between them. */
const RECORD = /^[\w.@*/-]+:(?![\s"']|\/\/)./;
const ELEMENT = /<([\w.:-]+)(?:\s[^<>]*)?>([^<>]*)<\/\1>/g;
const ASSIGNED = /^([\w.-]+)=(?!=*$)(.+)$/;
const SEPARATOR = /^[\])]?(?:=>?|:|:=)$/;
/** Keys of secrets that `rankOf` does not recognize. They occur in Redis, LDAP clients, SNMP, chrony and HTTP. */
const OTHER_KEY =
  /^(?:requirepass|masterauth|(?:bind|root|rootpwmod)pw|r[ow]community6?|community|psk|passphrase|encrypt|bearer|md5|sha\d*|aes\d*|des)$/i;
/** Values that are unlikely to be secrets: booleans, small numbers, paths and punctuation. */
const ORDINARY = /^(?:yes|no|on|off|true|false|none|null|\d{1,5}|\.{0,2}(?:\/[a-z\d_.-]+)+\/?|\W*)$/i;
const ENTITY = /&(?:(amp|lt|gt|quot|apos)|#(\d{1,5})|#x([\da-f]{1,4}));/gi;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns the values in the file, in order. Skips comments, and lines longer than `LONGEST_LINE`. */
export function listLineValues(path: string, text: string): LineValue[] {
  const syntax: Syntax = {
    isPython: path.endsWith('.py') || /^(?:import [\w.]+$|from [\w.]+ import )/m.test(text),
    isXml: path.endsWith('.xml') || /^\s*<(?:\?xml|configuration\b)/.test(text),
    hasBraces: /\{\s*$|\s\{\s/m.test(text),
  };
  const lines = blankOutComments(text, syntax).split('\n');
  return lines.flatMap((written, at) => {
    const line = written.trim();
    if (line.length > LONGEST_LINE || COMMENT.test(line)) return [];
    const isJoined = syntax.isPython && (joinsStrings(lines[at - 1], line) || joinsStrings(line, lines[at + 1]));
    return findInLine(line, syntax)
      .filter((found) => found.text !== '')
      .map((found) => ({
        ...toValue(isJoined ? { ...found, problem: COMPUTED } : found, at + 1, syntax),
        isKeyPrivate: isSecretKey(found.key) && !standsAsKey(found.key, line),
      }));
  });
}

/** Replaces block comments and Python's long strings with spaces, and keeps their line breaks. */
function blankOutComments(text: string, { isXml, isPython }: Syntax): string {
  const blank = (part: string): string => part.replaceAll(/[^\n]+/g, ' ');
  if (isXml || isPython) return text.replaceAll(isXml ? XML_COMMENT : LONG_STRING, blank);
  return BLOCK_COMMENTS.reduce((rest, form) => rest.replaceAll(form, (part, end) => (end ? blank(part) : part)), text);
}

/** Returns whether Python continues a string of the first line in the second. */
function joinsStrings(first = '', second = ''): boolean {
  const end = first.trimEnd().slice(-8);
  return /["']\s*[+\\]$/.test(end) || (/["']$/.test(end) && /^\s*(?:[+%.]|[rbfu]{0,2}["'])/i.test(second));
}

/**
 * Returns whether the word is certainly a key in this line, and not a password such as `top-secret` that happens to
 * precede another word.
 */
function standsAsKey(key: string, line: string): boolean {
  if (OTHER_KEY.test(key) || /^(?:-.*|pass(?:wd|word)?|secret|token|key)$/i.test(key) || line.startsWith(key))
    return true;
  const asKey = RECORD.test(line) ? [] : [`<${key}`, `${key}=`, `${key} =`, `${key}: `, `key="${key}"`];
  return asKey.some((form) => line.includes(form));
}

/** Converts a setting that the parser of a known format has read into a `LineValue`. */
export function toSettingValue(key: string, reading: EnvVariable): LineValue {
  return { key, reading, isLikely: reading.value === null ? isSecretKey(key) : looksSecret(key, reading.value) };
}

function looksSecret(key: string, value: string, isInPosition = false): boolean {
  if (isPasswordHash(value)) return true;
  const isRandom = value.match(/[A-Za-z\d+]{16,}/g)?.some((part) => /\d\D+\d/.test(part)) ?? false;
  return !ORDINARY.test(value) && !value.includes('://') && (isInPosition || isRandom || isSecretKey(key));
}

/** Returns whether the word is a key that introduces a secret, such as `password` or `--token`. */
export function isSecretKey(key: string): boolean {
  const name = key.replace(/^-+/, '');
  return OTHER_KEY.test(name) || (/^[A-Za-z](?:[A-Za-z_.-]|\d(?=[_.-])){0,63}$/.test(name) && rankOf(name, name) >= 0);
}

const COMPUTED = 'the program computes it';
const UNCLEAR_END = 'programs disagree about where it ends';

function findInLine(line: string, syntax: Syntax): RawValue[] {
  const mayHaveRecords = !syntax.isPython && !syntax.isXml && !syntax.hasBraces;
  if (RECORD.test(line) && mayHaveRecords) return findInRecord(line);
  const elements = [...line.matchAll(ELEMENT)].map(([, key = '', text = '']) => ({ key, text: text.trim() }));
  const rest = line.replaceAll(ELEMENT, (element) => element.slice(0, element.indexOf('>') + 1));
  return [...findInWords(rest, syntax, false), ...elements];
}

/**
 * Splits a record such as `USER:PASSWORD`. If a field is a password hash, that hash is the only value. Otherwise all
 * the text after each colon is a candidate, because a password can itself contain colons.
 */
function findInRecord(line: string): RawValue[] {
  const fields = line.split(':');
  const hash = fields.slice(1).find(isPasswordHash);
  if (hash !== undefined) return [{ key: fields[0] ?? '', text: hash, isLikely: true }];
  return fields.slice(1, MOST_FIELDS).map((_field, at) => {
    const text = fields.slice(at + 1).join(':');
    const problem = /\s/.test(text) ? UNCLEAR_END : undefined;
    return { key: fields[at] ?? '', text, isLikely: true, problem };
  });
}

/**
 * Finds the values in a sequence of words, using each word as the possible key of the next. `isQuoted` means that the
 * whole text was inside quotes, like a header in a curl command line.
 */
function findInWords(line: string, syntax: Syntax, isQuoted: boolean): RawValue[] {
  const found: RawValue[] = [];
  let key = '';
  let isFirstKey = false;
  let isAssigned = false;
  for (const match of line.matchAll(WORD)) {
    const [whole, double, single] = match;
    const quote = (double ?? single) === undefined ? '' : whole.charAt(0);
    const before = line.slice(Math.max(0, match.index - 40), match.index);
    const word = { text: double ?? single ?? whole, quote, before, after: line.slice(match.index + whole.length) };
    const isFirst = match.index === 0;
    const startsComment = quote === '' && /^(?:#|\/\/)/.test(whole) && !isQuoted && !syntax.isXml;
    if (startsComment) break;
    if (quote === '' && SEPARATOR.test(whole)) {
      isAssigned = true;
      continue;
    }
    const isName: boolean = isQuotedName(key, word);
    if (whole === 'value=' && isSecretKey(key)) continue;
    const isValue: boolean = isSecretKey(key) && !isName && !/^(?:Bearer|\{)$/.test(whole);
    const mayExtendToLineEnd = isFirstKey && !/community/.test(key) && !isQuoted;
    if (isValue) found.push(readWord(key, word, syntax, mayExtendToLineEnd));
    else if (!isName)
      found.push(...findInWord(key, word, syntax, isFirst && !isQuoted, isAssigned && mayExtendToLineEnd));
    [key, isFirstKey, isAssigned] = [isValue ? '' : keyAfter(word, isName), isFirst, /[=:]$/.test(whole)];
  }
  return found;
}

/**
 * Returns whether a quoted word is a name rather than a value, as in `<add key="ApiKey" value="…"/>`, `"token": …` and
 * the name of a `key` block in BIND.
 */
function isQuotedName(key: string, { text, quote, after }: Word): boolean {
  if (quote === '') return false;
  return (isSecretKey(text) && /^\s*(?:value=|\]?\s*[=:])/.test(after)) || (key === 'key' && /^\s*\{/.test(after));
}

/** Returns the key that this word provides for the next word, or the empty string if it provides none. */
function keyAfter({ text, quote }: Word, isName: boolean): string {
  const name = /(?<![\w.-])([\w.-]+)(?:=>?|:)?$/.exec(text)?.[1] ?? '';
  const isBareName = quote === '' && !ASSIGNED.test(text) && (name === text || /[=:>]$/.test(text));
  return isName || isBareName ? name : '';
}

/** Finds the values inside a word whose key does not indicate a secret, such as a URL or `NAME=value`. */
function findInWord(
  key: string,
  word: Word,
  syntax: Syntax,
  isFirst: boolean,
  mayExtendToLineEnd: boolean,
): RawValue[] {
  const { text, quote, after } = word;
  const password = urlWithPassword(text)?.login.password;
  if (password !== undefined) return [{ key: '', text: password, isLikely: true }];
  if (quote !== '' && /\s/.test(text)) return findInWords(text, syntax, true);
  // A value that has no key in the file is not given one, so that `--variable PASSWORD` cannot select it by accident.
  const part = (name: string, inner: string | undefined): RawValue[] | undefined =>
    inner === undefined ? undefined : [{ ...readWord(name, { ...word, text: inner }, syntax, false), isLikely: true }];
  const query = [...text.matchAll(/[?&]([\w.-]+)=([^&#]+)/g)].filter(([, name = '']) => isSecretKey(name));
  if (query.length > 0 && text.includes('://'))
    return query.map(([, name = '', inner = '']) => ({
      key: name,
      text: inner,
      problem: /[%+]/.test(inner) ? 'it contains an escape sequence' : undefined,
    }));
  const [, name, assigned] = ASSIGNED.exec(text) ?? [];
  const parts =
    (/^(?:-u|--user)$/.test(key) ? part('', /^[^:]*:(.+)/.exec(text)?.[1]) : undefined) ??
    (/^(?:-h|--host|MPD_HOST)$/.test(key) ? part('', /^(.+)@/.exec(text)?.[1]) : undefined) ??
    // These match `-pPASSWORD` of mysql, `>PASSWORD` in a Redis ACL, and a header with no space after its colon.
    part('', /^(?:-p|>)(?![>/&-])(.{9,})/.exec(text)?.[1]) ??
    (isSecretKey(text.split(':', 1)[0] ?? '') ? part(text.split(':', 1)[0] ?? '', /:(.+)/.exec(text)?.[1]) : undefined);
  if (parts !== undefined) return parts;
  if (name !== undefined && assigned !== undefined) {
    const inner = { ...word, text: assigned };
    const isWholeLine = isFirst && !/^[A-Z_\d]+$/.test(name);
    return isSecretKey(name)
      ? [readWord(name, inner, syntax, isWholeLine)]
      : findInWord(name, inner, syntax, false, isWholeLine);
  }
  const isSyntax = quote === '' && (syntax.isPython || syntax.isXml || /^\W*$|^[\w.-]+[=:]$/.test(text));
  const isLeadingKey = isFirst && after !== '';
  return isSyntax || isLeadingKey ? [] : [readWord(key, word, syntax, mayExtendToLineEnd)];
}

/**
 * Reads one word as a value, and sets `problem` if the program may use a different value. `mayExtendToLineEnd` means
 * that the key begins the line, so the program may read the whole rest of the line as the value.
 */
function readWord(
  key: string,
  { text, quote, before, after }: Word,
  syntax: Syntax,
  mayExtendToLineEnd: boolean,
): RawValue {
  const withProblem = (problem: string): RawValue => ({ key, text, problem });
  if (quote !== '') {
    if (!/^(?:$|[\s,;)}\]>/])/.test(after) || /^\s*(?:[+%.]\s|if\s)/.test(after)) return withProblem(COMPUTED);
    if (syntax.isPython && /^\s*[^\s,)}\]#]/.test(after)) return withProblem(COMPUTED);
    // The string is the second part of a concatenation, or a formatted string.
    if (syntax.isPython && /(?:["'+%]\s*|\b(?:fr?|rf))$/i.test(before)) return withProblem(COMPUTED);
    const mayBeExpanded = quote === '"' && /\$[A-Za-z_(]|`/.test(text) && !syntax.isPython && !syntax.isXml;
    if (mayBeExpanded) return withProblem('the program may replace a variable in it');
    // MPD appends the permissions to a password, as in `PASSWORD@read,add`.
    return { key, text: text.replace(/@(?:(?:read|add|control|player|admin),?)+$/, '') };
  }
  if (syntax.isPython || /\$[A-Za-z_(]|`|^[\w.]+[([]/.test(text)) return withProblem(COMPUTED);
  // chrony prefixes a key with its encoding.
  const bare = text.replace(/^(?:HEX|ASCII):/, '');
  if (syntax.hasBraces && /^[^#;]*[;,]$/.test(bare)) return { key, text: bare.slice(0, -1) };
  const hasMore = mayExtendToLineEnd && !/^\s*(?:$|[#}]|\/\/)/.test(after);
  return hasMore || /^["']/.test(after) || /[#;]|[,}]$/.test(bare) ? withProblem(UNCLEAR_END) : { key, text: bare };
}

function toValue({ key, text, isLikely = false, problem }: RawValue, line: number, { isXml }: Syntax): LineValue {
  const value = isXml ? decodeEntities(text) : text;
  const reason = isPasswordHash(text) ? undefined : (problem ?? findMarkup(text, isXml) ?? findProblem(value, isXml));
  return {
    key,
    reading: reason === undefined ? { line, value } : { line, value: null, problem: reason },
    isLikely: looksSecret(key, value, isLikely),
  };
}

/** Returns the problem if the text contains XML markup that this code cannot decode. */
function findMarkup(written: string, isXml: boolean): string | undefined {
  if (written.includes('<![CDATA[')) return 'it is in a CDATA section';
  return isXml && written.replaceAll(ENTITY, '').includes('&')
    ? 'it contains an XML entity that the file defines'
    : undefined;
}

/**
 * Returns why the program may use a different value than the one written, or `undefined` if there is no such reason.
 */
function findProblem(value: string, isXml: boolean): string | undefined {
  if (value.includes(UNDECODED)) return 'the value is not UTF-8';
  if (/\$\{|\{\{.*\}\}|%\(\w+\)s|^\{\w+\}$/.test(value)) return 'the program replaces it with another value';
  const hasEscape = !isXml && (/\\|%%/.test(value) || decodeEntities(value) !== value);
  return hasEscape ? 'it contains an escape sequence' : undefined;
}

function decodeEntities(text: string): string {
  return text.replaceAll(ENTITY, (_all, name?: string, decimal?: string, hex = '') =>
    name ? (ENTITIES[name.toLowerCase()] ?? '') : String.fromCharCode(decimal ? +decimal : Number.parseInt(hex, 16)),
  );
}
