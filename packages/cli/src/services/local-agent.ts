/**
 * Locates the agent on this host, and reads its configuration and status, for commands such as `rollcall service` and
 * `rollcall run`. The configuration consists of a main file and "drop-ins", which are additional YAML files that these
 * commands generate. Its `token_files` entries tell the agent where to write each secret.
 */
import { dirname, resolve } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import {
  type AgentStatusAnswer,
  type ConfigSource,
  GENERATED,
  readAgentConfig,
  shellWord,
  type TokenFileConfig,
} from '@rollcall/protocol';
import { dropInDirectoryOf, readDropIns } from '../config/agent-config.ts';
import {
  agentConfigFileOf,
  DEFAULT_AGENT_CONFIG,
  namedStateDir,
  type StateOptions,
  stateDirOf,
  stateOption,
} from '../config/agent-state.ts';
import { readConfigSource } from '../config/config-source.ts';
import { loadAgent } from '../optional-package.ts';
import { usageError } from '../usage-error.ts';
import type { Context, VerbOptions } from '../verb.ts';

/** The `--state` and `--config` flags, which select the agent. */
export interface AgentChoice extends StateOptions {
  readonly config?: string;
}

export const agentOptions: readonly VerbOptions[] = [
  stateOption,
  { flags: '--config <file>', description: 'configuration file of the agent (default: the one from `agent join`)' },
];

/** The configuration of an agent as it is on disk. */
export interface AgentSetup {
  readonly stateDir: string;
  readonly main: ConfigSource;
  readonly dropIns: readonly ConfigSource[];
  /** The directory that contains the `tokens` and `proxy` directories. */
  readonly home: string;
  /**
   * Whether the agent runs as root with the default configuration file, so that logs and sockets go to /var/log and
   * /run.
   */
  readonly isPackaged: boolean;
  /** Whether `isPackaged` is true and systemd is running. */
  readonly hasSystemd: boolean;
}

/**
 * Returns the agent's state directory. An explicitly specified directory comes first, then the one in the `--config`
 * file, then the default.
 */
export async function findStateDir(context: Context, choice: AgentChoice): Promise<string> {
  const { io } = context;
  if (choice.config === undefined || namedStateDir(io, choice) !== undefined) return stateDirOf(io, choice);
  return readAgentConfig(await readConfigSource(context, choice.config), {}).stateDir ?? stateDirOf(io, choice);
}

/** Returns whether the error means that the agent is stopped, or did not answer in time. */
export function isAgentUnavailable(error: unknown): boolean {
  return isRollcallError(error, 'agent_not_running') || isRollcallError(error, 'agent_no_answer');
}

/**
 * Returns the running agent's status. Throws `agent_not_running` if it is stopped, or `agent_no_answer` if it does not
 * respond.
 */
export async function readStatus({ io }: Pick<Context, 'io'>, stateDir: string): Promise<AgentStatusAnswer> {
  return (await loadAgent(io)).readAgentStatus(stateDir).catch((error: unknown) => {
    if (!isRollcallError(error, 'agent_not_running')) throw error;
    const hint = 'If the agent uses another directory, add --state DIR. Otherwise start it: `rollcall agent join`.';
    throw new RollcallError('agent_not_running', { ...error.details, hint });
  });
}

/**
 * Returns whether the agent has this secret as a signing or encryption key. Returns `false` if its status is
 * unavailable.
 */
export async function holdsKey(context: Pick<Context, 'io'>, stateDir: string, name: unknown): Promise<boolean> {
  const status = await readStatus(context, stateDir).catch(() => undefined);
  return status?.tokens?.some(({ secret, isKey }) => secret === name && isKey) === true;
}

/**
 * Reads the agent's configuration files from disk. Throws `file_unreadable` if the main file cannot be read, and
 * `usage` if the agent runs as a different user than this command.
 */
export async function readSetup(context: Context, choice: AgentChoice): Promise<AgentSetup> {
  const { io } = context;
  const file = agentConfigFileOf(io, choice);
  const main = await readConfigSource(context, file).catch((error: unknown) => {
    if (!isRollcallError(error, 'file_unreadable')) throw error;
    const hint =
      'If the agent uses other paths, add --state DIR or --config FILE. Otherwise run `rollcall agent join` first.';
    throw new RollcallError('file_unreadable', { ...error.details, hint });
  });
  const stateDir = resolve(await findStateDir(context, choice));
  const statOf = (path: string) => io.files.stat(path).catch(() => undefined);
  const uid = (await statOf(stateDir))?.uid ?? io.configFiles.uid;
  // The agent could not write into directories that another user creates.
  if (uid !== io.configFiles.uid)
    throw usageError(
      'the agent runs as another user',
      `Repeat the command with \`sudo -u '#${uid}'\`. If sudo does not know that user, put this before the command as root: \`setpriv --reuid ${uid} --regid $(stat -c %g ${shellWord(stateDir)}) --clear-groups\`.`,
    );
  const isPackaged = file === DEFAULT_AGENT_CONFIG && uid === 0;
  return {
    stateDir,
    main: main as ConfigSource,
    dropIns: await readDropIns(context, file),
    home: isPackaged ? dirname(file) : dropInDirectoryOf(file),
    isPackaged,
    hasSystemd: isPackaged && (await statOf('/run/systemd/system')) !== undefined,
  };
}

/** A cache, because parsing YAML accounts for most of the startup time of `rollcall run`. */
const parsed = new WeakMap<AgentSetup, readonly TokenFileConfig[]>();

/**
 * Returns the token files of the main file and all drop-ins. Throws `config_invalid` if the configuration is invalid.
 */
export function tokenFilesOf(setup: AgentSetup): readonly TokenFileConfig[] {
  const { main, stateDir, dropIns } = setup;
  const tokenFiles = parsed.get(setup) ?? readAgentConfig(main, {}, { state: stateDir }, dropIns).tokenFiles ?? [];
  parsed.set(setup, tokenFiles);
  return tokenFiles;
}

export interface OwnDropIn {
  readonly file: string;
  readonly existing: ConfigSource | undefined;
  readonly others: readonly ConfigSource[];
}

/**
 * Returns the path of the drop-in for the token file `name`, its current content if it exists, and all other drop-ins.
 * Throws `service_configured_elsewhere` if that drop-in was not generated by Rollcall, or if another file declares the
 * same name, because a change would then destroy or contradict what an operator wrote.
 */
export function findDropIn({ main, dropIns }: AgentSetup, name: string): OwnDropIn {
  const file = `${dropInDirectoryOf(main.file)}/${name}.yaml`;
  const existing = dropIns.find((source) => source.file === file);
  const others = dropIns.filter((source) => source !== existing);
  const declares = (source: ConfigSource): boolean =>
    readAgentConfig(source, {}).tokenFiles?.some((tokenFile) => tokenFile.name === name) === true;
  const foreign = existing?.text.includes(GENERATED) === false ? existing : [main, ...others].find(declares);
  if (foreign !== undefined) throw new RollcallError('service_configured_elsewhere', { file: foreign.file });
  return { file, existing, others };
}

/**
 * Returns the `--state` or `--config` flag, with a leading space, for a suggested command that must reach the same
 * agent. Returns the empty string if neither was given.
 */
export function choiceFlags({ state, config }: AgentChoice): string {
  if (state !== undefined) return ` --state ${shellWord(state)}`;
  return config === undefined ? '' : ` --config ${shellWord(config)}`;
}

/** Returns the setup with its drop-ins read from disk again. */
export async function reread(context: Context, setup: AgentSetup): Promise<AgentSetup> {
  return { ...setup, dropIns: await readDropIns(context, setup.main.file) };
}
