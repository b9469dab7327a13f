/**
 * Implements Unix datagram sockets through libc, because Node lacks them. Rollcall needs them for systemd's `sd_notify`
 * protocol. The constants and struct layouts are those of Linux on x64 and arm64.
 */
import { closeSync } from 'node:fs';
import { libc } from '../system/libc.ts';

export interface Datagram {
  readonly text: string;
  /** The sender's credentials, as the kernel reports them. */
  readonly sender: { readonly pid: number; readonly uid: number };
  /** The open file descriptors that arrived with the message. The receiver must close them. */
  readonly files: readonly number[];
}

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0x800;
const SOCK_CLOEXEC = 0x80000;
const SOL_SOCKET = 1;
const SO_PASSCRED = 16;
const SCM_RIGHTS = 1;
const MSG_CMSG_CLOEXEC = 0x40000000;
const PATH_BYTES = 108;
const MESSAGE_BYTES = 4_096;
/** The size of a `msghdr` followed by one `iovec`. */
const HEADER_BYTES = 72;
/** The size of a `cmsghdr`. */
const CONTROL_HEADER_BYTES = 16;
/** The size of the control message that contains the sender's credentials. */
const SENDER_BYTES = 32;
const MAX_FILES = 253;

/**
 * Returns the descriptor of a nonblocking socket that is bound to `path`, or `undefined` if it cannot be created or
 * bound. A path of the form `@NAME` is in the abstract namespace.
 */
export function bindDatagrams(path: string): number | undefined {
  const address = addressOf(path);
  const fd = libc().socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return undefined;
  const isBound =
    Buffer.byteLength(path) < PATH_BYTES &&
    libc().setsockopt(fd, SOL_SOCKET, SO_PASSCRED, Buffer.from([1, 0, 0, 0]), 4) === 0 &&
    libc().bind(fd, address, address.length) === 0;
  if (isBound) return fd;
  closeSync(fd);
  return undefined;
}

/** Returns the next datagram, cut off at 4,096 bytes, or `undefined` if none is waiting or the call fails. */
export function receiveDatagram(fd: number): Datagram | undefined {
  const { header, data, control } = layOut(0, MESSAGE_BYTES, SENDER_BYTES + CONTROL_HEADER_BYTES + 4 * MAX_FILES);
  const length = Number(libc().recvmsg(fd, header, MSG_CMSG_CLOEXEC));
  if (length < 0) return undefined;
  // The sender's credentials come first. If no descriptors follow, the rest of the buffer stays zero.
  const fileBytes = Math.max(0, control.readUInt32LE(SENDER_BYTES) - CONTROL_HEADER_BYTES);
  const first = SENDER_BYTES + CONTROL_HEADER_BYTES;
  return {
    text: data.toString('latin1', 0, length),
    sender: { pid: control.readInt32LE(CONTROL_HEADER_BYTES), uid: control.readUInt32LE(CONTROL_HEADER_BYTES + 4) },
    files: Array.from({ length: fileBytes / 4 }, (_, at) => control.readInt32LE(first + 4 * at)),
  };
}

/**
 * Sends `text` and the file descriptors `files` to the socket at `path`, and ignores errors. With a socket from
 * `bindDatagrams` it never waits, so the message is lost if the receiver is gone or its queue is full.
 */
export function sendDatagram(fd: number, path: string, text: string, files: readonly number[] = []): void {
  const address = addressOf(path);
  const controlBytes = files.length === 0 ? 0 : CONTROL_HEADER_BYTES + 4 * files.length;
  const { header, name, data, control } = layOut(address.length, text.length, controlBytes);
  address.copy(name);
  data.write(text, 'latin1');
  if (files.length > 0) {
    control.writeUInt32LE(controlBytes, 0);
    control.writeInt32LE(SOL_SOCKET, 8);
    control.writeInt32LE(SCM_RIGHTS, 12);
    for (const [at, file] of files.entries()) control.writeInt32LE(file, CONTROL_HEADER_BYTES + 4 * at);
  }
  libc().sendmsg(fd, header, 0);
}

/** Sends an `sd_notify` message. Does nothing without `NOTIFY_SOCKET`, which systemd sets for `Type=notify`. */
export function notifySystemd(text: string): void {
  const path = process.env['NOTIFY_SOCKET'];
  if (path === undefined) return;
  const fd = libc().socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  sendDatagram(fd, path, text);
  closeSync(fd);
}

function addressOf(path: string): Buffer {
  return Buffer.concat([Buffer.from([AF_UNIX, 0]), Buffer.from(path.replace(/^@/, '\0'))]);
}

/**
 * Builds a `msghdr`, and returns it with views of its address, data and control areas. All of them share one buffer, so
 * that no part is garbage-collected before the system call.
 */
function layOut(
  nameBytes: number,
  dataBytes: number,
  controlBytes: number,
): Record<'header' | 'name' | 'data' | 'control', Buffer> {
  const header = Buffer.from(new ArrayBuffer(HEADER_BYTES + controlBytes + nameBytes + dataBytes));
  let next = HEADER_BYTES;
  /** Writes a pointer and a length at `field`. */
  const point = (field: number, start: number, length: number): void => {
    header.writeBigUInt64LE(libc().addressOf(header) + BigInt(start), field);
    header.writeBigUInt64LE(BigInt(length), field + 8);
  };
  const append = (field: number, length: number): Buffer => {
    if (length > 0) point(field, next, length);
    next += length;
    return header.subarray(next - length, next);
  };
  point(16, 56, 1);
  return { header, control: append(32, controlBytes), name: append(0, nameBytes), data: append(56, dataBytes) };
}
