/** For an administrator who logs in through the socket of a server on this machine. */
import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

export async function isThisMachine(host: string): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.some(({ address }) => address.startsWith('127.') || own.includes(address));
}

export function findExisting(paths: readonly string[]): string | undefined {
  return paths.find((path) => existsSync(path));
}

/** Like `sudo -u USER`, for root. A Unix socket records the user at the moment of connecting, so `connect` must do that at once. */
export function connectAs<T>(user: string | undefined, connect: () => T): T {
  if (user === undefined || process.geteuid?.() !== 0) return connect();
  try {
    process.seteuid?.(user);
  } catch {
    // This machine has no such user, but the server may admit root.
  }
  try {
    return connect();
  } finally {
    process.seteuid?.(0);
  }
}
