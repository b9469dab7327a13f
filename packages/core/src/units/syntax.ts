/**
 * Parses and writes systemd's syntax for unit files, `ExecStart=` command lines and environment files. Rollcall uses it
 * to find out how a service is started, and to write a command line that systemd reads as intended. See
 * systemd.syntax(7) and systemd.service(5).
 */

import { type Account, localNameOf, specifiersOf } from './user-unit.ts';

export type Variables = ReadonlyMap<string, string>;

export interface Command {
  /** The special characters before the executable, such as `-`, which makes systemd ignore a failure. */
  readonly prefix: string;
  /** The executable and its arguments. Quotes and escapes are decoded, but specifiers and variables are not. */
  readonly words: readonly string[];
}

const WORD = /(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\\.|[^ \t\r\n])+/gs;
const QUOTED = /"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|\\./gs;
const ESCAPE = /((?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+)|\\(u[\da-fA-F]{4}|U000[\da-fA-F]{5})|\\([abfnrstv\\"'])/g;
const LETTERS: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  s: ' ',
  t: '\t',
  v: '\v',
};

function unquote(word: string): string {
  return word.replaceAll(QUOTED, (all, double?: string, single?: string) => double ?? single ?? all);
}

/** Decodes C-style escape sequences. An unknown sequence keeps its backslash. */
function decodeEscapes(text: string): string {
  return text.replaceAll(ESCAPE, (_all, bytes: string | undefined, point: string | undefined, letter: string) => {
    if (point !== undefined) return String.fromCodePoint(Number.parseInt(point.slice(1), 16));
    if (bytes === undefined) return LETTERS[letter] ?? letter;
    const codes = bytes.split('\\').slice(1);
    return Buffer.from(codes.map((code) => Number(code.startsWith('x') ? `0${code}` : `0o${code}`))).toString();
  });
}

/** Splits the value of a `$VARIABLE`, or a list from `systemctl show`, into words, and removes their quoting. */
export function splitWords(text: string): string[] {
  return (text.match(WORD) ?? []).map((word) => unquote(word).replaceAll(/\\(.)/gs, '$1'));
}

/** Returns the values of `ExecStart=` in one unit file or drop-in, including empty values. */
export function execStartsOf(text: string): string[] {
  return serviceSettingsOf(text).flatMap(([key, value]) => (key === 'ExecStart' ? value : []));
}

/** Returns the settings in the `[Service]` section of one file, in order. */
export function serviceSettingsOf(text: string): (readonly [key: string, value: string])[] {
  return sectionOf(text, 'Service');
}

/** Returns the settings in one section of a file, in order. Comments are removed, and continued lines are joined. */
export function sectionOf(text: string, name: string): (readonly [key: string, value: string])[] {
  const lines = text.split(/\r\n?|\n/).filter((line) => !/^\s*[#;]/.test(line));
  const joined = `${lines.join('\n')}\n`.replaceAll(/\\./gs, (pair) => (pair === '\\\n' ? ' ' : pair));
  return joined
    .split(/^\s*(?=\[)/m)
    .filter((section) => section.startsWith(`[${name}]`))
    .flatMap((section) => [...section.matchAll(/^[ \t]*(\w+)[ \t]*=(.*)/gm)])
    .map(([, key = '', value = '']) => [key, value.trim()]);
}

/**
 * Returns the effective `ExecStart=` commands of a unit. `texts` are the contents of the unit file and its drop-ins, in
 * the order in which systemd applies them. An empty `ExecStart=` discards all earlier commands.
 */
export function parseCommands(texts: readonly string[]): Command[] {
  const values = texts.flatMap(execStartsOf);
  const commands: string[][] = [];
  for (const value of values.slice(values.lastIndexOf('') + 1))
    for (const word of [';', ...(value.match(WORD) ?? [])]) {
      if (word === ';') commands.push([]);
      else commands.at(-1)?.push(word === '\\;' ? ';' : decodeEscapes(unquote(word)));
    }
  return commands.flatMap(([first, ...args]) => {
    if (first === undefined) return [];
    const prefix = /^[-@:+!|]*/.exec(first)?.[0] ?? '';
    return { prefix, words: [first.slice(prefix.length), ...args] };
  });
}

/** Returns a command as the value of `ExecStart=`, with quotes where needed. It does not escape `%` or `$`. */
export function formatCommand({ prefix, words }: Command): string {
  const hex = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const quote = (word: string): string =>
    /^[\w$%+,./:=@{}[\]-]+$/.test(word) ? word : `"${word.replaceAll(/["\\]/g, '\\$&').replaceAll(/\p{Cc}/gu, hex)}"`;
  return words.map((word, at) => quote(at === 0 ? prefix + word : word)).join(' ');
}

/** Marks a specifier or variable whose value only systemd knows. No real argument can contain this character. */
const UNKNOWN = '\0';

/**
 * Expands the specifiers and variables in one word of a command, and returns the arguments that the program receives. A
 * word that is only `$NAME` can become any number of arguments. An unknown specifier or `${NAME}` is kept with a NUL
 * marker, from which `toWord` restores it.
 *
 * `id` is the name of the unit, and `owner` is the user of a user unit. If `prefix` contains `:`, variables are not
 * expanded.
 */
export function expandWord(word: string, prefix: string, id: string, variables: Variables, owner?: Account): string[] {
  const unit = localNameOf(id);
  const N = unit.replace(/\.service$/, '');
  const [p, i = ''] = N.split('@');
  const I = decodeEscapes(i.replaceAll('-', '/'));
  const known: Record<string, string | undefined> = {
    '%': '%',
    n: unit,
    N,
    p,
    i,
    I,
    ...specifiersOf(owner),
  };
  const text = word.replaceAll(/%([%a-z])/gi, (_all, letter: string) => known[letter] ?? UNKNOWN + letter);
  if (prefix.includes(':')) return [text];
  if (/^\$[^{$]/.test(text)) return splitWords(variables.get(text.slice(1)) ?? '');
  return [
    text.replaceAll(/\$\$|\$\{(\w+)\}/g, (_all, name?: string) =>
      name ? (variables.get(name) ?? `${UNKNOWN}{${name}}`) : '$',
    ),
  ];
}

/** Reverses `expandWord` for one argument: it escapes `%` and `$`, and restores unknown specifiers and variables. */
export function toWord(argument: string, prefix: string): string {
  return argument
    .replaceAll(prefix.includes(':') ? /%/g : /[%$]/g, '$&$&')
    .replaceAll(`${UNKNOWN}{`, '${')
    .replaceAll(UNKNOWN, '%');
}

const ASSIGNMENT = /^[ \t]*(\w+)[ \t]*=[ \t]*((?:(?:'[^']*'|"(?:[^"\\]|\\.)*")[ \t]*)*)((?:[^\\\r\n]|\\.)*)/gms;

/**
 * Returns the assignments in an `EnvironmentFile=`, in order. Unlike a shell, systemd ignores a line that begins with
 * `export`, and keeps spaces, `#` and `$` in a value.
 */
export function parseEnvironmentFile(text: string): [name: string, value: string][] {
  return [...text.matchAll(ASSIGNMENT)].map(([, name = '', quoted = '', rest = '']) => {
    const parts = [...quoted.matchAll(/'([^']*)'|"((?:[^"\\]|\\.)*)"/gs)].map(
      ([, single, double = '']) => single ?? double.replaceAll(/\\(?:\n|(["\\`$]))/g, '$1'),
    );
    return [name, parts.join('') + rest.trimEnd().replaceAll(/\\(?:[\r\n]|(.))/g, '$1')];
  });
}
