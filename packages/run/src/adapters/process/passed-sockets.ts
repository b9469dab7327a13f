/** The sockets that systemd passed to the wrapper. Layouts are those of Linux on x64 and arm64. */
import { closeSync } from 'node:fs';
import { SocketAddress } from 'node:net';
import type { Port } from '../../plan.ts';
import { F_DUPFD_CLOEXEC, libc } from '../system/libc.ts';

const FIRST_FD = 3;
const AF_INET = 2;
const AF_INET6 = 10;
const SOL_SOCKET = 1;
const SO_ACCEPTCONN = 30;
const ALL_ADDRESSES = [undefined, '0.0.0.0', '::'];

/**
 * Returns the descriptor of the socket that occupies `listen`, and hides that socket from the program. Takes none of
 * several, because callers of the others would bypass the wrapper.
 */
export function takePassedSocket(listen: Port['listen']): number | undefined {
  const { env } = process;
  const count = env['LISTEN_PID'] === `${process.pid}` ? Number(env['LISTEN_FDS']) : 0;
  const passed = Array.from({ length: count }, (_, at) => FIRST_FD + at);
  const [fd, ...others] = passed.filter((one) => occupies(one, listen));
  if (fd === undefined || others.length > 0) return undefined;
  const taken = libc().fcntl(fd, F_DUPFD_CLOEXEC, BigInt(FIRST_FD + count));
  if (taken < 0) return undefined;
  // The program expects its sockets without a gap.
  for (const later of passed.filter((one) => one > fd)) libc().dup2(later, later - 1);
  closeSync(FIRST_FD + count - 1);
  env['LISTEN_FDS'] = `${count - 1}`;
  const names = env['LISTEN_FDNAMES']?.split(':');
  if (names !== undefined) env['LISTEN_FDNAMES'] = names.toSpliced(fd - FIRST_FD, 1).join(':');
  if (count === 1) for (const name of ['LISTEN_PID', 'LISTEN_FDS', 'LISTEN_FDNAMES']) delete env[name];
  return taken;
}

function occupies(fd: number, { host, port }: Port['listen']): boolean {
  const bound = readListener(fd);
  if (bound?.port !== port) return false;
  return bound.address === host || [bound.address, host].some((one) => ALL_ADDRESSES.includes(one));
}

/** `undefined` for anything but a socket that accepts IP connections. */
function readListener(fd: number): SocketAddress | undefined {
  const accepts = Buffer.alloc(4);
  const name = Buffer.alloc(128);
  libc().getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, accepts, Buffer.from([accepts.length, 0, 0, 0]));
  if (accepts[0] !== 1 || libc().getsockname(fd, name, Buffer.from([name.length, 0, 0, 0])) !== 0) return undefined;
  const family = name.readUInt16LE(0);
  const port = name.readUInt16BE(2);
  if (family === AF_INET) return new SocketAddress({ address: name.subarray(4, 8).join('.'), port });
  if (family !== AF_INET6) return undefined;
  const address = name.toString('hex', 8, 24).replaceAll(/.{4}(?!$)/g, '$&:');
  return new SocketAddress({ address, port, family: 'ipv6' });
}
