/** Root must not write through a link that the owner of the data directory has put there. */
import { closeSync, constants, fchownSync, fstatSync, lstatSync, openSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';

/** SQLite follows links. Throws `file_unwritable` for a link in a directory that does not belong to `uid`. */
export function assertNoForeignLinks(files: readonly string[], uid: number | undefined): void {
  for (const file of files) {
    const found = lstatSync(file, { throwIfNoEntry: false });
    if (found === undefined || (found.isFile() && found.nlink === 1) || statSync(dirname(file)).uid === uid) continue;
    throw foreignLink(file);
  }
}

/** Changes the owner of the opened file, because the owner of the directory can replace the path by a link at any time. */
export function giveFile(file: string, { uid, gid }: { readonly uid: number; readonly gid: number }): void {
  const handle = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = fstatSync(handle);
    if (found.isFile() && found.nlink === 1) fchownSync(handle, uid, gid);
    else if (found.uid !== uid) throw foreignLink(file);
  } finally {
    closeSync(handle);
  }
}

function foreignLink(file: string): RollcallError {
  const hint = 'Find out who created the link. Then remove it, and repeat the command.';
  return new RollcallError('file_unwritable', {
    file,
    reason: 'it is a link in a directory that another user owns',
    hint,
  });
}
