/** Finds out who listens at the program's address, and whether the program takes connections there. */
import { statSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { readTcpListeners, type TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import type { Address } from '../../plan.ts';
import { evaluateListeners, type ListenerVerdict } from '../../proxy/evaluate-listeners.ts';
import { attempt } from '../files/usable-files.ts';
import { listDescendants } from '../process/process-tree.ts';
import { dial } from '../system/dial.ts';

const ACCEPT_LOOK_MS = 20;

/** `fronts` are where the wrapper listens, which may be the same port at another address. */
export async function inspectBackend(to: Address, fronts: readonly AddressInfo[]): Promise<ListenerVerdict | 'none'> {
  if (!(await isListening(to))) return 'none';
  // Nobody can go around a diversion, wherever the program listens.
  if (to.relay) return 'loopback';
  const listeners = await readListeners(to);
  const isOwn = (uid: number): boolean =>
    uid === 0 ||
    uid === process.geteuid?.() ||
    listDescendants().some((pid) => attempt(() => statSync(`/proc/${pid}`).uid) === uid);
  const { path } = to;
  if (path !== undefined) return isOwn(statSync(path).uid) ? 'loopback' : 'foreign';
  const others = listeners.filter(
    (one) => !fronts.some(({ address, port }) => address === one.address && port === one.port),
  );
  return evaluateListeners(
    others.map(({ address, uid }) => ({ address, isOwn: isOwn(uid) })),
    to.host,
  );
}

/** Empty for a Unix socket, or if the kernel's list is hidden. */
async function readListeners({ port, path }: Address): Promise<TcpSocket[]> {
  if (path !== undefined) return [];
  return (await Promise.all([false, true].map((isIPv6) => readTcpListeners(port, isIPv6).catch(() => [])))).flat();
}

/** How many connections the program has not accepted yet. `undefined` if it does not listen, or the list is hidden. */
export async function readBacklog(to: Address): Promise<number | undefined> {
  const own = (await readListeners(to)).filter(({ address }) => ['::', '0.0.0.0', to.host].includes(address));
  return own.length === 0 ? undefined : own.reduce((sum, { queued }) => sum + queued, 0);
}

/**
 * Resolves to whether the program itself takes a connection. The kernel completes one as soon as the port is bound, and
 * gunicorn binds it before it loads the application, which may fail.
 */
export async function acceptsConnection(to: Address, timeoutMs: number): Promise<boolean> {
  // The end of the input makes most servers close the connection, and wakes those that wait for data before they accept.
  const socket = dial(to).on('error', () => undefined);
  socket.end().resume();
  try {
    for (const untilMs = performance.now() + timeoutMs; !socket.destroyed && socket.bytesRead === 0; ) {
      await sleep(ACCEPT_LOOK_MS);
      if (!socket.connecting && (await readBacklog(to)) === 0) break;
      if (performance.now() >= untilMs) return false;
    }
    // A process that exits also ends the connection.
    return await isListening(to);
  } finally {
    socket.destroy();
  }
}

export function isListening(to: Address): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = dial(to).once('connect', () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', () => resolve(false));
  });
}
