/** Reads a service from systemd, as it is without Rollcall's drop-in. */

import { basename, dirname, join, matchesGlob } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import {
  type Command,
  environmentFilesOf,
  execStartsOf,
  expandWord,
  type Properties,
  parseCommands,
  parseEnvironmentFile,
  serviceSettingsOf,
  sourceFilesOf,
  splitWords,
  startOf,
  unitFilesOf,
  type Variables,
  wrapperDropInOf,
} from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';
import { unitIdOf } from '../records/unit-names.ts';
import { readProperties } from './unit-properties.ts';

export interface Unit {
  readonly id: string;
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

/** Empty for anything but a small, regular file. Any argument of a program may be passed as `path`. */
export async function readIfFile({ io }: Context, path: string): Promise<Buffer> {
  const found = await io.files.stat(path).catch(() => undefined);
  const isSmall = found?.kind === 'file' && found.size > 0 && found.size <= MAX_FILE_BYTES;
  return Buffer.from(isSmall ? await io.files.read(path, MAX_FILE_BYTES) : []);
}

export async function readUnit(context: Context, name: string): Promise<Unit> {
  const given = unitIdOf(name);
  if (given.endsWith('@.service'))
    throw new RollcallError('unit_unknown', { hint: 'Connect each instance of a template by itself, such as web@1.' });
  if (!/^\w[\w:.@\\-]{0,254}$/.test(given) || !(await context.io.machine.hasUnit(given)))
    throw new RollcallError('unit_unknown');
  const properties = await readProperties(context, given);
  const { Id: id = given, Environment = '' } = properties;
  const read = (paths: readonly string[]): Promise<string[]> =>
    Promise.all(paths.map(async (path) => (await readIfFile(context, path)).toString()));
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
  return { id, properties, commands, variables, settings, unitFiles: sources, environmentFiles, overriddenBy };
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

export function argumentsOf({ id, variables }: Pick<Unit, 'id' | 'variables'>, { prefix, words }: Command): string[] {
  return words.flatMap((word) => expandWord(word, prefix, id, variables));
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
export function assertConnectable({ id, properties: { LoadState, NeedDaemonReload }, commands }: Unit): void {
  const obstacles: [applies: boolean, reason: string, hint: string][] = [
    [LoadState !== 'loaded', `its state is ${LoadState}`, `See \`systemctl status ${shellWord(id)}\`.`],
    [
      NeedDaemonReload === 'yes',
      'its files have changed since systemd read them',
      'Run `systemctl daemon-reload`, and repeat the command.',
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
