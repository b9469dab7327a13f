/** The variables of the file that `--env-file` names: an environment file, or an application's own configuration. */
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

export type Readings = ReadonlyMap<string, EnvVariable>;

export interface FileVariables {
  /** Each setting once. */
  readonly listed: Readings;
  /** For a name that the user gives. Scripts also name a setting of an INI file without its section. */
  readonly named: Readings;
  /** The file as a shell, systemd and Docker read it. */
  readonly asEnvironment: Readings;
  readonly isConfig: boolean;
  /** The values that a line number or a key selects. */
  readonly choices: readonly Choice[];
}

/** Reads the file that `--env-file` names. A program's own configuration may be much larger than a file with one secret. */
export async function readConfigFile(context: Pick<Context, 'io' | 'progress'>, path: string): Promise<Uint8Array> {
  const bytes = await readSecretFile(context, path, limits.configFileMaxBytes);
  assertNotBinary(bytes);
  if (bytes.length > limits.tokenFileMaxBytes)
    context.progress(
      `note: \`rollcall service connect\` edits files of up to ${limits.tokenFileMaxBytes / 1_024} KiB; before you connect the program, move the setting into a smaller file that this one includes`,
    );
  return bytes;
}

export async function readFileVariables(path: string, bytes: Uint8Array): Promise<FileVariables> {
  const text = decodeLossyText(bytes) ?? '';
  const file = await readByFormat(path, text, readEnvFile(bytes));
  const choices = file.isConfig ? file.choices : toChoices(listLineValues(path, text));
  const listed = withLogins(file.listed);
  const asEnvironment = withLogins(file.asEnvironment);
  return { ...file, choices, listed, asEnvironment, named: new Map([...withLogins(file.named), ...file.named]) };
}

async function readByFormat(path: string, text: string, plain: FileVariables): Promise<FileVariables> {
  const certain = [...plain.listed].filter(([, { value }]) => value !== null);
  const byName = findFormatByName(basename(path), text);
  const format = byName ?? findFormatByContent(basename(path), text, certain.length > 0);
  // A shell would take each attribute of XML for a variable.
  if (format === undefined) return certain.length === 0 && /^\s*</.test(text) ? readEnvFile(new Uint8Array()) : plain;
  // Other commands start faster without the parsers.
  const { readAppConfig } = await import('@rollcall/protocol/internal/app-config');
  const config = await readAppConfig(text, format);
  if ('problem' in config) {
    // Many formats of their own look like YAML or INI at first.
    if (certain.length > 0 || (byName === undefined && format !== 'json')) return plain;
    throw usageError(
      `cannot read line ${config.line} of ${printable(path)}: ${config.problem}`,
      'Check that this is the file that the program reads, and that the copy is complete.',
    );
  }
  const { variables, assignments } = config;
  if (variables.size === 0) return plain;
  const byLine = new Map(assignments.map(([, reading]) => [reading.line, reading]));
  const short = certain.map(([name, reading]) => [name, reconcile(reading, byLine.get(reading.line), format)] as const);
  const values = assignments.filter(([, { value }]) => value !== '').map(([name, one]) => toSettingValue(name, one));
  return {
    // A text inside YAML may be an environment file.
    listed: format === 'yaml' ? new Map([...variables, ...short]) : variables,
    named: new Map([...plain.listed, ...variables, ...short]),
    asEnvironment: new Map([...plain.listed, ...short]),
    isConfig: true,
    choices: toChoices(byName === undefined ? withOtherLines(values, listLineValues(path, text)) : values),
  };
}

/** Returns the reading of a line such as `NAME=value` that both a shell and the parser of the file's format can read. */
function reconcile(asShell: EnvVariable, parsed: EnvVariable | undefined, format: ConfigFormat): EnvVariable {
  if (parsed === undefined || asShell.value === null || format === 'yaml') return asShell;
  if (parsed.value === asShell.value) return { ...asShell, note: asShell.note ?? parsed.note };
  return format === 'ini' && parsed.value === null
    ? { ...asShell, note: `check the length of the imported value: ${parsed.problem}` }
    : parsed;
}

/** A format that was guessed from the content may explain only some of the lines. */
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

export function readEnvFile(bytes: Uint8Array): FileVariables {
  const all = readEnvVariables(bytes);
  return { listed: all, named: all, asEnvironment: all, isConfig: false, choices: [] };
}

/** With `null` for a value that is in doubt. */
export function valuesOf(readings: Readings): ReadonlyMap<string, string | null> {
  return new Map([...readings].map(([name, { value }]) => [name, value]));
}

function findFormatByName(name: string, text: string): ConfigFormat | undefined {
  if (text.trimStart().startsWith('<?php')) return 'php';
  const ending = /\.(php|toml|json|ya?ml|ini|properties)$/.exec(name.toLowerCase())?.[1];
  return ending === 'yml' ? 'yaml' : (ending as ConfigFormat | undefined);
}

/** `undefined`: an environment file, or a format that Rollcall does not know. */
function findFormatByContent(name: string, text: string, hasVariables: boolean): ConfigFormat | undefined {
  if (hasVariables && (/(?:^|\.)env(?:rc)?(?:\.|$)|\.sh$/i.test(name) || text.startsWith('#!'))) return undefined;
  if (/^(?:\s*\/\/.*\n)*\s*\{\s*(?:"|\/[/*])/.test(text)) return 'json';
  if (/^\[\[?[A-Za-z][\w. "-]*\]\]?[ \t]*(?:[#;].*)?$/m.test(text)) return 'ini';
  // A block in braces is no YAML, although the settings around it may look like it.
  if (/^[\w-]+ \{/m.test(text)) return undefined;
  return !hasVariables && /^[\w-]+:(?: |$)/m.test(text) ? 'yaml' : undefined;
}
