/** Reads hub and agent settings from the configuration file, the environment and flags. */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { decodeLossyText, whyNotText } from '@rollcall/core/text';
import { type ConfigSource, type ConfigTable, flagName, type Given } from '@rollcall/protocol';
import { readPlainFile } from '../input/input-file.ts';
import type { Context, VerbOptions } from '../verb.ts';

/** Commander converts names to camel case: `--grace-period` becomes `gracePeriod`. */
export interface SettingOptions {
  readonly config?: string;
  readonly [name: string]: unknown;
}

export function settingOptions(table: ConfigTable): readonly VerbOptions[] {
  const config = {
    flags: '--config <file>',
    description: 'configuration file; flags and environment variables override it',
  };
  return [config, ...flagOptions(table)];
}

export function flagOptions(table: ConfigTable): readonly VerbOptions[] {
  return Object.values(table).flatMap((row): VerbOptions[] => {
    if ('items' in row.kind) return [];
    const { placeholder, words } = row.kind;
    const option = { flags: `--${flagName(row)} <${placeholder}>`, description: firstSentence(row.about) };
    return [words === undefined ? option : { ...option, choices: words }];
  });
}

export async function readSettings<Config>(
  context: Pick<Context, 'io'>,
  options: SettingOptions,
  read: (source: ConfigSource | undefined, environment: Given, flags: Given) => Config,
): Promise<Config> {
  const flags = Object.entries(options).flatMap(([name, value]) =>
    typeof value === 'string' ? [[name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`), value]] : [],
  );
  return read(await readConfigSource(context, options.config), context.io.env, Object.fromEntries(flags) as Given);
}

/** Throws `file_unreadable`, or `config_invalid` if the file is not text. */
export async function readConfigSource(
  context: Pick<Context, 'io'>,
  file: string | undefined,
): Promise<ConfigSource | undefined> {
  if (file === undefined) return undefined;
  const bytes = await readPlainFile(context, file, limits.configFileMaxBytes);
  const text = decodeLossyText(bytes);
  if (text === undefined) throw new RollcallError('config_invalid', { problems: [`${file}: ${whyNotText(bytes)}`] });
  return { file, text };
}

/** Option descriptions start in lowercase and have no final period. */
function firstSentence(text: string): string {
  const [first = ''] = text.split(/\.(?: |$)/);
  // A name with a second capital, such as PostgreSQL, keeps its spelling.
  return first.replace(/^[A-Z](?![a-z]*[A-Z])/, (letter) => letter.toLowerCase());
}
