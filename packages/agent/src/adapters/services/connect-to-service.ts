/** Opens the connection of a plain HTTP probe. Without TLS, only the kernel can tell who is at the other end. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import { isTrustedListener } from '@rollcall/core/rotation';
import type { ServiceConfig } from '@rollcall/protocol';
import { readTcpListeners, readTcpSockets, type TcpSocket, unmapped } from '@rollcall/protocol/internal/tcp-sockets';
import { isPrivilegedPort } from '../sockets/privileged-port.ts';
import { systemAccounts } from '../system/system-accounts.ts';

/** Within one probe, the listeners after a connection also serve as those before the next. */
const RECENT_MS = 1_000;
const recent = new Map<number, { readonly listeners: readonly TcpSocket[]; readonly atMs: number }>();

/** Rejects with `service_user_untrusted`, or with the error of the socket. */
export async function connectToService(service: ServiceConfig, signal: AbortSignal): Promise<Socket> {
  const url = new URL(service.probeUrl);
  const port = Number(url.port || 80);
  const connectIfTrusted = async (before: readonly TcpSocket[]): Promise<Socket | undefined> => {
    const socket = connect({ host: url.hostname.replaceAll(/[[\]]/g, ''), port, signal }).on('error', () => undefined);
    try {
      await once(socket, 'connect');
      const atMs = performance.now();
      const listeners = await verifyListeners(socket, port, before, service.probeUser);
      if (listeners === undefined) return void socket.destroy();
      if (socket.destroyed) throw socket.errored ?? new Error('the service closed the connection');
      recent.set(port, { listeners, atMs });
      return socket;
    } catch (error) {
      socket.destroy();
      throw error;
    }
  };
  const known = recent.get(port);
  const isRecent = known !== undefined && performance.now() - known.atMs < RECENT_MS;
  // The service may have restarted since, so only new lists can refuse it.
  const socket =
    (isRecent ? await connectIfTrusted(known.listeners) : undefined) ??
    (await connectIfTrusted([...(await readListeners(port, false)), ...(await readListeners(port, true))]));
  if (socket === undefined) throw new RollcallError('service_user_untrusted');
  return socket;
}

/** Returns the listeners on the port, or `undefined` if an untrusted user of this host may have the other end. */
async function verifyListeners(
  socket: Socket,
  port: number,
  listenersBefore: readonly TcpSocket[],
  probeUser: string | undefined,
): Promise<readonly TcpSocket[] | undefined> {
  if (process.platform !== 'linux') return [];
  const address = unmapped(socket.remoteAddress ?? '');
  const own = { address: unmapped(socket.localAddress ?? ''), port: socket.localPort };
  const probeUid = probeUser === undefined ? undefined : await uidOf(probeUser);
  const users = { agentUid: process.geteuid?.() ?? 0, probeUid };
  const isTrusted = (listenersAfter: readonly TcpSocket[], isPrivileged = false, peerUid?: number): boolean =>
    isTrustedListener({ address, isPrivileged, listenersBefore, listenersAfter, peerUid }, users);

  // Listing the connections is slow, and the listeners usually suffice.
  const isIPv6 = address.includes(':');
  // A listener on `::` may accept IPv4 connections too, so its user must also be trusted.
  const dualStack = isIPv6 ? [] : listenersBefore.filter((listener) => listener.address === '::');
  const current = [...(await readListeners(port, isIPv6)), ...dualStack];
  if ((address !== '' && isTrusted(current)) || isTrusted([], await isPrivilegedPort(port))) return current;

  const all = await readTcpSockets(port).catch(() => []);
  const listeners = all.filter(({ isListening }) => isListening);
  const peer = all.find(
    (row) => row.address === address && row.remote.address === own.address && row.remote.port === own.port,
  );
  // A connection that is already reset has no remote address, and must not pass as one to another host.
  const isLocal = peer !== undefined || address === '' || address === own.address || address.startsWith('127.');
  return !isLocal || isTrusted(listeners, false, peer?.uid) ? listeners : undefined;
}

/** Not cached, because the id of a DynamicUser can change at each start. */
async function uidOf(user: string): Promise<number | null> {
  return /^\d+$/.test(user) ? Number(user) : ((await systemAccounts.userId(user)) ?? null);
}

/** A table that cannot be read has no listeners, so the probe is refused. */
function readListeners(port: number, isIPv6: boolean): Promise<readonly TcpSocket[]> {
  return readTcpListeners(port, isIPv6).catch(() => []);
}
