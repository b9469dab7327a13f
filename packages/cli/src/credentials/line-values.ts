/**
 * Lists the values in the lines of a file whose format Rollcall does not know. An operator chooses one, so this only has
 * to find where each value begins and ends. If programs would disagree about that, the value has a problem instead.
 */
import { rankOf, urlWithPassword } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { UNDECODED } from '@rollcall/core/text';
import { isPasswordHash } from '../proposal/password-hashes.ts';

export interface LineValue {
  /** The word before the value, or the name of its setting. It may be another secret, unless `isSecretKey`. */
  readonly key: string;
  /** The key may be a secret that merely contains a word such as `secret`. */
  readonly isKeyPrivate?: boolean;
  readonly reading: EnvVariable;
  /** Its key, its position or its form suggests a secret. */
  readonly isLikely: boolean;
}

interface Syntax {
  /** Only quoted text is a value. */
  readonly isPython: boolean;
  readonly isXml: boolean;
  /** A semicolon or comma ends a statement. */
  readonly hasBraces: boolean;
}

/** A value in a line, before its checks. */
interface Found {
  readonly key: string;
  readonly text: string;
  readonly isLikely?: boolean;
  readonly problem?: string | undefined;
}

interface Word {
  readonly text: string;
  readonly quote: string;
  /** The last characters before it. */
  readonly before: string;
  /** The rest of the line. */
  readonly after: string;
}

const LONGEST_LINE = 8_192;
const MOST_FIELDS = 16;
/** Also matches an opening that is never closed, so that the search does not start again at each later one. */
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
/** Keys that `rankOf` does not know: of Redis, LDAP clients, SNMP, chrony and HTTP. */
const OTHER_KEY =
  /^(?:requirepass|masterauth|(?:bind|root|rootpwmod)pw|r[ow]community6?|community|psk|passphrase|encrypt|bearer|md5|sha\d*|aes\d*|des)$/i;
const ORDINARY = /^(?:yes|no|on|off|true|false|none|null|\d{1,5}|\.{0,2}(?:\/[a-z\d_.-]+)+\/?|\W*)$/i;
const ENTITY = /&(?:(amp|lt|gt|quot|apos)|#(\d{1,5})|#x([\da-f]{1,4}));/gi;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns the values in the order of the file. Comments contain none. */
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

/** Returns whether the word is certainly a key, and not a password such as `top-secret` before another word. */
function standsAsKey(key: string, line: string): boolean {
  if (OTHER_KEY.test(key) || /^(?:-.*|pass(?:wd|word)?|secret|token|key)$/i.test(key) || line.startsWith(key))
    return true;
  const asKey = RECORD.test(line) ? [] : [`<${key}`, `${key}=`, `${key} =`, `${key}: `, `key="${key}"`];
  return asKey.some((form) => line.includes(form));
}

/** Returns the value of a setting that the parser of a known format has read. */
export function toSettingValue(key: string, reading: EnvVariable): LineValue {
  return { key, reading, isLikely: reading.value === null ? isSecretKey(key) : looksSecret(key, reading.value) };
}

function looksSecret(key: string, value: string, isInPosition = false): boolean {
  if (isPasswordHash(value)) return true;
  const isRandom = value.match(/[A-Za-z\d+]{16,}/g)?.some((part) => /\d\D+\d/.test(part)) ?? false;
  return !ORDINARY.test(value) && !value.includes('://') && (isInPosition || isRandom || isSecretKey(key));
}

/** Returns whether this word introduces a secret. Such a word is safe to show. */
export function isSecretKey(key: string): boolean {
  const name = key.replace(/^-+/, '');
  return OTHER_KEY.test(name) || (/^[A-Za-z](?:[A-Za-z_.-]|\d(?=[_.-])){0,63}$/.test(name) && rankOf(name, name) >= 0);
}

const COMPUTED = 'the program computes it';
const UNCLEAR_END = 'programs disagree about where it ends';

function findInLine(line: string, syntax: Syntax): Found[] {
  if (RECORD.test(line) && !syntax.isPython && !syntax.isXml && !syntax.hasBraces) return findInRecord(line);
  const elements = [...line.matchAll(ELEMENT)].map(([, key = '', text = '']) => ({ key, text: text.trim() }));
  const rest = line.replaceAll(ELEMENT, (element) => element.slice(0, element.indexOf('>') + 1));
  return [...findInWords(rest, syntax, false), ...elements];
}

/** A password may contain colons itself, so the text after each colon is a value. */
function findInRecord(line: string): Found[] {
  const fields = line.split(':');
  const hash = fields.slice(1).find(isPasswordHash);
  if (hash !== undefined) return [{ key: fields[0] ?? '', text: hash, isLikely: true }];
  return fields.slice(1, MOST_FIELDS).map((_field, at) => {
    const text = fields.slice(at + 1).join(':');
    const problem = /\s/.test(text) ? UNCLEAR_END : undefined;
    return { key: fields[at] ?? '', text, isLikely: true, problem };
  });
}

/** `isQuoted`: the text stood in quotes, as a header does in the command line of curl. */
function findInWords(line: string, syntax: Syntax, isQuoted: boolean): Found[] {
  const found: Found[] = [];
  let key = '';
  let isFirstKey = false;
  let isAssigned = false;
  for (const match of line.matchAll(WORD)) {
    const [whole, double, single] = match;
    const quote = (double ?? single) === undefined ? '' : whole.charAt(0);
    const before = line.slice(Math.max(0, match.index - 40), match.index);
    const word = { text: double ?? single ?? whole, quote, before, after: line.slice(match.index + whole.length) };
    const isFirst = match.index === 0;
    if (quote === '' && /^(?:#|\/\/)/.test(whole) && !isQuoted && !syntax.isXml) break;
    if (quote === '' && SEPARATOR.test(whole)) {
      isAssigned = true;
      continue;
    }
    const isName: boolean = isQuotedName(key, word);
    if (whole === 'value=' && isSecretKey(key)) continue;
    const isValue: boolean = isSecretKey(key) && !isName && !/^(?:Bearer|\{)$/.test(whole);
    const takesLine = isFirstKey && !/community/.test(key) && !isQuoted;
    if (isValue) found.push(readWord(key, word, syntax, takesLine));
    else if (!isName) found.push(...findInWord(key, word, syntax, isFirst && !isQuoted, isAssigned && takesLine));
    [key, isFirstKey, isAssigned] = [isValue ? '' : keyAfter(word, isName), isFirst, /[=:]$/.test(whole)];
  }
  return found;
}

/** As in `<add key="ApiKey" value="…"/>`, `"token": …`, and the name of a block in BIND. */
function isQuotedName(key: string, { text, quote, after }: Word): boolean {
  if (quote === '') return false;
  return (isSecretKey(text) && /^\s*(?:value=|\]?\s*[=:])/.test(after)) || (key === 'key' && /^\s*\{/.test(after));
}

/** Returns the key that this word gives to the next one, or the empty string. */
function keyAfter({ text, quote }: Word, isName: boolean): string {
  const name = /(?<![\w.-])([\w.-]+)(?:=>?|:)?$/.exec(text)?.[1] ?? '';
  const isBareName = quote === '' && !ASSIGNED.test(text) && (name === text || /[=:>]$/.test(text));
  return isName || isBareName ? name : '';
}

/** Finds the values in a word that follows no key of a secret. */
function findInWord(key: string, word: Word, syntax: Syntax, isFirst: boolean, takesLine: boolean): Found[] {
  const { text, quote, after } = word;
  const password = urlWithPassword(text)?.login.password;
  if (password !== undefined) return [{ key: '', text: password, isLikely: true }];
  if (quote !== '' && /\s/.test(text)) return findInWords(text, syntax, true);
  // A value without a key in the file gets none here, so that --variable PASSWORD never selects it by accident.
  const part = (name: string, inner: string | undefined): Found[] | undefined =>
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
    // The option of mysql, the ACL of Redis, and a header without a space.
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
  return isSyntax || (isFirst && after !== '') ? [] : [readWord(key, word, syntax, takesLine)];
}

/** `takesLine`: its key begins the line, so the program may read all the rest of the line as the value. */
function readWord(key: string, { text, quote, before, after }: Word, syntax: Syntax, takesLine: boolean): Found {
  const doubted = (problem: string): Found => ({ key, text, problem });
  if (quote !== '') {
    if (!/^(?:$|[\s,;)}\]>/])/.test(after) || /^\s*(?:[+%.]\s|if\s)/.test(after)) return doubted(COMPUTED);
    if (syntax.isPython && /^\s*[^\s,)}\]#]/.test(after)) return doubted(COMPUTED);
    // The second part of a concatenation, and a formatted string.
    if (syntax.isPython && /(?:["'+%]\s*|\b(?:fr?|rf))$/i.test(before)) return doubted(COMPUTED);
    if (quote === '"' && /\$[A-Za-z_(]|`/.test(text) && !syntax.isPython && !syntax.isXml)
      return doubted('the program may replace a variable in it');
    // MPD has the permissions of a password after it.
    return { key, text: text.replace(/@(?:(?:read|add|control|player|admin),?)+$/, '') };
  }
  if (syntax.isPython || /\$[A-Za-z_(]|`|^[\w.]+[([]/.test(text)) return doubted(COMPUTED);
  // chrony has the encoding of a key before it.
  const bare = text.replace(/^(?:HEX|ASCII):/, '');
  if (syntax.hasBraces && /^[^#;]*[;,]$/.test(bare)) return { key, text: bare.slice(0, -1) };
  const hasMore = takesLine && !/^\s*(?:$|[#}]|\/\/)/.test(after);
  return hasMore || /^["']/.test(after) || /[#;]|[,}]$/.test(bare) ? doubted(UNCLEAR_END) : { key, text: bare };
}

function toValue({ key, text, isLikely = false, problem }: Found, line: number, { isXml }: Syntax): LineValue {
  const value = isXml ? decodeEntities(text) : text;
  const reason = isPasswordHash(text) ? undefined : (problem ?? findMarkup(text, isXml) ?? findProblem(value, isXml));
  return {
    key,
    reading: reason === undefined ? { line, value } : { line, value: null, problem: reason },
    isLikely: looksSecret(key, value, isLikely),
  };
}

function findMarkup(written: string, isXml: boolean): string | undefined {
  if (written.includes('<![CDATA[')) return 'it is in a CDATA section';
  return isXml && written.replaceAll(ENTITY, '').includes('&')
    ? 'it contains an XML entity that the file defines'
    : undefined;
}

function findProblem(value: string, isXml: boolean): string | undefined {
  if (value.includes(UNDECODED)) return 'the value is not UTF-8';
  if (/\$\{|\{\{.*\}\}|%\(\w+\)s|^\{\w+\}$/.test(value)) return 'the program replaces it with another value';
  return !isXml && (/\\|%%/.test(value) || decodeEntities(value) !== value)
    ? 'it contains an escape sequence'
    : undefined;
}

function decodeEntities(text: string): string {
  return text.replaceAll(ENTITY, (_all, name?: string, decimal?: string, hex = '') =>
    name ? (ENTITIES[name.toLowerCase()] ?? '') : String.fromCharCode(decimal ? +decimal : Number.parseInt(hex, 16)),
  );
}
