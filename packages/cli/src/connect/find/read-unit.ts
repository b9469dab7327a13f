/**
 * Reads a systemd service for `rollcall service connect`: its properties, commands, variables and files. It ignores
 * Rollcall's wrapper drop-in, so the result describes the unit as the operator wrote it. Also contains the helpers with
 * which the other steps read a unit's files.
 */

import { basename, dirname, join, matchesGlob } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import {
  type Account,
  type Command,
  environmentFilesOf,
  execStartsOf,
  expandWord,
  MANAGER_STOPPED,
  type Properties,
  parseCommands,
  parseEnvironmentFile,
  serviceSettingsOf,
  sourceFilesOf,
  splitWords,
  startOf,
  systemctlWords,
  unitFilesOf,
  type Variables,
  wrapperDropInOf,
} from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';
import { unitIdOf } from '../records/unit-names.ts';
import { readProperties } from './unit-properties.ts';
import { readOwner, readUserFile } from './user-files.ts';

export interface Unit {
  readonly id: string;
  /** The account that runs a user unit. Absent for a system unit. */
  readonly owner?: Account | undefined;
  readonly properties: Properties;
  readonly commands: readonly Command[];
  readonly variables: Variables;
  /** The `[Service]` settings in the unit's own files. */
  readonly settings: readonly (readonly [key: string, value: string])[];
  readonly unitFiles: readonly string[];
  readonly environmentFiles: readonly string[];
  /** The path of a drop-in that sorts after Rollcall's, and whose `ExecStart` would replace the wrapper's. */
  readonly overriddenBy: string | undefined;
}

const MAX_FILE_BYTES = 1_048_576;
const SEARCH_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Returns the content of a regular file of up to 1 MiB, and an empty buffer for anything else, so `path` may be any
 * argument of a program. With the `owner` of a user unit, it is also empty if that user may not read the file.
 */
export async function readIfFile({ io }: Context, path: string, owner?: Account): Promise<Buffer> {
  if (owner !== undefined) return readUserFile(owner, path);
  const found = await io.files.stat(path).catch(() => undefined);
  const isSmall = found?.kind === 'file' && found.size > 0 && found.size <= MAX_FILE_BYTES;
  return Buffer.from(isSmall ? await io.files.read(path, MAX_FILE_BYTES) : []);
}

/** Reads the unit from systemd and from its files. Throws `unit_unknown` if it does not exist, or is a template. */
export async function readUnit(context: Context, name: string): Promise<Unit> {
  const given = unitIdOf(name);
  if (given.endsWith('@.service'))
    throw new RollcallError('unit_unknown', {
      hint: 'Connect each instance of a template unit separately, such as web@1.',
    });
  const owner = await readOwner(given);
  if (!/^\w[\w:.@\\-]{0,254}$/.test(given) || !(owner ?? (await context.io.machine.hasUnit(given))))
    throw new RollcallError('unit_unknown');
  const properties = await readProperties(context, given);
  if (owner && properties['LoadState'] === 'not-found')
    throw new RollcallError('unit_unknown', {
      hint: `See \`systemctl --user -M ${shellWord(owner.name)}@ list-units --all --type=service\`.`,
    });
  const { Id: id = given, Environment = '' } = properties;
  const read = (paths: readonly string[]): Promise<string[]> =>
    Promise.all(paths.map(async (path) => (await readIfFile(context, path, owner)).toString()));
  const wrapperDropIn = wrapperDropInOf(id);
  // Parse the unit files, because `systemctl show` drops the quotes in ExecStart, and reports only the wrapped command
  // of a connected unit.
  const unitFiles = unitFilesOf(properties).filter((path) => path !== wrapperDropIn);
  const texts = await read(unitFiles);
  const patterns = environmentFilesOf(properties).map(({ pattern }) => pattern);
  const environmentFiles = (await Promise.all(patterns.map((pattern) => listMatches(context, pattern)))).flat();
  const variables = new Map([
    ...splitWords(Environment).map((text) => text.split(/=(.*)/s, 2) as [string, string]),
    ...(await read(environmentFiles)).flatMap(parseEnvironmentFile),
  ]);
  const commands = await Promise.all(parseCommands(texts).map((one) => withFullPath(context, one, properties)));
  const overriddenBy = unitFiles.find(
    (path, at) => at > 0 && basename(path) > basename(wrapperDropIn) && execStartsOf(texts[at] ?? '').length > 0,
  );
  const settings = texts.flatMap(serviceSettingsOf);
  const sources = sourceFilesOf(properties).filter((path) => path !== wrapperDropIn);
  return { id, owner, properties, commands, variables, settings, unitFiles: sources, environmentFiles, overriddenBy };
}

/** Expands a wildcard in the file name of an `EnvironmentFile`. */
async function listMatches({ io }: Context, pattern: string): Promise<string[]> {
  if (!/[*?[]/.test(pattern)) return [pattern];
  const paths = (await io.configFiles.list(dirname(pattern))).map((name) => join(dirname(pattern), name));
  return paths.filter((path) => matchesGlob(path, pattern)).sort();
}

/**
 * Resolves the command's program to a full path as systemd does, which ignores the unit's PATH. `rollcall run` would
 * search that PATH, and could find another program.
 */
async function withFullPath(
  { io }: Context,
  command: Command,
  { ExecSearchPath = SEARCH_PATH }: Properties,
): Promise<Command> {
  const [program = '', ...args] = command.words;
  if (program.includes('/')) return command;
  for (const path of ExecSearchPath.split(/[: ]/).map((directory) => join(directory, program)))
    if (await io.files.stat(path).catch(() => false)) return { ...command, words: [path, ...args] };
  return command;
}

/** Returns the words of a command, with its variables and systemd specifiers expanded. */
export function argumentsOf(
  { id, variables, owner }: Pick<Unit, 'id' | 'variables' | 'owner'>,
  { prefix, words }: Command,
): string[] {
  return words.flatMap((word) => expandWord(word, prefix, id, variables, owner));
}

/** Returns the path with symbolic links resolved, or `path` itself if it cannot be resolved. */
export function realPathOf({ io }: Context, path: string): Promise<string> {
  return io.configFiles.realPath(path).catch(() => path);
}

/** Returns the `paths` that were modified since the unit last started, or whose modification time is unknown. */
export async function listChangedSinceStart({ io }: Context, unit: Unit, paths: readonly string[]): Promise<string[]> {
  const { systemd } = await import('@rollcall/agent/internal/units');
  const startedAtMs = startOf(unit.properties, io.clock.now(), systemd.uptimeMs());
  const times = await Promise.all(paths.map((path) => systemd.modifiedAtMs(path)));
  return paths.filter((_, at) => (times[at] ?? startedAtMs) >= startedAtMs);
}

/**
 * Throws `unit_unsupported` if the unit cannot be connected at all: it is not loaded, its files have changed since
 * systemd read them, or it already runs `rollcall`.
 */
export function assertConnectable({ id, owner, properties: { LoadState, NeedDaemonReload }, commands }: Unit): void {
  const systemctl = (action: string): string => systemctlWords(action, id).map(shellWord).join(' ');
  const obstacles: [applies: boolean, reason: string, hint: string][] = [
    [
      LoadState === MANAGER_STOPPED,
      'the systemd instance of its user is not running',
      `Run \`systemctl start user@${owner?.uid}\`, and repeat the command. With \`loginctl enable-linger\`, that instance also starts at boot.`,
    ],
    [LoadState !== 'loaded', `its state is ${LoadState}`, `See \`${systemctl('status')}\`.`],
    [
      NeedDaemonReload === 'yes',
      'its files have changed since systemd read them',
      `Run \`${systemctl('daemon-reload')}\`, and repeat the command.`,
    ],
    [
      commands.some(({ words }) => basename(words[0] ?? '') === 'rollcall'),
      'it already starts `rollcall`',
      'Change the flags in its ExecStart instead.',
    ],
  ];
  const [, reason, hint = ''] = obstacles.find(([applies]) => applies) ?? [];
  if (reason !== undefined) throw new RollcallError('unit_unsupported', { reason, hint });
}
