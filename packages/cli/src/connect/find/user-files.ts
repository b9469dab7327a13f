/**
 * Restricts which files `rollcall service connect` accepts for a systemd user unit. The command runs as root, but the
 * unit's user controls the paths in the unit and the targets of links. That user must not be able to make root read or
 * rewrite another user's file.
 */

import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { type Account, isUserUnit } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';

/** A file that the user of a unit can read. */
export interface ReachedFile {
  /** The real path, without symbolic links. */
  readonly path: string;
  readonly uid: number;
}

const MAX_FILE_BYTES = 1_048_576;

/**
 * Returns the account of a user unit, or `undefined` for any other unit. Throws `unit_unknown` if there is no such
 * user.
 */
export async function readOwner(unit: string | undefined): Promise<Account | undefined> {
  if (unit === undefined || !isUserUnit(unit)) return undefined;
  const owner = (await import('@rollcall/agent/internal/units')).findOwner(unit);
  if (owner !== undefined) return owner;
  throw new RollcallError('unit_unknown', { hint: 'This host has no such user. Write a user unit as user:USER:NAME.' });
}

/** Returns the content of a regular file of up to 1 MiB that the user may read, and otherwise an empty buffer. */
export async function readUserFile(owner: Account, path: string): Promise<Buffer> {
  const { readAsUser } = await import('@rollcall/agent/internal/units');
  return readAsUser(owner, path, MAX_FILE_BYTES)?.content ?? Buffer.alloc(0);
}

/**
 * Throws `unit_file_foreign` if `findFileRefusal` refuses one of these files. `named` are the paths that root has
 * specified, in this command or an earlier one. Does nothing for a system unit.
 */
export async function assertUserFiles(
  unit: string | undefined,
  paths: readonly string[],
  named: readonly string[],
): Promise<void> {
  const owner = await readOwner(unit);
  if (unit === undefined || owner === undefined) return;
  const { readAsUser } = await import('@rollcall/agent/internal/units');
  for (const path of paths) {
    const found = readAsUser(owner, path, 0);
    const refusal = findFileRefusal(unit, owner, found && { path: found.path, uid: found.stats.uid }, named);
    if (refusal !== undefined) throw new RollcallError('unit_file_foreign', { file: printable(path), ...refusal });
  }
}

/**
 * Returns why a user unit may not use this file, or `undefined` if it may. The user must be able to read the file, and
 * must own it unless root has specified its real path in `named`. `file` is `undefined` if the user cannot read it.
 */
export function findFileRefusal(
  unit: string,
  owner: Account,
  file: ReachedFile | undefined,
  named: readonly string[],
): { readonly cause: string; readonly hint?: string } | undefined {
  if (file === undefined) return { cause: `it does not exist, or ${owner.name} may not read it` };
  if (file.uid === owner.uid || named.includes(file.path)) return undefined;
  return {
    cause: `it does not belong to ${owner.name}`,
    hint: `If the unit is meant to use that file, specify its real path, without a symbolic link: ${citeCommand('service connect', unit, printable(file.path))}.`,
  };
}
