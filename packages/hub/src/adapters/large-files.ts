/** Files that are read and written in pieces, because they may not fit in memory. */

import { open } from 'node:fs/promises';
import { RollcallError } from '@rollcall/core/errors';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { systemWrites } from '@rollcall/protocol/internal/system-writes';

/** Creates or replaces `file` atomically. `verify` gets the path of the complete temporary file, and may throw. */
export async function replaceFile(
  file: string,
  pieces: AsyncIterable<Uint8Array> | Uint8Array,
  verify?: (temporary: string) => Promise<void>,
): Promise<void> {
  try {
    const how = { temporary: `${file}.partial`, ...(verify && { beforeRename: verify }) };
    await replaceAtomically(systemWrites, file, pieces, how);
  } catch (error) {
    throw asWriteError(file, error);
  }
}

/** Translates the error of a system call, and returns other errors unchanged. */
export function asWriteError(file: string, error: unknown): unknown {
  const { code = '', syscall } = error as NodeJS.ErrnoException;
  if (syscall === undefined) return error;
  const hint = 'Check the free space, owner and mode of the directory, then repeat the command.';
  return new RollcallError(
    code === 'ENOSPC' ? 'disk_full' : 'file_unwritable',
    { file, reason: code, hint },
    { cause: error },
  );
}

export interface OpenFile {
  readonly path: string;
  /** Returns fewer than `length` bytes only at the end of the file. */
  read(position: number, length: number): Promise<Buffer>;
}

/** All reads in `use` see one file, even if it is replaced meanwhile. Throws `file_unreadable`. */
export async function withOpenFile<T>(file: string, use: (opened: OpenFile) => Promise<T>): Promise<T> {
  const fail = (cause: NodeJS.ErrnoException): never => {
    throw new RollcallError('file_unreadable', { file, reason: cause.code ?? '' }, { cause });
  };
  const handle = await open(file, 'r').catch(fail);
  const read: OpenFile['read'] = async (position, length) => {
    const { size } = await handle.stat();
    const buffer = Buffer.alloc(Math.max(0, Math.min(length, size - position)));
    const { bytesRead } = await handle.read({ buffer, position });
    return buffer.subarray(0, bytesRead);
  };
  try {
    return await use({ path: file, read: (position, length) => read(position, length).catch(fail) });
  } finally {
    await handle.close().catch(fail);
  }
}

export function readRange(file: string, position: number, length: number): Promise<Buffer> {
  return withOpenFile(file, (opened) => opened.read(position, length));
}
