/** Reads a service from systemd, as it is without Rollcall's drop-in. */
import { basename, dirname, join, matchesGlob } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import {
  type Command,
  execStartsOf,
  isComposeUnit,
  type Properties,
  parseCommands,
  parseEnvironmentFile,
  serviceSettingsOf,
  sourceFilesOf,
  splitWords,
  unitFilesOf,
  type Variables,
  wrapperDropInOf,
} from '@rollcall/core/internal/units';
import { toServiceName } from '../run/read-options.ts';
import { readProperties } from '../services/unit-properties.ts';
import type { Context } from '../verb.ts';

export { readProperties };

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

export function isUnitFile(path: string): boolean {
  return /\.service(?:\.d\/[^/]+\.conf)?$/.test(path);
}

/** An argument of `service connect` or `service remove` that names no unit. */
export function isFileArgument(text: string): boolean {
  return text.includes('/') && !isComposeUnit(text);
}

export function unitIdOf(name: string): string {
  return name.endsWith('.service') || isComposeUnit(name) ? name : `${name}.service`;
}

export function serviceNameOf({ id }: Pick<Unit, 'id'>): string {
  return toServiceName(id.replace(/^compose:|\.service$/, ''));
}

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
  const { Id: id = given, Environment = '', EnvironmentFiles = '' } = properties;
  const read = (paths: readonly string[]): Promise<string[]> =>
    Promise.all(paths.map(async (path) => (await readIfFile(context, path)).toString()));
  const own = wrapperDropInOf(id);
  // `systemctl show` drops the quotes of ExecStart, and knows only the wrapped command of a connected unit.
  const unitFiles = unitFilesOf(properties).filter((path) => path !== own);
  const texts = await read(unitFiles);
  const patterns = EnvironmentFiles.match(/^.+(?= \(ignore_errors=)/gm) ?? [];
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
