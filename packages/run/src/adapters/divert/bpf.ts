/** The system call `bpf`. Numbers and layouts are those of linux/bpf.h. Each function throws `front_unsupported` or `front_memory_limit`. */
import { RollcallError } from '@rollcall/core/errors';
import { assemble, type Code } from '../../divert/bpf-code.ts';
import { lastError, libc } from '../system/libc.ts';
import { findMemoryLimitKib } from './memory-limit.ts';

const COMMANDS = { MAP_CREATE: 0, MAP_UPDATE_ELEM: 2, PROG_LOAD: 5, OBJ_PIN: 6, OBJ_GET: 7, LINK_CREATE: 28 } as const;
/** The type of each program, and of its attachment. */
const HOOKS = { divert: [30, 36], peer4: [18, 29], peer6: [18, 30] } as const;
const ARRAY = 2;
const SOCKMAP = 15;
const MMAPABLE = 1_024;
const READ_WRITE = 3;
const SHARED = 1;
const PRIVATE = 2;
const FIXED = 0x10;
const ANONYMOUS = 0x20;
const ATTRIBUTE_BYTES = 72;

export type Hook = keyof typeof HOOKS;

export function createTable(entries: number, entryBytes: number): number {
  return bpf('MAP_CREATE', { 0: ARRAY, 4: 4, 8: entryBytes, 12: entries, 16: MMAPABLE });
}

/** Writes to the result need no system call, and so no privilege. */
export function mapTable(table: number, bytes: number): Buffer {
  const address = libc().mmap(0n, BigInt(bytes), READ_WRITE, SHARED, table, 0n);
  if (address === -1n) throw new RollcallError('front_unsupported', { cause: `mmap: ${lastError()}` });
  return libc().bufferAt(address, bytes);
}

/** Lets the kernel free the table. Ordinary memory takes its place, so that a late write does no harm. */
export function unmapTable(table: Buffer): void {
  libc().mmap(libc().addressOf(table), BigInt(table.length), READ_WRITE, PRIVATE | FIXED | ANONYMOUS, -1, 0n);
}

/** The sockets must listen. The map has one further, empty entry. */
export function createSocketMap(sockets: readonly number[]): number {
  const map = bpf('MAP_CREATE', { 0: SOCKMAP, 4: 4, 8: 4, 12: sockets.length + 1 });
  const bytesOf = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer);
  for (const [at, socket] of sockets.entries()) bpf('MAP_UPDATE_ELEM', { 0: map, 8: bytesOf(at), 16: bytesOf(socket) });
  return map;
}

export function loadProgram(hook: Hook, code: Code): number {
  const [type, attachment] = HOOKS[hook];
  const bytes = assemble(code);
  return bpf('PROG_LOAD', { 0: type, 4: bytes.length / 8, 8: bytes, 16: textOf('Apache-2.0'), 68: attachment });
}

/** The program runs for as long as the result is open or pinned. */
export function attach(hook: Hook, program: number, target: number): number {
  return bpf('LINK_CREATE', { 0: program, 4: target, 8: HOOKS[hook][1] });
}

export function pin(object: number, path: string): void {
  bpf('OBJ_PIN', { 0: textOf(path), 8: object });
}

export function openPinned(path: string): number {
  return bpf('OBJ_GET', { 0: textOf(path) });
}

const textOf = (text: string): Buffer => Buffer.from(`${text}\0`);

/** `fields` are by offset. One buffer has them and all that they point to, so that no part is collected before the call. */
function bpf(command: keyof typeof COMMANDS, fields: Readonly<Record<number, number | Buffer>>): number {
  const pointed = Object.values(fields).reduce<number>((sum, one) => sum + (Buffer.isBuffer(one) ? one.length : 0), 0);
  const block = Buffer.from(new ArrayBuffer(ATTRIBUTE_BYTES + pointed));
  let next = ATTRIBUTE_BYTES;
  for (const [offset, value] of Object.entries(fields)) {
    if (typeof value === 'number') block.writeUInt32LE(value, Number(offset));
    else {
      block.writeBigUInt64LE(libc().addressOf(block) + BigInt(next), Number(offset));
      next += value.copy(block, next);
    }
  }
  const number = process.arch === 'arm64' ? 280n : 321n;
  const result = Number(libc().syscall(number, BigInt(COMMANDS[command]), block, BigInt(ATTRIBUTE_BYTES)));
  if (result >= 0) return result;
  const error = lastError();
  const cause = `bpf ${command}: ${error}`;
  const allocates = command === 'MAP_CREATE' || command === 'PROG_LOAD';
  const limitKib = allocates && error === 'EPERM' ? findMemoryLimitKib() : undefined;
  if (limitKib === undefined) throw new RollcallError('front_unsupported', { cause });
  throw new RollcallError('front_memory_limit', { cause: `${cause} with a locked-memory limit of ${limitKib} KiB` });
}
