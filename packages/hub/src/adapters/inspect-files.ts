/** Reads the files and the socket of a hub without changing anything, for `rollcall doctor`. */
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';

export function exists(path: string): boolean {
  return existsSync(path);
}

export function readWhole(path: string): Uint8Array {
  return readFileSync(path);
}

/** Calls `read` with a temporary copy of the database and its WAL. */
export async function withCopy<T>(database: string, read: (copy: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-doctor-'));
  const copy = join(directory, 'hub.db');
  try {
    copyFileSync(database, copy);
    if (existsSync(`${database}-wal`)) copyFileSync(`${database}-wal`, `${copy}-wal`);
    return await read(copy);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const ANSWER_MAX_BYTES = 67_108_864; // 64 MiB

/** Asks a running hub over its operator socket. `null` if no hub answers. */
export async function askSocket<Answer>(socketPath: string, path: string, timeoutMs: number): Promise<Answer | null> {
  if (!exists(socketPath) || Buffer.byteLength(socketPath) > limits.unixSocketPathBytes) return null;
  try {
    const { status, body } = await exchange(request({ socketPath, path }), {
      signal: AbortSignal.timeout(timeoutMs),
      read: (response) => readAnswer(response, ANSWER_MAX_BYTES),
    });
    return status === 200 ? (JSON.parse(Buffer.from(body).toString()) as Answer) : null;
  } catch {
    return null;
  }
}
