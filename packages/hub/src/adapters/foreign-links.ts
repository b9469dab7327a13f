/** Root must not write through a link that the owner of the data directory has put there. */
import { lstatSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';

/** SQLite follows links. Throws `file_unwritable` for a link in a directory that does not belong to `uid`. */
export function assertNoForeignLinks(files: readonly string[], uid: number | undefined): void {
  for (const file of files) {
    const found = lstatSync(file, { throwIfNoEntry: false });
    if (found === undefined || (found.isFile() && found.nlink === 1) || statSync(dirname(file)).uid === uid) continue;
    const hint = 'Find out who created it. Then remove it, and repeat the command.';
    throw new RollcallError('file_unwritable', { file, reason: 'it is a link in the directory of another user', hint });
  }
}
