/** TCP sockets with options that Node does not offer. Layouts are those of Linux on x64 and arm64. */
import { closeSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import { bytesOf, type Endpoint } from '../../divert/slots.ts';
import { lastError, libc } from '../system/libc.ts';

const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_STREAM = 1;
const SOCK_NONBLOCK = 0x800;
const SOCK_CLOEXEC = 0x80000;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const SO_BINDTODEVICE = 25;
const SOL_IPV6 = 41;
const IPV6_V6ONLY = 26;
const SOCK_DGRAM = 2;
const SO_ERROR = 4;
const SO_LINGER = 13;
const SOL_TCP = 6;
const TCP_DEFER_ACCEPT = 9;
const PIDFD_OPEN = 434n;
const PIDFD_GETFD = 438n;
const ON = Buffer.from([1, 0, 0, 0]);
const OFF = Buffer.alloc(4);
const BACKLOG = 4_096;

export interface Listener {
  readonly fd: number;
  readonly port: number;
}

/** Listens at a free port of 127.0.0.1. Where the host has IPv6, the kernel can give it connections of both families. */
export function openListener(): Listener {
  const fd = ['::ffff:127.0.0.1', '127.0.0.1'].reduce<number | string>(
    (found, address) => (typeof found === 'number' ? found : bindSocket({ address, port: 0 })),
    '',
  );
  if (typeof fd === 'string') throw new RollcallError('run_listen_failed', { cause: fd });
  const name = Buffer.alloc(28);
  if (libc().listen(fd, BACKLOG) !== 0 || libc().getsockname(fd, name, Buffer.from([28, 0, 0, 0])) !== 0)
    throw new RollcallError('run_listen_failed', { cause: lastError() });
  return { fd, port: name.readUInt16BE(2) };
}

/**
 * Returns the descriptor of a connection that has begun, or the name of the error. It never waits.
 *
 * With `isHalfOpen`, the kernel delays the last step of the handshake for 200 ms, and closing the socket sends a reset.
 * If the caller closes it in that time, the listening program never learns of the connection.
 */
export function connectFrom(source: Endpoint, target: Endpoint, isHalfOpen = false): number | string {
  const fd = bindSocket(source);
  const name = nameOf(target);
  if (typeof fd === 'number' && isHalfOpen) {
    libc().setsockopt(fd, SOL_TCP, TCP_DEFER_ACCEPT, ON, 4);
    libc().setsockopt(fd, SOL_SOCKET, SO_LINGER, Buffer.concat([ON, OFF]), 8);
  }
  if (typeof fd === 'string' || libc().connect(fd, name, name.length) === 0) return fd;
  const error = lastError();
  if (error === 'EINPROGRESS') return fd;
  closeSync(fd);
  return error;
}

export function isConnected(fd: number): boolean {
  return libc().getpeername(fd, Buffer.alloc(28), Buffer.from([28, 0, 0, 0])) === 0;
}

/** Returns whether the connection has been refused or reset, and clears that error. */
export function hasFailed(fd: number): boolean {
  const error = Buffer.alloc(4);
  libc().getsockopt(fd, SOL_SOCKET, SO_ERROR, error, Buffer.from([4, 0, 0, 0]));
  return error.some(Boolean);
}

/** Returns whether the kernel routes this address to this host. It sends nothing. */
export function isLocalAddress(address: string): boolean {
  const source = nameOf({ address, port: 0 });
  const target = nameOf({ address, port: 9 });
  const chosen = Buffer.alloc(28);
  const fd = libc().socket(source.readUInt16LE(0), SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  // A bind alone proves nothing with ip_nonlocal_bind. IPv4 has no route from a foreign address, and IPv6 chooses another source.
  const isRouted =
    (!isIPv4(address) || libc().bind(fd, source, source.length) === 0) &&
    libc().connect(fd, target, target.length) === 0 &&
    libc().getsockname(fd, chosen, Buffer.from([28, 0, 0, 0])) === 0;
  closeSync(fd);
  return isRouted && (isIPv4(address) || chosen.subarray(8, 24).equals(bytesOf(address)));
}

export interface ListenerOptions {
  readonly reusesAddress: boolean;
  readonly hasDevice: boolean;
  /** At the address `::`, it also takes connections of IPv4. Older kernels do not tell that for a socket with MPTCP. */
  readonly takesBoth: boolean | undefined;
}

/** Reads the options of another process's socket, which needs root. `undefined` if the kernel does not show it. */
export function readListenerOptions(pid: number, fd: number): ListenerOptions | undefined {
  const owner = Number(libc().syscall(PIDFD_OPEN, BigInt(pid), 0n, 0n));
  if (owner < 0) return undefined;
  const copy = Number(libc().syscall(PIDFD_GETFD, BigInt(owner), BigInt(fd), 0n));
  closeSync(owner);
  if (copy < 0) return undefined;
  const isSet = (level: number, option: number): boolean | undefined => {
    const value = Buffer.alloc(16);
    const isHidden = libc().getsockopt(copy, level, option, value, Buffer.from([16, 0, 0, 0])) !== 0;
    return isHidden ? undefined : value.some(Boolean);
  };
  const isOnlyIPv6 = isSet(SOL_IPV6, IPV6_V6ONLY);
  const options = {
    reusesAddress: isSet(SOL_SOCKET, SO_REUSEADDR) === true,
    hasDevice: isSet(SOL_SOCKET, SO_BINDTODEVICE) === true,
    takesBoth: isOnlyIPv6 === undefined ? undefined : !isOnlyIPv6,
  };
  closeSync(copy);
  return options;
}

/** A diverted connection occupies the server's port. Only with `SO_REUSEADDR` on both can the server bind it meanwhile. */
function bindSocket(endpoint: Endpoint): number | string {
  const name = nameOf(endpoint);
  const fd = libc().socket(name.readUInt16LE(0), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return lastError();
  libc().setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, ON, 4);
  if (!isIPv4(endpoint.address)) libc().setsockopt(fd, SOL_IPV6, IPV6_V6ONLY, OFF, 4);
  if (libc().bind(fd, name, name.length) === 0) return fd;
  const error = lastError();
  closeSync(fd);
  return error;
}

function nameOf({ address, port }: Endpoint): Buffer {
  const isShort = isIPv4(address);
  const name = Buffer.alloc(isShort ? 16 : 28);
  name.writeUInt16LE(isShort ? AF_INET : AF_INET6, 0);
  name.writeUInt16BE(port, 2);
  bytesOf(address).copy(name, isShort ? 4 : 8, isShort ? 12 : 0);
  return name;
}
