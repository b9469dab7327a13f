/** Serves the built files of the dashboard from memory. A request can name only a key of that map, never a path. */
import { extname } from 'node:path';
import { gzipSync } from 'node:zlib';
import { RollcallError } from '@rollcall/core/errors';
import type { FastifyInstance } from 'fastify';
import type { PageFiles } from '../adapters/page-files.ts';

const mediaTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

export function registerPage(app: FastifyInstance, files: PageFiles): void {
  const compressed = new Map([...files].map(([name, bytes]) => [name, gzipSync(bytes)]));
  app.get<{ Params: { '*': string } }>('/*', { config: { auth: 'public' } }, async ({ params, headers }, reply) => {
    const name = params['*'] || 'index.html';
    const acceptsGzip = /\bgzip\b/.test(headers['accept-encoding'] ?? '');
    const bytes = (acceptsGzip ? compressed : files).get(name);
    if (bytes === undefined) throw new RollcallError('not_found');
    reply.type(mediaTypes[extname(name)] ?? 'application/octet-stream').header('vary', 'accept-encoding');
    if (acceptsGzip) reply.header('content-encoding', 'gzip');
    // The build puts a hash of the contents into these names.
    if (name.startsWith('assets/')) reply.header('cache-control', 'max-age=31536000, immutable');
    return bytes;
  });
}
