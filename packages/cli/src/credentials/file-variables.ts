/** The variables of the file that `--env-file` names: an environment file, or an application's own configuration. */
import { basename } from 'node:path';
import { type EnvVariable, readEnvVariables } from '@rollcall/core/keys';
import { decodeLossyText } from '@rollcall/core/text';
import { printable } from '@rollcall/core/wording';
import type { ConfigFormat } from '@rollcall/protocol/internal/app-config';
import { usageError } from '../usage-error.ts';

export type Readings = ReadonlyMap<string, EnvVariable>;

export interface FileVariables {
  /** Each setting once. */
  readonly listed: Readings;
  /** For a name that the user gives. Scripts also name a setting of an INI file without its section. */
  readonly named: Readings;
  /** The file as a shell, systemd and Docker read it. */
  readonly asEnvironment: Readings;
  readonly isConfig: boolean;
}

export async function readFileVariables(path: string, bytes: Uint8Array): Promise<FileVariables> {
  const plain = readEnvFile(bytes);
  const text = decodeLossyText(bytes) ?? '';
  const certain = [...plain.listed].filter(([, { value }]) => value !== null);
  const format = findFormat(basename(path), text, certain.length > 0);
  if (format === undefined) return plain;
  // Other commands start faster without the YAML library.
  const { readAppConfig } = await import('@rollcall/protocol/internal/app-config');
  const settings = readAppConfig(text, format);
  if (!(settings instanceof Map)) {
    if (certain.length > 0) return plain;
    throw usageError(
      `cannot read line ${settings.line} of ${printable(path)}: ${settings.problem}`,
      'Check that this is the file that the program reads, and that the copy is complete.',
    );
  }
  if (settings.size === 0) return plain;
  const named = new Map([...plain.listed, ...settings, ...certain]);
  // A text inside YAML may be an environment file.
  const listed = format === 'yaml' ? new Map([...settings, ...certain]) : settings;
  return { ...plain, listed, named, isConfig: true };
}

export function readEnvFile(bytes: Uint8Array): FileVariables {
  const all = readEnvVariables(bytes);
  return { listed: all, named: all, asEnvironment: all, isConfig: false };
}

/** With `null` for a value that is in doubt. */
export function valuesOf(readings: Readings): ReadonlyMap<string, string | null> {
  return new Map([...readings].map(([name, { value }]) => [name, value]));
}

/** By the name of the file, and else by its content. `undefined`: an environment file. */
function findFormat(name: string, text: string, hasVariables: boolean): ConfigFormat | undefined {
  if (/\.php$/i.test(name) || text.trimStart().startsWith('<?php')) return 'php';
  if (/\.toml$/i.test(name)) return 'toml';
  if (/\.(?:ya?ml|json)$/i.test(name)) return 'yaml';
  if (/\.ini$/i.test(name)) return 'ini';
  if (hasVariables && (/(?:^|\.)env(?:rc)?(?:\.|$)|\.sh$/i.test(name) || text.startsWith('#!'))) return undefined;
  if (/^\s*\{\s*"/.test(text)) return 'yaml';
  if (/^\[\[?[A-Za-z][\w. "-]*\]\]?[ \t]*(?:[#;].*)?$/m.test(text)) return 'ini';
  return !hasVariables && /^[\w-]+:(?: |$)/m.test(text) ? 'yaml' : undefined;
}
