/** Lets `agent start` find the settings that `agent join`, `service add` and `run` use for its state directory. */
import { join, resolve } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig, shellWord } from '@rollcall/protocol';
import { dropInDirectoryOf, isDropInName } from '../config/agent-config.ts';
import { agentConfigFileOf, namedStateDir, type StateOptions } from '../config/agent-state.ts';
import { readConfigSource, type SettingOptions } from '../config/config-source.ts';
import type { Context } from '../verb.ts';
import { hasOwnConfig } from './own-config.ts';

/**
 * Adds the file as --config. Scripts for 0.3.0 that pass settings as flags expect an agent without it. They cannot have
 * used `rollcall run`, whose programs end if the agent stops updating their token files.
 */
export async function withJoinedConfig(
  context: Context,
  options: SettingOptions & StateOptions,
): Promise<SettingOptions> {
  const stateDir = namedStateDir(context.io, options);
  if (options.config !== undefined || stateDir === undefined) return options;
  const config = agentConfigFileOf(context.io, options);
  if (!(await isConfigOf(context, config, stateDir))) return options;
  const hasFlags = Object.entries(options).some(([name, value]) => name !== 'state' && typeof value === 'string');
  if (hasFlags && !(await isUsedByRun(context, config))) {
    const flag = `--config ${printable(shellWord(config))}`;
    context.progress(
      `warning: this agent starts without its saved settings and services, and empties their token files at the next rotation; to keep them, add ${flag}`,
    );
    return options;
  }
  return (await hasOwnConfig(context.io, config)) ? { ...options, config } : options;
}

/** Reads each file by itself, so that a damaged one hides nothing. */
async function isUsedByRun(context: Context, config: string): Promise<boolean> {
  const directory = dropInDirectoryOf(config);
  const names = await context.io.configFiles.list(directory).catch(() => []);
  for (const file of [config, ...names.filter(isDropInName).map((name) => join(directory, name))]) {
    const source = await readConfigSource(context, file).catch(() => undefined);
    try {
      if (readAgentConfig(source, {}).tokenFiles?.some(({ run }) => run !== undefined)) return true;
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      if (/^[ -]+run: "?(?:environment|proxy)\b/m.test(source?.text ?? '')) return true;
    }
  }
  return false;
}

/** A damaged file counts, so that the agent fails instead of dropping its services. Another program's file does not. */
async function isConfigOf(context: Context, file: string, stateDir: string): Promise<boolean> {
  let text = '';
  try {
    const source = await readConfigSource(context, file);
    text = source?.text ?? '';
    return resolve(readAgentConfig(source, {}).stateDir ?? stateDir) === resolve(stateDir);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    if (/^(?:state|token_files):/m.test(text)) return true;
    return (await context.io.configFiles.list(dropInDirectoryOf(file)).catch(() => [])).length > 0;
  }
}
