/** Reads a service from systemd, as it is without Rollcall's drop-in. */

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
  /** The user of a user unit. */
  readonly owner?: Account | undefined;
  readonly properties: Properties;
  readonly commands: readonly Command[];
  readonly variables: Variables;
  /** The lines of `[Service]` in its own files. */
  readonly settings: readonly (readonly [key: string, value: string])[];
  readonly unitFiles: readonly string[];
  readonly environmentFiles: readonly string[];
  /** A drop-in whose ExecStart would replace Rollcall's. */
  readonly overriddenBy: string | undefined;
}

const MAX_FILE_BYTES = 1_048_576;
const SEARCH_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Resolves to the content of a small, regular file, and is empty for anything else, so `path` may be any argument of a
 * program. With the `owner` of a user unit, it is also empty for a file that this user may not read.
 */
export async function readIfFile({ io }: Context, path: string, owner?: Account): Promise<Buffer> {
  if (owner !== undefined) return readUserFile(owner, path);
  const found = await io.files.stat(path).catch(() => undefined);
  const isSmall = found?.kind === 'file' && found.size > 0 && found.size <= MAX_FILE_BYTES;
  return Buffer.from(isSmall ? await io.files.read(path, MAX_FILE_BYTES) : []);
}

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
  const own = wrapperDropInOf(id);
  // `systemctl show` drops the quotes of ExecStart, and knows only the wrapped command of a connected unit.
  const unitFiles = unitFilesOf(properties).filter((path) => path !== own);
  const texts = await read(unitFiles);
  const patterns = environmentFilesOf(properties).map(({ pattern }) => pattern);
  const environmentFiles = (await Promise.all(patterns.map((pattern) => listMatches(context, pattern)))).flat();
  const variables = new Map([
    ...splitWords(Environment).map((text) => text.split(/=(.*)/s, 2) as [string, string]),
    ...(await read(environmentFiles)).flatMap(parseEnvironmentFile),
  ]);
  const commands = await Promise.all(parseCommands(texts).map((one) => withFullPath(context, one, properties)));
  const overriddenBy = unitFiles.find(
    (path, at) => at > 0 && basename(path) > basename(own) && execStartsOf(texts[at] ?? '').length > 0,
  );
  const settings = texts.flatMap(serviceSettingsOf);
  const sources = sourceFilesOf(properties).filter((path) => path !== own);
  return { id, owner, properties, commands, variables, settings, unitFiles: sources, environmentFiles, overriddenBy };
}

async function listMatches({ io }: Context, pattern: string): Promise<string[]> {
  if (!/[*?[]/.test(pattern)) return [pattern];
  const paths = (await io.configFiles.list(dirname(pattern))).map((name) => join(dirname(pattern), name));
  return paths.filter((path) => matchesGlob(path, pattern)).sort();
}

/** systemd ignores the unit's PATH, in which `rollcall run` could find another program. */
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

export function argumentsOf(
  { id, variables, owner }: Pick<Unit, 'id' | 'variables' | 'owner'>,
  { prefix, words }: Command,
): string[] {
  return words.flatMap((word) => expandWord(word, prefix, id, variables, owner));
}

/** The path without links, or `path` itself if it does not exist. */
export function realPathOf({ io }: Context, path: string): Promise<string> {
  return io.configFiles.realPath(path).catch(() => path);
}

/** Those of `paths` that have changed since the present run of the unit began. */
export async function listChangedSinceStart({ io }: Context, unit: Unit, paths: readonly string[]): Promise<string[]> {
  const { systemd } = await import('@rollcall/agent/internal/units');
  const startedAtMs = startOf(unit.properties, io.clock.now(), systemd.uptimeMs());
  const times = await Promise.all(paths.map((path) => systemd.modifiedAtMs(path)));
  return paths.filter((_, at) => (times[at] ?? startedAtMs) >= startedAtMs);
}

/** Throws `unit_unsupported` for a unit that no way of connecting fits. */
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
