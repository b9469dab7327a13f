/**
 * Reads the file given with `--env-file` into named variables, so that a command such as `rollcall secret import` can
 * select one. The file is either an environment file or an application's own configuration (PHP, TOML, JSON, YAML, INI
 * or Java properties). The format is chosen by the file's name, and otherwise by its content.
 * A "reading" is what the file says about one variable: its line, and either its value or the problem that makes the
 * value ambiguous.
 */
import { basename } from 'node:path';
import { type EnvVariable, readEnvVariables } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { decodeLossyText } from '@rollcall/core/text';
import { printable } from '@rollcall/core/wording';
import type { ConfigFormat } from '@rollcall/protocol/internal/app-config';
import { readSecretFile } from '../input/input-file.ts';
import { assertNotBinary } from '../proposal/token-text.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { type Choice, toChoices } from './choose-line.ts';
import { splitConnectionString } from './connection-string.ts';
import { type LineValue, listLineValues, toSettingValue } from './line-values.ts';

/** Readings by variable name. */
export type Readings = ReadonlyMap<string, EnvVariable>;

export interface FileVariables {
  /** The variables to list for the user. Each setting appears under only one name. */
  readonly listed: Readings;
  /**
   * The variables by every name that the user may give. This includes a setting of an INI file without its section,
   * which is how scripts refer to it.
   */
  readonly named: Readings;
  /** The file as a shell, systemd and Docker read it. */
  readonly asEnvironment: Readings;
  /** Whether the parser of a configuration format read the file, rather than only the one for environment files. */
  readonly isConfig: boolean;
  /** The values that a line number or a key selects. */
  readonly choices: readonly Choice[];
}

/**
 * Returns the bytes of the file given with `--env-file`. The size limit is higher than for a file with one secret,
 * because a program's own configuration can be much larger. Throws if the file is unreadable, too large or binary, and
 * prints a note if it is too large for `rollcall service connect` to edit.
 */
export async function readConfigFile(context: Pick<Context, 'io' | 'progress'>, path: string): Promise<Uint8Array> {
  const bytes = await readSecretFile(context, path, limits.configFileMaxBytes);
  assertNotBinary(bytes);
  if (bytes.length > limits.tokenFileMaxBytes)
    context.progress(
      `note: \`rollcall service connect\` edits files of up to ${limits.tokenFileMaxBytes / 1_024} KiB; before you connect the program, move the setting into a smaller file that this one includes`,
    );
  return bytes;
}

/**
 * Parses the file and returns its variables, with each connection string split into the variables of its login. Throws
 * `usage` if the file clearly has a configuration format, but cannot be parsed in that format.
 */
export async function readFileVariables(path: string, bytes: Uint8Array): Promise<FileVariables> {
  const text = decodeLossyText(bytes) ?? '';
  const file = await readByFormat(path, text, readEnvFile(bytes));
  const choices = file.isConfig ? file.choices : toChoices(listLineValues(path, text));
  const listed = withLogins(file.listed);
  const asEnvironment = withLogins(file.asEnvironment);
  return { ...file, choices, listed, asEnvironment, named: new Map([...withLogins(file.named), ...file.named]) };
}

/** Parses the file in its detected format. Falls back to `plain`, which is the file read as an environment file. */
async function readByFormat(path: string, text: string, plain: FileVariables): Promise<FileVariables> {
  const unambiguous = [...plain.listed].filter(([, { value }]) => value !== null);
  const byName = findFormatByName(basename(path), text);
  const format = byName ?? findFormatByContent(basename(path), text, unambiguous.length > 0);
  // A shell would read each XML attribute as a variable, so an XML file yields no variables here.
  if (format === undefined)
    return unambiguous.length === 0 && /^\s*</.test(text) ? readEnvFile(new Uint8Array()) : plain;
  // The parsers are loaded on demand, so that other commands start faster.
  const { readAppConfig } = await import('@rollcall/protocol/internal/app-config');
  const config = await readAppConfig(text, format);
  if ('problem' in config) {
    // Many custom formats resemble YAML or INI, so a failure to parse a guessed format is not an error.
    const isUncertainGuess = byName === undefined && format !== 'json';
    if (unambiguous.length > 0 || isUncertainGuess) return plain;
    throw usageError(
      `cannot read line ${config.line} of ${printable(path)}: ${config.problem}`,
      'Check that this is the file that the program reads, and that the copy is complete.',
    );
  }
  const { variables, assignments } = config;
  if (variables.size === 0) return plain;
  const byLine = new Map(assignments.map(([, reading]) => [reading.line, reading]));
  const shellReadings = unambiguous.map(
    ([name, reading]) => [name, reconcile(reading, byLine.get(reading.line), format)] as const,
  );
  const values = assignments.filter(([, { value }]) => value !== '').map(([name, one]) => toSettingValue(name, one));
  return {
    // A multi-line string in YAML can contain an environment file, so its variables are listed too.
    listed: format === 'yaml' ? new Map([...variables, ...shellReadings]) : variables,
    named: new Map([...plain.listed, ...variables, ...shellReadings]),
    asEnvironment: new Map([...plain.listed, ...shellReadings]),
    isConfig: true,
    choices: toChoices(byName === undefined ? withOtherLines(values, listLineValues(path, text)) : values),
  };
}

/**
 * Chooses the reading of a line such as `NAME=value`, which both a shell and the parser of the file's format can read.
 */
function reconcile(asShell: EnvVariable, parsed: EnvVariable | undefined, format: ConfigFormat): EnvVariable {
  if (parsed === undefined || asShell.value === null || format === 'yaml') return asShell;
  if (parsed.value === asShell.value) return { ...asShell, note: asShell.note ?? parsed.note };
  return format === 'ini' && parsed.value === null
    ? { ...asShell, note: `check the length of the imported value: ${parsed.problem}` }
    : parsed;
}

/**
 * Adds the values of lines that contain no parsed setting, and sorts by line. A format that was guessed from the
 * content may cover only some of the lines.
 */
function withOtherLines(settings: readonly LineValue[], others: readonly LineValue[]): LineValue[] {
  const explained = new Set(settings.map(({ reading }) => reading.line));
  const rest = others.filter(({ reading }) => !explained.has(reading.line));
  return [...settings, ...rest].sort((a, b) => a.reading.line - b.reading.line);
}

/** Replaces each connection string with the variables of its login. */
function withLogins(readings: Readings): Readings {
  return new Map(
    [...readings].flatMap(([name, reading]) => {
      const parts = splitConnectionString(name, reading);
      return parts.length > 0 ? parts : [[name, reading] as const];
    }),
  );
}

/** Returns the variables of the bytes when read as an environment file, without detecting another format. */
export function readEnvFile(bytes: Uint8Array): FileVariables {
  const all = readEnvVariables(bytes);
  return { listed: all, named: all, asEnvironment: all, isConfig: false, choices: [] };
}

/** Returns the value of each variable, or `null` where the value is ambiguous. */
export function valuesOf(readings: Readings): ReadonlyMap<string, string | null> {
  return new Map([...readings].map(([name, { value }]) => [name, value]));
}

function findFormatByName(name: string, text: string): ConfigFormat | undefined {
  if (text.trimStart().startsWith('<?php')) return 'php';
  const ending = /\.(php|toml|json|ya?ml|ini|properties)$/.exec(name.toLowerCase())?.[1];
  return ending === 'yml' ? 'yaml' : (ending as ConfigFormat | undefined);
}

/** Guesses the format from the text. Returns `undefined` for an environment file or an unknown format. */
function findFormatByContent(name: string, text: string, hasVariables: boolean): ConfigFormat | undefined {
  const isEnvFileOrScript = hasVariables && (/(?:^|\.)env(?:rc)?(?:\.|$)|\.sh$/i.test(name) || text.startsWith('#!'));
  if (isEnvFileOrScript) return undefined;
  if (/^(?:\s*\/\/.*\n)*\s*\{\s*(?:"|\/[/*])/.test(text)) return 'json';
  if (/^\[\[?[A-Za-z][\w. "-]*\]\]?[ \t]*(?:[#;].*)?$/m.test(text)) return 'ini';
  // A file with a block in braces is not YAML, although the settings around the block may look like YAML.
  if (/^[\w-]+ \{/m.test(text)) return undefined;
  return !hasVariables && /^[\w-]+:(?: |$)/m.test(text) ? 'yaml' : undefined;
}
