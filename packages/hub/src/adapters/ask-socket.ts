/** Asks a running hub over its operator socket. */
import { request } from 'node:http';
import { limits } from '@rollcall/core/limits';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import { exists } from './inspect-files.ts';

const ANSWER_MAX_BYTES = 67_108_864; // 64 MiB

/** `null` if no hub answers. */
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
