/** Finds the hub and the agent that `hub init` and `agent join` have set up at their default paths. */
import { isRollcallError } from '@rollcall/core/errors';
import { type ConfigSource, readAgentConfig, readHubConfig } from '@rollcall/protocol';
import { DEFAULT_AGENT_CONFIG, DEFAULT_STATE_DIR } from '../config/agent-state.ts';
import { readConfigSource } from '../config/config-source.ts';
import { exists } from '../input/exists.ts';
import type { Io } from '../ports.ts';
import { DEFAULT_HUB_CONFIG, DEFAULT_HUB_DIR } from '../setup/hub-config.ts';

/** The options with which `rollcall doctor` examines one of them. */
export type InstalledPart = ({ readonly dir: string } | { readonly state: string }) & { readonly config?: string };

/** Returns each part whose directory exists. The package installs both configuration files on every host, so they prove nothing. */
export async function findInstalledParts(io: Io): Promise<InstalledPart[]> {
  const hub = await locate(io, DEFAULT_HUB_CONFIG, DEFAULT_HUB_DIR, (source) => readHubConfig(source, {}, {}).dir);
  const agent = await locate(
    io,
    DEFAULT_AGENT_CONFIG,
    DEFAULT_STATE_DIR,
    (source) => readAgentConfig(source, {}).stateDir,
  );
  return [
    ...(hub === undefined ? [] : [{ dir: hub.directory, ...hub.options }]),
    ...(agent === undefined ? [] : [{ state: agent.directory, ...agent.options }]),
  ];
}

/** Returns the directory from the configuration file, or else the default one. Returns `undefined` if that does not exist. */
async function locate(
  io: Io,
  config: string,
  defaultDirectory: string,
  readDirectory: (source: ConfigSource | undefined) => string | undefined,
): Promise<{ readonly directory: string; readonly options: { readonly config?: string } } | undefined> {
  let directory = defaultDirectory;
  try {
    directory = readDirectory(await readConfigSource({ io }, config)) ?? defaultDirectory;
  } catch (error) {
    // The examination reports what is wrong with the file.
    if (!isRollcallError(error)) throw error;
  }
  if (!(await exists(io, directory))) return undefined;
  return { directory, options: (await exists(io, config)) ? { config } : {} };
}
