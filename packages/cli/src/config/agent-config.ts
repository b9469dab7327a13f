/** Reads the configuration of an agent: the main file, and the drop-in files beside it. */
import { join } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { FileStat } from '@rollcall/core/ports';
import { isStandardInput, unreadableFile } from '@rollcall/core/text';
import { type AgentConfig, type ConfigSource, readAgentConfig, shellWord } from '@rollcall/protocol';
import type { Context } from '../verb.ts';
import { readConfigSource, readSettings, type SettingOptions } from './config-source.ts';

/** `agent.yaml` has its drop-in files in `agent.d`. */
export function dropInDirectoryOf(configFile: string): string {
  return `${configFile.replace(/\.ya?ml$/, '')}.d`;
}

export async function readAgentSettings(context: Pick<Context, 'io'>, options: SettingOptions): Promise<AgentConfig> {
  const dropIns = await readDropIns(context, options.config);
  return readSettings(context, options, (source, env, flags) => readAgentConfig(source, env, flags, dropIns));
}

/** Hidden files and the backups of editors do not count. */
export function isDropInName(name: string): boolean {
  return /^[^.].*\.ya?ml$/i.test(name);
}

/** In the order of their names. */
export async function readDropIns(
  context: Pick<Context, 'io'>,
  configFile: string | undefined,
): Promise<ConfigSource[]> {
  if (configFile === undefined || isStandardInput(configFile)) return [];
  const directory = dropInDirectoryOf(configFile);
  const names = (await context.io.configFiles.list(directory)).filter(isDropInName);
  if (names.length === 0) return [];
  const { uid } = await statOf(context, configFile);
  await assertTrusted(context, directory, uid);
  const read = async (name: string): Promise<ConfigSource[]> => {
    const path = join(directory, name);
    try {
      await assertTrusted(context, path, uid);
      return [(await readConfigSource(context, path)) as ConfigSource];
    } catch (error) {
      // `service remove` may have deleted it since the listing.
      if ((await context.io.configFiles.list(directory)).includes(name)) throw error;
      return [];
    }
  };
  return (await Promise.all(names.sort().map(read))).flat();
}

function statOf({ io }: Pick<Context, 'io'>, path: string): Promise<FileStat> {
  return io.files.stat(path).catch((error: unknown) => {
    throw unreadableFile(path, error, 0);
  });
}

/** A drop-in file can make the agent run commands, and the operator has named only the main file. */
async function assertTrusted({ io }: Pick<Context, 'io'>, path: string, mainOwner: number): Promise<void> {
  const found = await statOf({ io }, path);
  const isForeign = ![0, io.configFiles.uid, mainOwner].includes(found.uid);
  if (!isForeign && (found.mode & 0o002) === 0) return;
  const fix = `${isForeign ? `chown ${mainOwner}` : 'chmod o-w'} ${shellWord(path)}`;
  const problem = `${path}: another user can change it; check its content, then run \`${fix}\``;
  throw new RollcallError('config_invalid', { problems: [problem] });
}
