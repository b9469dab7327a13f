/**
 * Creates TCP sockets through libc, with options that Node does not offer. A front (the proxy to which the kernel
 * diverts a server's connections) uses them to listen, and to connect from a chosen source address. Constants and
 * structure layouts are those of Linux on x64 and arm64.
 */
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

/**
 * Listens on a free port of 127.0.0.1. If the host has IPv6, the kernel can divert connections of both families to this
 * listener. Throws `run_listen_failed`.
 */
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
 * Begins a connection from `source` to `target` without waiting. Returns its descriptor, or the name of the error.
 *
 * With `isHalfOpen`, the kernel delays the last step of the handshake for 200 ms, and closing the socket sends a reset.
 * If the caller closes the socket in that time, the listening program never learns of the connection.
 */
export function connectFrom(source: Endpoint, target: Endpoint, isHalfOpen = false): number | string {
  const fd = bindSocket(source);
  const name = sockaddrOf(target);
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

/** Returns whether the socket's connection is established. */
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
  const source = sockaddrOf({ address, port: 0 });
  const target = sockaddrOf({ address, port: 9 });
  const chosen = Buffer.alloc(28);
  const fd = libc().socket(source.readUInt16LE(0), SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  // With ip_nonlocal_bind, a successful bind proves nothing, so also connect. For a foreign address, IPv4 then finds no
  // route, and IPv6 chooses another source address.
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
  /** Whether a listener at `::` also accepts IPv4. `undefined` for an MPTCP socket on older kernels. */
  readonly takesBoth: boolean | undefined;
}

/** Returns the options of another process's socket, or `undefined` if the kernel does not reveal it. Needs root. */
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

/**
 * Returns a new socket that is bound to `endpoint`, or the name of the error. It sets `SO_REUSEADDR` because a diverted
 * connection occupies the server's port, and the server can bind that port meanwhile only if both sockets have the
 * option.
 */
function bindSocket(endpoint: Endpoint): number | string {
  const name = sockaddrOf(endpoint);
  const fd = libc().socket(name.readUInt16LE(0), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return lastError();
  libc().setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, ON, 4);
  if (!isIPv4(endpoint.address)) libc().setsockopt(fd, SOL_IPV6, IPV6_V6ONLY, OFF, 4);
  if (libc().bind(fd, name, name.length) === 0) return fd;
  const error = lastError();
  closeSync(fd);
  return error;
}

/** Returns the `sockaddr_in` or `sockaddr_in6` structure for an endpoint. */
function sockaddrOf({ address, port }: Endpoint): Buffer {
  const usesIPv4 = isIPv4(address);
  const name = Buffer.alloc(usesIPv4 ? 16 : 28);
  name.writeUInt16LE(usesIPv4 ? AF_INET : AF_INET6, 0);
  name.writeUInt16BE(port, 2);
  bytesOf(address).copy(name, usesIPv4 ? 4 : 8, usesIPv4 ? 12 : 0);
  return name;
}
