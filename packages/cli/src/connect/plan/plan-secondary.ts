/**
 * Plans `--secondary` for `rollcall service connect`, without changing anything. A secondary is the file, variable or
 * list entry from which a server reads a second accepted token. The primary is the setting that contains its first
 * token. A new secondary must pass a trial, in which the server has to accept a random token from it.
 */

import { basename, dirname, join, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import {
  formatSecondary,
  parseSecondary,
  SECONDARY_FORMS,
  type Secondary,
} from '@rollcall/core/internal/managed-files';
import { isJob, isUserUnit } from '@rollcall/core/internal/units';
import { secretOf } from '@rollcall/core/issuers';
import type { AgentSetup } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';
import type { CheckSubject, Source } from '../find/checks/check-subject.ts';
import type { Options, PlannedSecondary } from '../find/find-unit.ts';
import { readIfFile, realPathOf } from '../find/read-unit.ts';
import { entriesOf, primaryFileOf } from '../records/managed-entries.ts';
import type { ManagedFilePlan } from './managed-file.ts';

/** The plan of the trial, which tests that the server accepts a random token from its secondary. */
export interface SecondaryTrial extends PlannedSecondary {
  /** The version in the primary file. */
  readonly version: number;
  /** The file that the trial writes: the secondary file, or else the primary. */
  readonly trialPath: string;
  /** The secondary is an existing file or a variable, and is empty before the trial. */
  readonly isEmptyNow: boolean;
}

/** Returns a `check_unsupported` error for the caller to throw. */
export function refuseCheck(cause: string, hint: string): RollcallError {
  return new RollcallError('check_unsupported', { cause, hint });
}

/**
 * Returns the secondary that `--secondary` specifies, with the path of its primary file, or `undefined` without that
 * flag. Throws `check_unsupported` if this program cannot have that secondary, `usage` if the flag is malformed, and
 * `unit_secret_missing` if there is no primary file.
 */
export async function locateSecondary(
  context: Context,
  setup: AgentSetup,
  subject: CheckSubject,
  options: Options,
): Promise<PlannedSecondary | undefined> {
  if (options.secondary === undefined) return undefined;
  const secondary = await readSecondaryFlag(context, options.secondary);
  assertMayHaveSecondary(subject, options);
  // The file is given the owner of the primary, and the user of a user unit could have linked its folder to any other.
  if (isUserUnit(subject.unitId ?? '') && secondary.kind === 'file' && secondary.path !== resolve(options.secondary))
    throw refuseCheck(
      `the path ${resolve(options.secondary)} contains a symbolic link`,
      'Check where it points, and specify the real path of the file.',
    );
  const { secret } = subject.held;
  const { path } = choosePrimary(subject.sources, secondary);
  const present = entriesOf(setup, path).find((entry) => entry.secret === secret)?.secondary;
  if (present !== undefined && formatSecondary(present) !== formatSecondary(secondary))
    throw refuseCheck(
      `${path} already has the secondary ${formatSecondary(present)}`,
      `Run ${citeCommand('service remove', subject.unitId ?? path)} first.`,
    );
  const isTaken = (file: string): boolean => entriesOf(setup, file).length > 0 || primaryFileOf(setup, file) !== file;
  if (present === undefined && secondary.kind === 'file' && isTaken(secondary.path))
    throw refuseCheck(
      `${secondary.path} is already connected`,
      `Run ${citeCommand('service remove', secondary.path)}, and repeat the command.`,
    );
  return { path, secret, secondary: present ?? secondary };
}

/** Parses `--secondary`. For a file, resolves links in its folder, and refuses a file that is itself a link. */
async function readSecondaryFlag(context: Context, text: string): Promise<Secondary> {
  const isPath = text.includes('/') && !text.startsWith('list:');
  const secondary = parseSecondary(isPath ? resolve(text) : text);
  if (secondary === undefined) throw usageError(`--secondary must be ${SECONDARY_FORMS}`);
  if (secondary.kind !== 'file') return secondary;
  // The file need not exist yet.
  const inRealFolder = join(await realPathOf(context, dirname(secondary.path)), basename(secondary.path));
  // The service's user could have linked it to any file, which would then be given the owner of the primary.
  if ((await realPathOf(context, inRealFolder)) !== inRealFolder)
    throw refuseCheck(`${secondary.path} is a symbolic link`, 'Check where it points, and specify that file instead.');
  return { kind: 'file', path: inRealFolder };
}

function assertMayHaveSecondary({ unitId, unit, connection, held }: CheckSubject, options: Options): void {
  const { listen, to, restartUnit } = options;
  const leaveOut = 'Leave out --secondary.';
  const obstacles: [applies: boolean, cause: string, hint: string][] = [
    [
      held.assignment.isKey === true,
      `${held.secret} is a key`,
      'For a key, use a list of keys instead of --secondary. See docs/guides/rotate-a-key.md.',
    ],
    [held.versions.some(({ token }) => secretOf(token) !== token), `${held.secret} has several fields`, leaveOut],
    [listen !== undefined, 'a server that accepts a second token does not need a front', 'Leave out --listen.'],
    [unitId?.startsWith('compose:') === true, '--secondary is not supported for a Compose service', leaveOut],
    [unit !== undefined && isJob(unit.properties), 'a job accepts no requests', leaveOut],
    [
      restartUnit !== undefined,
      '--restart-unit does not verify that a restart succeeded',
      'Specify the unit itself, and add --restart.',
    ],
    [to !== undefined, '--secondary is not supported for a unit with a wrapper', 'Leave out --to.'],
    [
      connection?.isWrapped === true,
      '--secondary is not supported for a unit with a wrapper',
      `Run ${citeCommand('service remove', unitId ?? '')} first.`,
    ],
  ];
  const [, cause, hint = ''] = obstacles.find(([applies]) => applies) ?? [];
  if (cause !== undefined) throw refuseCheck(cause, hint);
}

/**
 * Selects the file that contains the primary. For a variable, that is the first file that mentions the variable.
 * Otherwise it is the first file other than the secondary, in the order in which the command lists them.
 */
function choosePrimary(sources: readonly Source[], secondary: Secondary): Source {
  const candidates = sources.filter(({ path, content }) =>
    secondary.kind === 'variable'
      ? content.includes(secondary.variable)
      : !('path' in secondary && secondary.path === path),
  );
  if (candidates[0] !== undefined) return candidates[0];
  if (secondary.kind !== 'variable' || sources.length === 0) throw new RollcallError('unit_secret_missing');
  throw refuseCheck(
    `no file with the token contains ${secondary.variable}`,
    `Add that setting with an empty value to ${sources[0]?.path}, and repeat the command. If you meant a file, include a slash in its path, as in ./token.`,
  );
}

/**
 * Returns the plan of the trial. Throws `check_unsupported` if the secondary contains a token that may be in use,
 * because the trial would overwrite it. Throws `managed_file_no_copy` if the primary contains no known version.
 */
export async function planTrial(
  context: Context,
  { held }: CheckSubject,
  planned: PlannedSecondary,
  files: readonly ManagedFilePlan[],
): Promise<SecondaryTrial> {
  const { path, secret, secondary } = planned;
  const places = (files.find((file) => file.path === path)?.judged ?? []).filter(
    (copy) => copy.secret === secret && copy.verdict === 'place' && !copy.isComment,
  );
  const primaries = places.filter(({ isList }) => !isList);
  const version = held.versions.find(({ token }) => token === primaries[0]?.value.secret)?.version;
  if (version === undefined) throw new RollcallError('managed_file_no_copy', { file: path });
  const second = await readSecondToken(context, planned, places);
  const isUnused = (token: string): boolean => {
    const known = held.versions.find((one) => one.token === token)?.version;
    return known === version || (known !== undefined && held.assignment.accept.every((one) => one.version !== known));
  };
  if (second && !isUnused(second))
    throw refuseCheck(
      'the secondary contains another token, which a caller may still use',
      'Once no caller uses that token, empty the secondary, reload the server, and repeat the command.',
    );
  const trialPath = secondary.kind === 'file' ? secondary.path : path;
  return { ...planned, version, trialPath, isEmptyNow: second === '' && secondary.kind !== 'list' };
}

/** Returns the token in the secondary, an empty string if it has none, or `undefined` if its file is missing. */
async function readSecondToken(
  context: Context,
  { path, secondary }: PlannedSecondary,
  places: ManagedFilePlan['judged'],
): Promise<string | undefined> {
  if (secondary.kind === 'file') return readSecondFile(context, secondary.path);
  if (secondary.kind === 'variable') {
    const variable = places.find(({ isList }) => isList);
    if (variable !== undefined) return variable.opening ? '' : variable.value.secret;
    throw refuseCheck(
      `${secondary.variable} in ${path} is neither empty nor a version of the secret`,
      'Give it an empty value or the current token, and repeat the command.',
    );
  }
  const [list, ...others] = places.filter(({ name }) => name === (secondary.place ?? name));
  if (list !== undefined && others.length === 0) return list.words[1]?.value.secret ?? '';
  const names = [...new Set(places.map(({ name }) => name))].join(', ');
  throw refuseCheck(
    `${path} contains the token in these settings: ${names}`,
    `Specify the one setting that accepts a list, as in --secondary list:${secondary.format}:NAME.`,
  );
}

async function readSecondFile(context: Context, path: string): Promise<string | undefined> {
  const found = await context.io.files.stat(path).catch(() => undefined);
  if (found === undefined) return undefined;
  const content = await readIfFile(context, path);
  if (found.kind === 'file' && content.length === found.size) return content.toString().trim();
  throw refuseCheck(
    `${path} is not a regular file that contains a token`,
    'Specify the file from which the server reads its second token.',
  );
}
