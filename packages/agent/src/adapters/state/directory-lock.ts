/**
 * Prevents two agents from using one state directory. The lock is a listening Unix socket. The kernel closes it when
 * the process exits, even after kill -9, so a connection attempt shows whether the lock is stale.
 *
 * Each agent first creates a socket with a unique name and then checks for others. If two agents start at the same
 * time, at least one sees the other. Names are never reused, so removing a stale lock cannot remove a live one.
 */

import { once } from 'node:events';
import { chmod, readdir, rename, unlink } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeHex } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Random } from '@rollcall/core/ports';
import { keepSocketFile } from '@rollcall/protocol/adapters/file-info';
import { systemCode, unreadable, unwritable } from '../../state/files-on-disk.ts';
import { assertSocketPath } from '../sockets/unix-socket-path.ts';

export interface DirectoryLock {
  release(): Promise<void>;
}

/** The name is short because socket paths have a length limit. */
const LOCK_NAME = /^lock-[0-9a-f]{8}$/;
const TEMPORARY_NAME = /^\.[0-9a-f]{8}$/;
const RETRIES = 5;
const MAX_DELAY_MS = 64;

/**
 * Locks the state directory until `release` is called or the process exits. Throws `state_locked` if another agent
 * holds or is acquiring the lock. Otherwise throws `disk_full` or `state_unwritable` if the lock cannot be created.
 */
export async function lockDirectory(directory: string, random: Random): Promise<DirectoryLock> {
  // Two agents that start together can both see the other's lock. Random delays let one of them win.
  for (const byte of random(RETRIES)) {
    try {
      return await tryLock(directory, random);
    } catch (error) {
      if (!isRollcallError(error, 'state_locked')) throw error;
    }
    await sleep(byte % MAX_DELAY_MS);
  }
  return tryLock(directory, random);
}

/** Makes one attempt: creates this agent's lock, and removes it again if another live lock exists. */
async function tryLock(directory: string, random: Random): Promise<DirectoryLock> {
  const id = encodeHex(random(4));
  const path = `${directory}/lock-${id}`;
  assertSocketPath(path);
  const server = await createLockSocket(directory, id).catch(async (error: unknown) => {
    // Even on an unwritable disk, check for the lock of an agent that started earlier.
    await assertFree(directory);
    throw error;
  });
  const lock = { release: () => close(server, path) };
  try {
    const names = await assertFree(directory, path);
    // These belong to interrupted starts, or to a concurrent start that will now fail with `state_locked`.
    const leftovers = names.filter((name) => TEMPORARY_NAME.test(name));
    await Promise.all(leftovers.map((name) => unlink(`${directory}/${name}`).catch(() => undefined)));
    keepSocketFile(server, path, async (listener) => {
      await once(listener.listen(path), 'listening');
      await chmod(path, 0o600);
    });
    return lock;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** Removes stale locks and returns the directory listing. Throws `state_locked` if another agent's lock is live. */
async function assertFree(directory: string, ownPath?: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch((error: unknown) => {
    throw unreadable(directory, error);
  });
  for (const name of names) {
    const other = `${directory}/${name}`;
    if (!LOCK_NAME.test(name) || other === ownPath) continue;
    if (await isListening(other)) throw new RollcallError('state_locked', { directory });
    await unlink(other).catch(() => undefined);
  }
  return names;
}

/**
 * Creates the socket `lock-ID`. It listens under a temporary name first, because between bind and listen a socket
 * refuses connections, and another agent would remove it as stale.
 */
async function createLockSocket(directory: string, id: string): Promise<Server> {
  const temporary = `${directory}/.${id}`;
  const path = `${directory}/lock-${id}`;
  const server = await listen(temporary);
  try {
    await chmod(temporary, 0o600);
    await rename(temporary, path);
    return server;
  } catch (error) {
    await close(server, temporary);
    // Another agent locked the directory in the meantime and removed our temporary socket.
    if (systemCode(error) === 'ENOENT') throw new RollcallError('state_locked', { directory }, { cause: error });
    throw unwritable(path, error);
  }
}

function listen(path: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  server.unref();
  return new Promise((resolve, reject) => {
    server.once('error', (error) => reject(unwritable(path, error)));
    server.listen(path, () => resolve(server));
  });
}

const STALE_LOCK_CODES = new Set(['ECONNREFUSED', 'ENOENT', 'ENOTSOCK']);

/** Assumes that the lock is live unless the error proves otherwise. A paused process may just have a full backlog. */
function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(!STALE_LOCK_CODES.has(error.code ?? '')));
  });
}

async function close(server: Server, path: string): Promise<void> {
  await unlink(path).catch(() => undefined);
  await new Promise<void>((resolve) => server.close(() => resolve()));
}
