/** Where `hub init` records its choices, and how other commands find them. */
import { resolve } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import { environmentName, hubConfigTable, readHubConfig } from '@rollcall/protocol';
import { flagOptions, readConfigSource } from '../config/config-source.ts';
import type { Io } from '../ports.ts';
import type { VerbOptions } from '../verb.ts';
import { hasOwnConfig } from './own-config.ts';

export const DEFAULT_HUB_DIR = '/var/lib/rollcall';
export const DEFAULT_KEK_FILE = '/etc/rollcall/kek';
export const DEFAULT_HUB_CONFIG = '/etc/rollcall/hub.yaml';

/** The settings that the hub needs before it can read its database. */
export const storageSettings = ['kekFile', 'trustRecord', 'database', 'databasePasswordFile'] as const;

const { database, databasePasswordFile } = hubConfigTable;

/** For commands that look for the database without a configuration file. */
export const databaseOptions: readonly VerbOptions[] = flagOptions({ database, databasePasswordFile });

type HubOptions = { readonly config?: string } & {
  readonly [Name in 'dir' | (typeof storageSettings)[number]]?: unknown;
};

export function namedHubDir({ env }: Io, { dir }: HubOptions): string | undefined {
  return typeof dir === 'string' ? dir : env['ROLLCALL_DIR'] || undefined;
}

/** Outside the data directory, so that someone who can change the data cannot change the settings. */
export function configBeside(dir: string): string {
  return `${resolve(dir)}.config.yaml`;
}

/** Adds the file from `hub init` as --config. Storage settings are never mixed, or a password could go to another server. */
export async function withHubConfig<Options extends HubOptions>(io: Io, options: Options): Promise<Options> {
  const isStorageGiven = storageSettings.some(
    (name) => (options[name] ?? io.env[environmentName(hubConfigTable[name].key)]) !== undefined,
  );
  if (options.config !== undefined || isStorageGiven) return options;
  const dir = namedHubDir(io, options);
  const config = dir === undefined || (await usesDefaultConfig(io, dir)) ? DEFAULT_HUB_CONFIG : configBeside(dir);
  return (await hasOwnConfig(io, config)) ? { ...options, config } : options;
}

/** The package installs the default file in any case, so a key or configuration beside the directory wins. */
async function usesDefaultConfig(io: Io, dir: string): Promise<boolean> {
  const beside = await Promise.allSettled(
    [`${resolve(dir)}.kek`, configBeside(dir)].map((path) => io.files.stat(path)),
  );
  return beside.every(({ status }) => status === 'rejected') && isDefaultConfigFor(io, dir);
}

export async function isDefaultConfigFor(io: Io, dir: string): Promise<boolean> {
  try {
    const configured = readHubConfig(await readConfigSource({ io }, DEFAULT_HUB_CONFIG), {}, {}).dir;
    return configured !== undefined && resolve(configured) === resolve(dir);
  } catch (error) {
    if (isRollcallError(error, 'file_unreadable') || isRollcallError(error, 'config_invalid')) return false;
    throw error;
  }
}
