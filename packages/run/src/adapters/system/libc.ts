/**
 * Binds the system calls that Node lacks, through `node:ffi`, for `rollcall run` and the other users of this package.
 * The constants and struct layouts are those of Linux on x64 and arm64.
 */
import { constants } from 'node:os';
import { RollcallError } from '@rollcall/core/errors';

interface Libc {
  fcntl(fd: number, command: number, argument: bigint | Buffer): number;
  prctl(option: number, argument: bigint): number;
  signal(signal: number, handler: bigint): bigint;
  waitid(type: number, id: number, info: Buffer, options: number): number;
  sigprocmask(how: number, set: Buffer, before: bigint): number;
  execvp(program: string, argv: Buffer): number;
  socket(domain: number, type: number, protocol: number): number;
  setsockopt(fd: number, level: number, option: number, value: Buffer, length: number): number;
  bind(fd: number, address: Buffer, length: number): number;
  getsockopt(fd: number, level: number, option: number, value: Buffer, length: Buffer): number;
  getsockname(fd: number, address: Buffer, length: Buffer): number;
  dup2(fd: number, to: number): number;
  getrlimit(resource: number, limits: Buffer): number;
  setrlimit(resource: number, limits: Buffer): number;
  memfd_create(name: string, flags: number): number;
  recvmsg(fd: number, message: Buffer, flags: number): bigint;
  sendmsg(fd: number, message: Buffer, flags: number): bigint;
  fanotify_init(flags: number, openFlags: number): number;
  fanotify_mark(group: number, flags: number, mask: bigint, directory: number, path: string): number;
  flistxattr(fd: number, names: Buffer, size: bigint): bigint;
  fgetxattr(fd: number, name: string, value: Buffer, size: bigint): bigint;
  fsetxattr(fd: number, name: string, value: Buffer, size: bigint, flags: number): number;
  fremovexattr(fd: number, name: string): number;
  listen(fd: number, backlog: number): number;
  setns(fd: number, type: number): number;
  connect(fd: number, address: Buffer, length: number): number;
  getpeername(fd: number, address: Buffer, length: Buffer): number;
  mmap(address: bigint, length: bigint, protection: number, flags: number, fd: number, offset: bigint): bigint;
  syscall(call: bigint, first: bigint, second: bigint | Buffer, third: bigint): bigint;
  addressOf(bytes: Buffer): bigint;
  /** Returns a view of the memory at `address`, without copying it. */
  bufferAt(address: bigint, length: number): Buffer;
  readonly errno: Buffer;
}

let loaded: Libc | undefined;
/** Keeps library handles referenced, because their callbacks stop working when they are garbage-collected. */
const libraries: unknown[] = [];

/** Returns the bindings, and loads them on first use. Throws `run_unsupported` without Linux or `node:ffi`. */
export function libc(): Libc {
  if (loaded !== undefined) return loaded;
  const ffi = process.platform === 'linux' ? loadQuietly() : undefined;
  if (ffi === undefined) throw new RollcallError('run_unsupported');
  const { functions } = ffi.dlopen(null, {
    fcntl: { arguments: ['int32', 'int32', 'pointer'], return: 'int32' },
    prctl: { arguments: ['int32', 'uint64'], return: 'int32' },
    signal: { arguments: ['int32', 'pointer'], return: 'pointer' },
    waitid: { arguments: ['int32', 'int32', 'pointer', 'int32'], return: 'int32' },
    sigprocmask: { arguments: ['int32', 'pointer', 'pointer'], return: 'int32' },
    execvp: { arguments: ['string', 'pointer'], return: 'int32' },
    socket: { arguments: ['int32', 'int32', 'int32'], return: 'int32' },
    setsockopt: { arguments: ['int32', 'int32', 'int32', 'pointer', 'int32'], return: 'int32' },
    bind: { arguments: ['int32', 'pointer', 'int32'], return: 'int32' },
    getsockopt: { arguments: ['int32', 'int32', 'int32', 'pointer', 'pointer'], return: 'int32' },
    getsockname: { arguments: ['int32', 'pointer', 'pointer'], return: 'int32' },
    dup2: { arguments: ['int32', 'int32'], return: 'int32' },
    getrlimit: { arguments: ['int32', 'pointer'], return: 'int32' },
    setrlimit: { arguments: ['int32', 'pointer'], return: 'int32' },
    memfd_create: { arguments: ['string', 'uint32'], return: 'int32' },
    recvmsg: { arguments: ['int32', 'pointer', 'int32'], return: 'int64' },
    sendmsg: { arguments: ['int32', 'pointer', 'int32'], return: 'int64' },
    fanotify_init: { arguments: ['uint32', 'uint32'], return: 'int32' },
    fanotify_mark: { arguments: ['int32', 'uint32', 'uint64', 'int32', 'string'], return: 'int32' },
    flistxattr: { arguments: ['int32', 'pointer', 'uint64'], return: 'int64' },
    fgetxattr: { arguments: ['int32', 'string', 'pointer', 'uint64'], return: 'int64' },
    fsetxattr: { arguments: ['int32', 'string', 'pointer', 'uint64', 'int32'], return: 'int32' },
    fremovexattr: { arguments: ['int32', 'string'], return: 'int32' },
    setns: { arguments: ['int32', 'int32'], return: 'int32' },
    listen: { arguments: ['int32', 'int32'], return: 'int32' },
    connect: { arguments: ['int32', 'pointer', 'int32'], return: 'int32' },
    getpeername: { arguments: ['int32', 'pointer', 'pointer'], return: 'int32' },
    mmap: { arguments: ['pointer', 'uint64', 'int32', 'int32', 'int32', 'int64'], return: 'int64' },
    syscall: { arguments: ['int64', 'int64', 'pointer', 'int64'], return: 'int64' },
    __errno_location: { arguments: [], return: 'pointer' },
  });
  const bufferAt = (address: bigint, length: number): Buffer => ffi.toBuffer(address, length, false);
  loaded = { ...functions, addressOf: ffi.getRawPointer, bufferAt, errno: bufferAt(functions.__errno_location(), 4) };
  return loaded;
}

/** Returns the name of the current `errno`, such as `EPERM`. Call it directly after the system call that failed. */
export function lastError(): string {
  const number = libc().errno.readInt32LE(0);
  return Object.entries(constants.errno).find(([, one]) => one === number)?.[0] ?? `error ${number}`;
}

/**
 * Unblocks all signals. With `--disable-sigusr1`, Node blocks SIGUSR1, and a program that replaces this process would
 * inherit that mask.
 */
export function unblockSignals(): void {
  libc().sigprocmask(SIG_SETMASK, Buffer.alloc(128), 0n);
}

/**
 * Calls `handle` whenever one of the numbered signals arrives, until the process exits. Throws `run_unsupported`
 * without `node:ffi`. It registers directly with libuv, because `process.on` supports only signals that have a name.
 */
export function onSignalNumbers(signals: readonly number[], handle: (signal: number) => void): void {
  const ffi = loadQuietly();
  if (ffi === undefined) throw new RollcallError('run_unsupported');
  const { lib, functions } = ffi.dlopen(null, {
    calloc: { arguments: ['uint64', 'uint64'], return: 'pointer' },
    uv_handle_size: { arguments: ['int32'], return: 'uint64' },
    uv_default_loop: { arguments: [], return: 'pointer' },
    uv_signal_init: { arguments: ['pointer', 'pointer'], return: 'int32' },
    uv_signal_start: { arguments: ['pointer', 'pointer', 'int32'], return: 'int32' },
  });
  libraries.push(lib);
  // A native callback must not throw, so `handle` runs outside it.
  const callback = lib.registerCallback({ arguments: ['pointer', 'int32'], return: 'void' }, (_, signal) => {
    setImmediate(handle, signal);
  });
  for (const signal of signals) {
    const watcher = functions.calloc(1n, functions.uv_handle_size(UV_SIGNAL));
    if (functions.uv_signal_init(functions.uv_default_loop(), watcher) === 0)
      functions.uv_signal_start(watcher, callback, signal);
  }
}

/**
 * Returns `node:ffi`, or `undefined` if this Node lacks it. Suppresses the warning that the module is experimental,
 * which cron would mail after each run.
 */
function loadQuietly(): typeof import('node:ffi') | undefined {
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => undefined;
  try {
    return process.getBuiltinModule('node:ffi') as typeof import('node:ffi') | undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}

const SIG_SETMASK = 2;
const UV_SIGNAL = 16;
export const F_DUPFD = 0;
export const F_SETFD = 2;
export const F_GETFL = 3;
export const F_SETFL = 4;
export const F_OFD_GETLK = 36;
export const F_OFD_SETLK = 37;
export const F_DUPFD_CLOEXEC = 1_030;
export const MFD_CLOEXEC = 1;
/**
 * The lowest number for Rollcall's own file descriptors. It is above those that shell scripts use, such as 9 and 200.
 */
export const FIRST_OWN_FD = 300n;
export const SIG_DFL = 0n;
