/** Binds listeners to their addresses. Failures are `listen_failed`. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { formatAddress, type ListenAddress } from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { removeStaleSocket } from '../adapters/files.ts';

/** Returns the address with the port that was bound. */
export async function open(app: FastifyInstance, at: ListenAddress): Promise<string> {
  try {
    await app.listen({ host: at.host, port: at.port });
  } catch (cause) {
    throw new RollcallError('listen_failed', { address: at.text, reason: codeOf(cause) }, { cause });
  }
  const bound = app.server.address();
  return typeof bound === 'object' && bound !== null ? formatAddress(at.host, bound.port) : at.text;
}

/** The mode of the socket is the only access control. The umask applies it when the socket is created. */
export async function openOperatorSocket(app: FastifyInstance, path: string): Promise<void> {
  if (Buffer.byteLength(path) > limits.unixSocketPathBytes) throw new RollcallError('socket_path_too_long', { path });
  removeStaleSocket(path);
  try {
    await app.listen({ path });
  } catch (cause) {
    throw new RollcallError('listen_failed', { address: path, reason: codeOf(cause) }, { cause });
  }
}

function codeOf(cause: unknown): string {
  return (cause as { code?: string }).code ?? '';
}
