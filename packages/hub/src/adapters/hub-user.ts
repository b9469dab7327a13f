/** Finds the user who should own the hub's files. */
import { spawnSync } from 'node:child_process';
import { RollcallError } from '@rollcall/core/errors';
import type { FileInfo } from '@rollcall/protocol';
import { readFileInfo } from '@rollcall/protocol/adapters/file-info';

/** The `User=` of rollcall-hub.service. */
const SERVICE_USER = 'rollcall';

/** The current user, unless root examines a packaged hub. Giving those files to root would break the running service. */
export function hubUserId(directory: FileInfo): number {
  const uid = process.getuid?.() ?? 0;
  if (uid !== 0 || directory.state !== 'exists' || directory.uid === 0) return uid;
  const { stdout } = spawnSync('/usr/bin/id', ['-u', SERVICE_USER], { encoding: 'utf8', env: {} });
  return Number.parseInt(stdout, 10) === directory.uid ? directory.uid : uid;
}

/**
 * The owner of the data directory can replace the operator socket, the trust record and the database. Root can do that
 * anyway, and often owns the volume of a container.
 */
export function assertDataDirectoryOwner(dir: string, user = process.getuid?.() ?? 0): void {
  const found = readFileInfo(dir);
  if (found.state !== 'exists' || found.uid === user || found.uid === 0) return;
  throw new RollcallError('data_dir_wrong_owner', { dir, owner: found.uid, user });
}
