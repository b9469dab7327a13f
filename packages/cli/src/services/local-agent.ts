/** Finds the agent that `rollcall service` configures, and the places for its files. */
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
  /** Holds `tokens` and `proxy`. */
  readonly home: string;
  /** The agent is root and has the package's paths, so logs and sockets go to /var/log and /run. */
  readonly isPackaged: boolean;
  /** The same, and systemd runs. */
  readonly hasSystemd: boolean;
}

export async function findStateDir(context: Context, choice: AgentChoice): Promise<string> {
  const { io } = context;
  if (choice.config === undefined || namedStateDir(io, choice) !== undefined) return stateDirOf(io, choice);
  return readAgentConfig(await readConfigSource(context, choice.config), {}).stateDir ?? stateDirOf(io, choice);
}

/** Returns whether the error means that the agent is stopped, or did not answer in time. */
export function isAgentUnavailable(error: unknown): boolean {
  return isRollcallError(error, 'agent_not_running') || isRollcallError(error, 'agent_no_answer');
}

export async function readStatus({ io }: Pick<Context, 'io'>, stateDir: string): Promise<AgentStatusAnswer> {
  return (await loadAgent(io)).readAgentStatus(stateDir).catch((error: unknown) => {
    if (!isRollcallError(error, 'agent_not_running')) throw error;
    const hint = 'If the agent uses another directory, add --state DIR. Otherwise start it: `rollcall agent join`.';
    throw new RollcallError('agent_not_running', { ...error.details, hint });
  });
}

/** Whether the running agent has the secret as a key that signs or encrypts. */
export async function holdsKey(context: Pick<Context, 'io'>, stateDir: string, name: unknown): Promise<boolean> {
  const status = await readStatus(context, stateDir).catch(() => undefined);
  return status?.tokens?.some(({ secret, isKey }) => secret === name && isKey) === true;
}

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
  // The agent could not write into the directories of another user.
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

/** Parsing YAML is the largest part of a job's start. */
const parsed = new WeakMap<AgentSetup, readonly TokenFileConfig[]>();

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

/** Throws `service_configured_elsewhere` if a change would destroy or contradict what a person wrote. */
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

/** Repeats the choice in a suggested command. */
export function choiceFlags({ state, config }: AgentChoice): string {
  if (state !== undefined) return ` --state ${shellWord(state)}`;
  return config === undefined ? '' : ` --config ${shellWord(config)}`;
}

/** The same agent, with the drop-ins that are on disk now. */
export async function reread(context: Context, setup: AgentSetup): Promise<AgentSetup> {
  return { ...setup, dropIns: await readDropIns(context, setup.main.file) };
}
