/** Opens the connection of a plain HTTP probe. Without TLS, only the kernel can tell who is at the other end. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect, type Socket, SocketAddress } from 'node:net';
import { endianness } from 'node:os';
import { RollcallError } from '@rollcall/core/errors';
import { isTrustedListener } from '@rollcall/core/rotation';
import type { ServiceConfig } from '@rollcall/protocol';
import { isPrivilegedPort } from './privileged-port.ts';
import { systemAccounts } from './system-accounts.ts';

/** Rejects with `service_user_untrusted`, or with the error of the socket. */
export async function connectToService({ probeUrl, probeUser }: ServiceConfig, signal: AbortSignal): Promise<Socket> {
  const url = new URL(probeUrl);
  const port = Number(url.port || 80);
  const before = await readSockets(port);
  const socket = connect({ host: url.hostname.replaceAll(/[[\]]/g, ''), port, signal }).on('error', () => undefined);
  try {
    await once(socket, 'connect');
    const address = unmapped(socket.remoteAddress ?? '');
    const own = { address: unmapped(socket.localAddress ?? ''), port: socket.localPort };
    const after = await readSockets(port);
    const peer = after.find(
      (row) => row.address === address && row.remote.address === own.address && row.remote.port === own.port,
    );
    // A connection that is already reset has no remote address, and must not pass as one to another host.
    const isLocal = peer !== undefined || address === '' || address === own.address || address.startsWith('127.');
    if (process.platform !== 'linux' || !isLocal) return socket;

    const found = {
      address,
      isPrivileged: await isPrivilegedPort(port),
      listenersBefore: before.filter(({ isListening }) => isListening),
      listenersAfter: after.filter(({ isListening }) => isListening),
      peerUid: peer?.uid,
    };
    const probeUid = probeUser === undefined ? undefined : await uidOf(probeUser);
    if (!isTrustedListener(found, { agentUid: process.geteuid?.() ?? 0, probeUid }))
      throw new RollcallError('service_user_untrusted');
    if (socket.destroyed) throw socket.errored ?? new Error('the service closed the connection');
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Not cached, because the id of a DynamicUser can change at each start. */
async function uidOf(user: string): Promise<number | null> {
  return /^\d+$/.test(user) ? Number(user) : ((await systemAccounts.userId(user)) ?? null);
}

/** A table that cannot be read has no listeners, so the probe is refused. A host without IPv6 has no tcp6. */
async function readSockets(port: number) {
  const read = (table: string) => readFile(`/proc/net/${table}`, 'latin1').catch(() => '');
  const tables = await Promise.all([read('tcp'), read('tcp6')]);
  const hexPort = port.toString(16).toUpperCase().padStart(4, '0');
  const rows = tables.join('').matchAll(new RegExp(`^ *\\d+: (\\w+:${hexPort} .*)`, 'gm'));
  return Array.from(rows, ([, row = '']) => {
    const [local = '', remote = '', state, , , , uid, , inode = ''] = row.split(/ +/);
    const { address } = parseEndpoint(local);
    return { address, remote: parseEndpoint(remote), isListening: state === LISTEN, uid: Number(uid), inode };
  });
}

const LISTEN = '0A';

/** The kernel prints an address as 32-bit words in the byte order of the machine. */
function parseEndpoint(text: string): { readonly address: string; readonly port: number } {
  const [hex = '', port = ''] = text.split(':');
  const bytes = Buffer.from(hex, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const address =
    bytes.length === 4
      ? bytes.join('.')
      : new SocketAddress({ family: 'ipv6', address: bytes.toString('hex').replaceAll(/(.{4})(?!$)/g, '$1:') }).address;
  return { address: unmapped(address), port: Number.parseInt(port, 16) };
}

function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
