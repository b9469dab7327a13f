/** Decides from owners and modes whether a user may read a file. */

export interface Permissions {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

export interface User {
  readonly uid: number;
  /** Called only if the answer depends on it. */
  readonly isInGroup: (gid: number) => boolean;
}

const READ = 0o4;
const ENTER = 0o1;

/** Returns whether the user may enter each of `folders`, and read `file`. Access through an ACL does not count. */
export function mayRead(user: User, file: Permissions, folders: readonly Permissions[]): boolean {
  return user.uid === 0 || (allows(file, READ, user) && folders.every((folder) => allows(folder, ENTER, user)));
}

function allows({ uid, gid, mode }: Permissions, bit: number, user: User): boolean {
  // An owner can change the mode.
  if (uid === user.uid) return true;
  const ofGroup = (mode & (bit << 3)) !== 0;
  const ofOthers = (mode & bit) !== 0;
  return ofGroup !== ofOthers && user.isInGroup(gid) ? ofGroup : ofOthers;
}
