/** The agent's side of run files, and its search for marked processes. */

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

/** By token file. The scan of any agent on this machine reads these claims. */
const tracking = new Map<string, Claims>();

/** `scope` gives the current value of `scan_processes`. */
export function createSystemRuns(scope: () => SearchedPlaces['processes']): Omit<RunPorts, 'clock'> {
  // Each look sets the claims again.
  const setClaims: RunPorts['setClaims'] = (path, claims) => attempt(() => tracking.get(path)?.set(claims));
  const compareClaims: RunPorts['compareClaims'] = (path, claims) => tracking.get(path)?.compareOthers(claims);
  const ports = { prepare, shareFiles, revoke, readClaims, setClaims, compareClaims };
  return { ...ports, findMarked: (marks) => findMarked(marks, scope()) };
}

/** A run file that cannot be read reports that itself. */
export function readAllClaims(tokenFiles: readonly TokenFileConfig[]): Claim[] {
  return tokenFiles.flatMap(({ run, path }) => (run && attempt(() => readClaims(path))) ?? []);
}

/** The run file stays, so that its claims count again if the token file returns. */
async function revoke({ path, owner, group }: TokenFileConfig): Promise<void> {
  tracking.get(path)?.close();
  tracking.delete(path);
  await rm(path + EARLIER_SUFFIX, { force: true }).catch(() => undefined);
  await takeBack(path + RUN_FILE_SUFFIX, 0o200).catch(() => undefined);
  if (owner !== undefined || group !== undefined) await endGrant(path).catch(() => undefined);
}

/** The agent still needs the other files, to empty the path once the token is disabled. That stops a running daemon. */
async function endGrant(path: string): Promise<void> {
  for (const name of await readdir(parentOf(path))) {
    if (!isDirectoryName(path, name)) continue;
    await takeBack(`${parentOf(path)}/${name}`, 0o700);
    // At a new grant, the agent replaces an incomplete directory, but not one that only has other permissions.
    await rm(`${parentOf(path)}/${name}/send`, { force: true });
  }
}

async function takeBack(path: string, mode: number): Promise<void> {
  const file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    await file.chown(process.geteuid?.() ?? 0, -1);
    await file.chmod(mode);
  } finally {
    await file.close();
  }
}

/** Writes in place, because the locks belong to the file. The token file's write has shown that the directory is safe. */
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
    tracking.get(path)?.close();
    tracking.set(path, claims);

    const content: RunFile = { secret, agentPath: path, hasProxy: run === 'proxy', variable };
    const text = JSON.stringify(content);
    const before = await readStart(path + RUN_FILE_SUFFIX, flags);
    // Without its closing brace, a text with no variable also matches a file that has one.
    if (before.startsWith(text.slice(0, -1))) return;
    await file.write(`${text.padEnd(RUN_FILE_BYTES - 1)}\n`, 0);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** It has the readers of the run file. */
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

/** The owner of the file can make it any size. */
async function readStart(path: string, flags: number): Promise<string> {
  const file = await open(path, flags);
  try {
    return (await file.read(Buffer.alloc(RUN_FILE_BYTES))).buffer.toString();
  } finally {
    await file.close();
  }
}

async function findMarked(
  marks: ReadonlyMap<string, number>,
  scope: SearchedPlaces['processes'] = 'all',
): Promise<readonly Claim[]> {
  if (scope === 'none') return [];
  const found: Claim[] = [];
  for (const id of scope === 'all' ? listProcesses() : (listProcessTree(scope) ?? [])) {
    // The scan reports the processes that the agent cannot read.
    for (const mark of marksIn(await readFile(`/proc/${id}/environ`, 'latin1').catch(() => ''))) {
      const version = marks.get(mark);
      if (version !== undefined) found.push({ kind: 'holds', version, id });
    }
  }
  return found;
}
