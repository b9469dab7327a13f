/**
 * Parses environment files (`NAME=value`), from which operators import secrets. Shells, systemd and Docker read some
 * lines differently, and importing a wrong value would lock out the fleet. A variable whose value is ambiguous is
 * therefore returned with a problem instead of a value.
 */
import { RollcallError } from '../errors.ts';
import { decodeLossyText, decodeText, UNDECODED, whyNotText } from '../text.ts';

/** A variable's value, or `null` and the reason why it is ambiguous. Neither `problem` nor `note` quotes the file. */
type Reading =
  | { readonly value: string; readonly note?: string | undefined }
  | { readonly value: null; readonly problem: string };

export type EnvVariable = Reading & { readonly line: number };

interface Assignment {
  readonly name: string;
  readonly reading: Reading;
  /** Whether it is written as `NAME = value`, which systemd reads and a shell does not. */
  readonly isSpaced: boolean;
  /** The offset of the end of its last line. */
  readonly end: number;
}

const NAME =
  /[ \t]*((?:export|readonly|declare|typeset)[ \t]+(?:-[grx]+[ \t]+)*)?([A-Za-z_]\w*)([ \t]*)=([ \t]+(?=[^\s#]))?/y;
/** Matches a value. A quoted value may span several lines, which then do not count as assignments. */
const VALUE = /'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"|[^\s'"\\$`]*/y;
const AFTER_VALUE = /([ \t]*;)?(?:[ \t]+(?:#[^\n]*)?)?(?=\n|$)/y;
const COMMENT = /[ \t]*(?:[#;][^\n]*)?(?=\n|$)/y;
/** Matches a shell command, including its backslash continuation lines. */
const COMMAND = /(?:[^\\\n]|\\[\s\S]?)*/y;
const CHANGED_NAMES = /(?<![^\s;({"'])([A-Za-z_]\w*)[+:]?=|\b(?:unset|read)[ \t]([\w \t-]*)/g;
const INCLUDE = /(?:^|[\s;])(?:\.|source)[ \t]/;

/** Returns the variables by name, each with its line number. Throws `malformed_file` if the file is not text. */
export function readEnvVariables(bytes: Uint8Array): ReadonlyMap<string, EnvVariable> {
  const text = decodeLossyText(bytes);
  if (text === undefined) {
    throw new RollcallError('malformed_file', {
      reason: whyNotText(bytes),
      hint: 'Check that this is the right file.',
    });
  }
  const variables = new Map<string, EnvVariable>();
  let hasCommands = false;
  let lastInclude = 0;
  for (let at = 0, line = 1; at < text.length; ) {
    const comment = matchAt(COMMENT, text, at);
    const assignment = readAssignment(text, at);
    const whole = comment?.[0] ?? text.slice(at, assignment?.end ?? endOfCommand(text, at));
    if (comment === null && typeof assignment?.reading.value !== 'string') {
      // A quote in a line that we cannot read may continue in the next lines.
      hasCommands ||= assignment === undefined || /['"`(]/.test(whole);
      if (INCLUDE.test(whole)) lastInclude = line;
      for (const name of changedNames(whole))
        variables.set(name, { ...ambiguousReading('a shell command changes it'), line });
    }
    if (assignment !== undefined) {
      variables.set(assignment.name, { ...override(variables.get(assignment.name), assignment, hasCommands), line });
    }
    at += whole.length + 1;
    line += whole.split('\n').length;
  }
  const note = `line ${lastInclude} includes another file, which may change the value`;
  return new Map([...variables].map(([name, read]) => [name, read.line < lastInclude ? { ...read, note } : read]));
}

/** Returns the values by name, with `null` for an ambiguous one. Throws `malformed_file` if the file is not text. */
export function parseEnvFile(bytes: Uint8Array): ReadonlyMap<string, string | null> {
  return new Map([...readEnvVariables(bytes)].map(([name, { value }]) => [name, value]));
}

/**
 * Returns whether a file that should contain only a secret has a `NAME=value` line instead. Base64 padding does not
 * count as an assignment.
 */
export function isEnvFile(bytes: Uint8Array): boolean {
  // A master key may be any bytes, but an environment file is text.
  return (decodeText(bytes) ?? '').split('\n').some((line) => {
    const name = matchAt(NAME, line, 0);
    return name !== null && /[^=\s]/.test(line.charAt(name[0].length));
  });
}

/**
 * Returns a variable's reading after another assignment. The last assignment wins, but the value becomes ambiguous if
 * that assignment may not take effect.
 */
function override(earlier: EnvVariable | undefined, { reading, isSpaced }: Assignment, hasCommands: boolean): Reading {
  if (earlier === undefined || reading.value === null || earlier.value === reading.value) return reading;
  if (isSpaced)
    return ambiguousReading(`systemd allows spaces around =, but a shell keeps the value from line ${earlier.line}`);
  if (hasCommands)
    return ambiguousReading(`line ${earlier.line} sets another value, and the script may use either value`);
  return reading;
}

/** Parses the assignment at offset `at`. Returns `undefined` if the line is not an assignment. */
function readAssignment(text: string, at: number): Assignment | undefined {
  const [start, keyword, name = '', before, after] = matchAt(NAME, text, at) ?? [];
  if (start === undefined) return undefined;
  const isSpaced = before !== '' || after !== undefined;
  const [written = '', single, double] = matchAt(VALUE, text, at + start.length) ?? [];
  const valueEnd = at + start.length + written.length;
  const [rest, semicolon] = matchAt(AFTER_VALUE, text, valueEnd) ?? [];
  if (rest === undefined) return { name, isSpaced, reading: READ_DIFFERENTLY, end: endOfCommand(text, at) };
  // Only a shell reads a line that starts with a keyword such as `export`.
  const isShell = keyword !== undefined;
  const found = { name, isSpaced, end: valueEnd + rest.length };
  if (written.includes(UNDECODED)) return { ...found, reading: ambiguousReading('the value is not UTF-8') };
  const endsWithSemicolon = semicolon !== undefined || written.endsWith(';');
  if (!isShell && endsWithSemicolon) {
    return { ...found, reading: ambiguousReading('a shell drops the final semicolon, but systemd and Docker keep it') };
  }
  const isQuoted = (single ?? double) !== undefined;
  return { ...found, reading: isQuoted ? readQuoted(single, double, isShell) : readUnquoted(written, isShell) };
}

const READ_DIFFERENTLY = ambiguousReading(
  'shells, systemd and Docker read its spaces, quotes or special characters differently',
);

function readUnquoted(written: string, isShell: boolean): Reading {
  const value = written.replace(/;$/, '');
  if (!/[;&|<>()]|(?:^|:)~/.test(value)) return { value };
  if (isShell || /;\w+=/.test(value)) return READ_DIFFERENTLY;
  return {
    value,
    note: 'the value is read as systemd and Docker read it; a shell may interpret some of its characters',
  };
}

function readQuoted(single: string | undefined, double = '', isShell = false): Reading {
  // A shell replaces variables and commands in double quotes, and systemd does not.
  if (!/^(?:[^$`\\]|\\["$`\\])*$/.test(double)) return READ_DIFFERENTLY;
  const note = 'the quotes are not imported, but `docker run --env-file` would pass them as part of the value';
  return { value: single ?? double.replaceAll(/\\(.)/g, '$1'), note: isShell ? undefined : note };
}

/** Returns the variables that a shell command may assign, read or unset. */
function changedNames(command: string): string[] {
  return [...command.matchAll(CHANGED_NAMES)].flatMap(([, name, names]) => name ?? names?.match(/\w+/g) ?? []);
}

function endOfCommand(text: string, at: number): number {
  return at + (matchAt(COMMAND, text, at)?.[0].length ?? 0);
}

function matchAt(sticky: RegExp, text: string, at: number): RegExpExecArray | null {
  sticky.lastIndex = at;
  return sticky.exec(text);
}

function ambiguousReading(problem: string): Reading {
  return { value: null, problem };
}
