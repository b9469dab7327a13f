/** A daemon whose methods repeat their message. It uses no library, so that it keeps a proxy busy from half a core. */
import { createServer, type ServerHttp2Stream } from 'node:http2';

const token = process.env['NODE_TOKEN'];
const GRPC = { 'content-type': 'application/grpc' };

createServer()
  .on('stream', (stream: ServerHttp2Stream, headers) => {
    const chunks: Buffer[] = [];
    stream.on('error', () => undefined).on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }));
    stream.on('end', () => {
      if (stream.closed) return;
      if (headers['x-node-token'] === token) {
        stream.respond(GRPC, { waitForTrailers: true });
        stream.end(Buffer.concat(chunks));
      } else stream.respond({ ...GRPC, 'grpc-status': 16 }, { endStream: true });
    });
  })
  .listen(Number(process.argv[2]), '127.0.0.1');
