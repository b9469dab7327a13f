/** Unix datagram sockets, which Node lacks. Layouts are those of Linux on x64 and arm64. */
import { closeSync } from 'node:fs';
import { libc } from '../system/libc.ts';

export interface Datagram {
  readonly text: string;
  /** As the kernel reports it. */
  readonly sender: { readonly pid: number; readonly uid: number };
  /** Open descriptors that came with it. The receiver must close them. */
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
/** The sizes of `msghdr` followed by one `iovec`, of `cmsghdr`, and of the control message with the sender. */
const HEADER_BYTES = 72;
const CONTROL_HEADER_BYTES = 16;
const SENDER_BYTES = 32;
const MAX_FILES = 253;

/** Returns a socket that never blocks, or `undefined` if it cannot bind the path. `@NAME` is in the abstract namespace. */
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

/** Returns `undefined` if none is waiting. */
export function receiveDatagram(fd: number): Datagram | undefined {
  const { header, data, control } = layOut(0, MESSAGE_BYTES, SENDER_BYTES + CONTROL_HEADER_BYTES + 4 * MAX_FILES);
  const length = Number(libc().recvmsg(fd, header, MSG_CMSG_CLOEXEC));
  if (length < 0) return undefined;
  // The sender comes first. Without descriptors, the rest stays zero.
  const fileBytes = Math.max(0, control.readUInt32LE(SENDER_BYTES) - CONTROL_HEADER_BYTES);
  const first = SENDER_BYTES + CONTROL_HEADER_BYTES;
  return {
    text: data.toString('latin1', 0, length),
    sender: { pid: control.readInt32LE(CONTROL_HEADER_BYTES), uid: control.readUInt32LE(CONTROL_HEADER_BYTES + 4) },
    files: Array.from({ length: fileBytes / 4 }, (_, at) => control.readInt32LE(first + 4 * at)),
  };
}

/** Never waits, so the message is lost if the receiver is gone or its queue is full. */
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

/** Does nothing outside a unit with `Type=notify`. */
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

/** One buffer has the `msghdr` and all that it points to, so that no part is collected before the call. */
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
