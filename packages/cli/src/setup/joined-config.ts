/** Lets `agent start` find the settings that `agent join`, `service add` and `run` use for its state directory. */
import { resolve } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig, shellWord } from '@rollcall/protocol';
import { dropInDirectoryOf } from '../agent-config.ts';
import { agentConfigFileOf, namedStateDir, type StateOptions } from '../agent-state.ts';
import { readConfigSource, type SettingOptions } from '../config-source.ts';
import type { Context } from '../verb.ts';
import { hasOwnConfig } from './own-config.ts';

/** Adds the file as --config, unless other flags configure the agent: the file could contradict them. */
export async function withJoinedConfig(
  context: Context,
  options: SettingOptions & StateOptions,
): Promise<SettingOptions> {
  const stateDir = namedStateDir(context.io, options);
  if (options.config !== undefined || stateDir === undefined) return options;
  const config = agentConfigFileOf(context.io, options);
  if (!(await isConfigOf(context, config, stateDir))) return options;
  if (Object.entries(options).some(([name, value]) => name !== 'state' && typeof value === 'string')) {
    const flag = `--config ${printable(shellWord(config))}`;
    context.progress(`warning: this agent starts without its saved settings and services; to keep them, add ${flag}`);
    return options;
  }
  return (await hasOwnConfig(context.io, config)) ? { ...options, config } : options;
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
