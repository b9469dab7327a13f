/** Reads input files up to a size limit. The path `-` means standard input. */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { decodeLossyText, isStandardInput, tooLarge, unreadableFile, whyNotText } from '@rollcall/core/text';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';

/** A group is a deliberate choice, such as that of the daemon which reads the file. */
const READABLE_BY_OTHERS = 0o004;

/** Reads a file that contains a secret, and warns if other users can read it. */
export async function readSecretFile(
  context: Pick<Context, 'io' | 'progress'>,
  path: string,
  maxBytes: number = limits.secretFileMaxBytes,
): Promise<Uint8Array> {
  const { io } = context;
  if (isStandardInput(path) && io.stdin.isTerminal) {
    throw usageError(
      'cannot read a secret from a terminal, which would display it',
      'Redirect standard input (`… < FILE`), or pass a file name.',
    );
  }
  return attempt(path, maxBytes, async () => {
    if (isStandardInput(path)) return io.stdin.read(maxBytes);
    const { kind, mode } = await io.files.stat(path);
    if (kind === 'file' && (mode & READABLE_BY_OTHERS) !== 0)
      context.progress(
        `note: other users can read ${path}; unless a program needs it, run chmod 600 on it or delete it`,
      );
    return io.files.read(path, maxBytes);
  });
}

export async function readSecretText(context: Pick<Context, 'io' | 'progress'>, path: string): Promise<string> {
  return textOf(path, await readSecretFile(context, path));
}

export async function readPlainText(context: Pick<Context, 'io'>, path: string, maxBytes: number): Promise<string> {
  return textOf(path, await readPlainFile(context, path, maxBytes));
}

export function readPlainFile({ io }: Pick<Context, 'io'>, path: string, maxBytes: number): Promise<Uint8Array> {
  return attempt(path, maxBytes, async () => {
    if (isStandardInput(path)) return io.stdin.read(maxBytes);
    if ((await io.files.stat(path)).size > maxBytes) throw tooLarge();
    return io.files.read(path, maxBytes);
  });
}

/** For a file of any size. */
export async function* streamFile({ io }: Pick<Context, 'io'>, path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* io.files.stream(path === '-' ? '/dev/stdin' : path);
  } catch (error) {
    throw unreadableFile(path, error, 0);
  }
}

/** Keeps a search of a missing directory from reporting that it found no copies. */
export async function assertReadable({ io }: Pick<Context, 'io'>, path: string): Promise<void> {
  await attempt(path, 0, () => io.files.stat(path));
}

async function attempt<T>(path: string, maxBytes: number, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    throw unreadableFile(path, error, maxBytes);
  }
}

function textOf(file: string, bytes: Uint8Array): string {
  const text = decodeLossyText(bytes);
  if (text !== undefined) return text;
  throw new RollcallError('malformed_file', {
    file,
    reason: whyNotText(bytes),
    hint: 'Check that this is the right file.',
  });
}
