/**
 * Implements the file and process access with which the agent tracks programs that the wrapper, `rollcall run`, has
 * started. `../../run/watch-runs.ts` calls it.
 *
 * A token file (the directory in which the agent writes a secret) that wrappers use has a run file beside it,
 * `PATH.run`. The agent and the wrappers communicate through claims, which are locks on that file and state, for
 * example, which version a process uses. A mark is a value in a wrapped program's environment that identifies its
 * version, and that its children inherit.
 */

import { constants } from 'node:fs';
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { utf8 } from '@rollcall/core/bytes';
import type { SharedFile } from '@rollcall/core/internal/managed-files';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { type Claim, GRANTS_TURNS } from '@rollcall/core/internal/run';
import type { TokenFileConfig } from '@rollcall/protocol';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';
import { EARLIER_SUFFIX, marksIn, RUN_FILE_SUFFIX, type RunFile } from '@rollcall/run/internal/credentials';
import { attempt, Claims, readClaims } from '@rollcall/run/internal/run-files';
import type { RunPorts } from '../../run/watch-runs.ts';
import type { SearchedPlaces } from '../../scan/search.ts';
import { idOf } from '../../token-files/desired-token-file.ts';
import { isDirectoryName, parentOf } from '../../token-files/token-file-names.ts';
import { listProcesses, listProcessTree } from '../system/read-proc.ts';
import { systemAccounts } from '../system/system-accounts.ts';

const RUN_FILE_BYTES = 4_096;

/** The agent's own claims, by the path of the token file. The scan of any agent on this machine reads them. */
const ownClaims = new Map<string, Claims>();

/** Returns the real implementation of `RunPorts`. `scope` returns the current value of `scan_processes`. */
export function createSystemRuns(scope: () => SearchedPlaces['processes']): Omit<RunPorts, 'clock'> {
  // A failure is ignored, because the next poll sets the claims again.
  const setClaims: RunPorts['setClaims'] = (path, claims) => attempt(() => ownClaims.get(path)?.set(claims));
  const compareClaims: RunPorts['compareClaims'] = (path, claims) => ownClaims.get(path)?.compareOthers(claims);
  const ports = { prepare, shareFiles, revoke, readClaims, setClaims, compareClaims };
  return { ...ports, findMarked: (marks) => findMarked(marks, scope()) };
}

/**
 * Returns the claims on the run files of these token files. Skips a run file that cannot be read, because that failure
 * is reported in the state of its own token file.
 */
export function readAllClaims(tokenFiles: readonly TokenFileConfig[]): Claim[] {
  return tokenFiles.flatMap(({ run, path }) => (run && attempt(() => readClaims(path))) ?? []);
}

/**
 * Stops wrappers from starting programs with this token file, and ignores any failures. The run file is made unreadable
 * but is not deleted, so that its claims count again if the token file is configured again.
 */
async function revoke({ path, owner, group }: TokenFileConfig): Promise<void> {
  ownClaims.get(path)?.close();
  ownClaims.delete(path);
  await rm(path + EARLIER_SUFFIX, { force: true }).catch(() => undefined);
  await restrictToAgent(path + RUN_FILE_SUFFIX, 0o200).catch(() => undefined);
  if (owner !== undefined || group !== undefined) await revokeGrant(path).catch(() => undefined);
}

/**
 * Removes the owner's and group's access to the token file's directories, and deletes `send` from each. The other files
 * stay, because the agent needs them to empty the path once the token is disabled, which stops a running daemon.
 */
async function revokeGrant(path: string): Promise<void> {
  for (const name of await readdir(parentOf(path))) {
    if (!isDirectoryName(path, name)) continue;
    await restrictToAgent(`${parentOf(path)}/${name}`, 0o700);
    // On a new grant, the agent replaces an incomplete directory, but not one that differs only in its permissions.
    await rm(`${parentOf(path)}/${name}/send`, { force: true });
  }
}

/** Makes the agent's user the owner of a file or directory, and sets its mode. */
async function restrictToAgent(path: string, mode: number): Promise<void> {
  const file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    await file.chown(process.geteuid?.() ?? 0, -1);
    await file.chmod(mode);
  } finally {
    await file.close();
  }
}

/**
 * Creates or updates the run file, and sets the claim that shows that an agent tracks it. It writes in place, because
 * replacing the file would lose the locks. Writing the token file has already verified that the directory is safe.
 */
async function prepare(
  { path, secret, run, mode, owner, group }: TokenFileConfig,
  variable: RunFile['variable'],
): Promise<void> {
  const uid = owner === undefined ? (process.geteuid?.() ?? 0) : await idOf(owner, systemAccounts.userId);
  const gid = group === undefined ? (process.getegid?.() ?? 0) : await idOf(group, systemAccounts.groupId);
  const flags = constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = await open(path + RUN_FILE_SUFFIX, flags | constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    await file.chown(uid, gid);
    await file.chmod(mode | 0o200);
    const claims = new Claims(path);
    claims.set([{ kind: 'tracks', version: GRANTS_TURNS, id: 0 }]);
    ownClaims.get(path)?.close();
    ownClaims.set(path, claims);

    const content: RunFile = { secret, agentPath: path, hasProxy: run === 'proxy', variable };
    const text = JSON.stringify(content);
    const before = await readStart(path + RUN_FILE_SUFFIX, flags);
    // Compare without the closing brace, so that an undefined `variable` leaves the one in the file unchanged.
    if (before.startsWith(text.slice(0, -1))) return;
    await file.write(`${text.padEnd(RUN_FILE_BYTES - 1)}\n`, 0);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Writes `PATH.earlier`, which describes the secret's managed files to wrappers, or deletes it if there are none. The
 * same users can read it as can read the run file.
 */
async function shareFiles({ path, mode }: TokenFileConfig, files: readonly SharedFile[]): Promise<void> {
  if (files.length === 0) return rm(path + EARLIER_SUFFIX, { force: true });
  const { uid, gid } = await stat(path + RUN_FILE_SUFFIX);
  await replaceAtomically(systemWrites, path + EARLIER_SUFFIX, utf8(JSON.stringify({ files })), {
    sync: 'nothing',
    async prepare({ handle }) {
      await handle.chown(uid, gid);
      await handle.chmod(mode);
    },
  });
}

/** Reads at most `RUN_FILE_BYTES`, because the owner of the file can make it any size. */
async function readStart(path: string, flags: number): Promise<string> {
  const file = await open(path, flags);
  try {
    return (await file.read(Buffer.alloc(RUN_FILE_BYTES))).buffer.toString();
  } finally {
    await file.close();
  }
}

/**
 * Resolves to a `holds` claim for each process in `scope` whose environment contains a key of `marks`. The map's values
 * are the versions that the marks stand for.
 */
async function findMarked(
  marks: ReadonlyMap<string, number>,
  scope: SearchedPlaces['processes'] = 'all',
): Promise<readonly Claim[]> {
  if (scope === 'none') return [];
  const found: Claim[] = [];
  for (const id of scope === 'all' ? listProcesses() : (listProcessTree(scope) ?? [])) {
    // Skip a process that the agent cannot read. The scan reports those.
    for (const mark of marksIn(await readFile(`/proc/${id}/environ`, 'latin1').catch(() => ''))) {
      const version = marks.get(mark);
      if (version !== undefined) found.push({ kind: 'holds', version, id });
    }
  }
  return found;
}
