/** Reads input files up to a size limit. The path `-` means standard input. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { usageError } from './usage-error.ts';
import type { Context } from './verb.ts';

const READABLE_BY_OTHERS = 0o077;

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
  ENOTDIR: 'a path component is not a directory',
};

/** Reads a file that contains a secret, and warns if other users can read it. */
export async function readSecretFile(context: Pick<Context, 'io' | 'progress'>, path: string): Promise<Uint8Array> {
  const { io } = context;
  if (path === '-' && io.stdin.isTerminal) {
    throw usageError(
      'cannot read a secret from a terminal, which would display it',
      'Redirect standard input (`… < FILE`), or pass a file name.',
    );
  }
  return attempt(path, limits.secretFileMaxBytes, async () => {
    if (path === '-') return io.stdin.read(limits.secretFileMaxBytes);
    const { mode } = await io.files.stat(path);
    if ((mode & READABLE_BY_OTHERS) !== 0)
      context.progress(`note: other users can read ${path}; run chmod 600 on it, or delete it when you are done`);
    return io.files.read(path, limits.secretFileMaxBytes);
  });
}

export function readPlainFile({ io }: Pick<Context, 'io'>, path: string, maxBytes: number): Promise<Uint8Array> {
  return attempt(path, maxBytes, () => (path === '-' ? io.stdin.read(maxBytes) : io.files.read(path, maxBytes)));
}

/** For a file of any size. */
export async function* streamFile({ io }: Pick<Context, 'io'>, path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* io.files.stream(path === '-' ? '/dev/stdin' : path);
  } catch (error) {
    throw unreadable(path, 0, error);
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
    throw unreadable(path, maxBytes, error);
  }
}

function unreadable(path: string, maxBytes: number, error: unknown): RollcallError {
  const code = (error as NodeJS.ErrnoException).code ?? '';
  const reason =
    code === 'EFBIG'
      ? `it has more than ${maxBytes} bytes`
      : (reasons[code] ?? `system error ${code || 'without a code'}`);
  const file = path === '-' ? 'standard input' : path;
  return new RollcallError('file_unreadable', { file, reason }, { cause: error });
}
