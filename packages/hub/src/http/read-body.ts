/** Reads a request body without Fastify. */
import type { IncomingMessage } from 'node:http';
import { RollcallError } from '@rollcall/core/errors';

const JSON_TYPE = /^application\/json *(?:;|$)/i;

/**
 * Returns a promise only if part of the body is still to come. Throws `unsupported_media_type` or `too_large`. The
 * server's timeouts handle a body that never finishes.
 */
export function readBody(request: IncomingMessage, maxBytes: number): Buffer | Promise<Buffer> {
  const { headers } = request;
  if (!JSON_TYPE.test(headers['content-type'] ?? '')) throw new RollcallError('unsupported_media_type');
  const announced = Number(headers['content-length'] ?? 0);
  if (announced > maxBytes) throw new RollcallError('too_large');
  // A heartbeat usually arrives in one piece, and stream events cost more than parsing it.
  if (announced > 0 && request.readableLength === announced) return request.read(announced) as Buffer;
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let length = 0;
    request.on('data', (part: Buffer) => {
      length += part.length;
      if (length <= maxBytes) parts.push(part);
      else reject(new RollcallError('too_large'));
    });
    request.on('end', () => resolve(Buffer.concat(parts)));
  });
}
