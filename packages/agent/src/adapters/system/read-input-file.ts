/** Reads an input file, or standard input for `-`. Follows symlinks, because mounted secrets often use them. */
import type { Stats } from 'node:fs';
import { open } from 'node:fs/promises';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { isStandardInput, readAtMost, unreadableFile } from '@rollcall/core/text';

/** Throws `file_unreadable` or `too_large`. Errors never include the file's content. */
export async function readInputFile(path: string, maxBytes: number = limits.secretFileMaxBytes): Promise<Uint8Array> {
  if (!isStandardInput(path)) return readFileStream(path, maxBytes);
  return readAtMost(process.stdin, maxBytes).catch((error: unknown) => {
    throw failure(path, error, maxBytes);
  });
}

/** Also throws `release_key_unsafe`, because a user who can add a key can sign code that the agent runs. */
export function readReleaseKeyFile(file: string): Promise<Uint8Array> {
  return readFileStream(file, limits.secretFileMaxBytes, ({ uid, mode }) => {
    if ((uid === 0 || uid === process.getuid?.()) && (mode & 0o022) === 0) return;
    throw new RollcallError('release_key_unsafe', { file, owner: uid, mode: (mode & 0o777).toString(8) });
  });
}

/** `check` sees the opened file, so replacing the path cannot bypass it. */
async function readFileStream(path: string, maxBytes: number, check?: (stat: Stats) => void): Promise<Uint8Array> {
  try {
    const handle = await open(path, 'r');
    try {
      check?.(await handle.stat());
      return await readAtMost(handle.createReadStream(), maxBytes);
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw error instanceof RollcallError ? error : failure(path, error, maxBytes);
  }
}

function failure(path: string, error: unknown, maxBytes: number): RollcallError {
  const cause = (error as { readonly code?: string }).code ?? 'unknown';
  const { code, details } = unreadableFile(path, error, maxBytes);
  return new RollcallError(cause === 'EFBIG' ? 'too_large' : code, { ...details, cause }, { cause: error });
}
