/** Serves the SPIFFE Workload API on one Unix socket: gRPC on `node:http2`. */
import { rm } from 'node:fs/promises';
import { createServer, type Http2Session, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { equalBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { limitConnections, type WorkloadSocketConfig } from '@rollcall/protocol';
import {
  answerWorkload,
  type CallEnd,
  findUnaryMethod,
  type Served,
  type UnaryMethod,
  type WorkloadCall,
} from '../../identities/workload-api.ts';
import type { ServerPorts } from '../listener/host-server.ts';
import { listenPrivately } from '../sockets/listen-privately.ts';

const WORKLOAD_STREAMS_PER_CONNECTION = 16;
const REQUEST_MAX_BYTES = 8_192;
const RESOURCE_EXHAUSTED = 8;

export interface WorkloadServer {
  /** Sends a message to each stream whose response has changed. */
  readonly update: () => void;
  readonly close: () => Promise<void>;
}

export async function serveWorkloads(
  config: WorkloadSocketConfig,
  served: () => Served,
  ports: ServerPorts,
): Promise<WorkloadServer> {
  const server = createServer({ settings: { maxConcurrentStreams: WORKLOAD_STREAMS_PER_CONNECTION } });
  const connections = new Set<Socket>();
  const updates = new Set<() => void>();
  const limit = limitConnections(server, {
    ...ports,
    listener: config.socket,
    connections: limits.workloadConnections,
  });
  // A session hides its socket behind a proxy. Node emits `session` just before the listeners below get that socket.
  let newest: Http2Session | undefined;
  server.on('session', (session) => {
    newest = session;
  });
  server.on('error', () => undefined);
  server.on('connection', (socket: Socket) => {
    newest?.once('stream', () => limit.keep(socket));
    connections.add(socket);
    socket.once('close', () => connections.delete(socket));
  });
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const call = { path: headers[':path'], securityHeader: headers['workload.spiffe.io'] };
    const method = findUnaryMethod(call);
    if (method !== undefined) return answerOnce(stream, method, served);
    const update = createUpdate(stream, call, served);
    updates.add(update);
    stream
      .on('error', () => undefined)
      .on('drain', update)
      .once('close', () => updates.delete(update))
      .resume();
    update();
  });
  await listenPrivately(server, config);
  return {
    update: () => {
      for (const update of updates) update();
    },
    close: async () => {
      server.close();
      for (const socket of connections) socket.destroy();
      await rm(config.socket, { force: true });
    },
  };
}

function createUpdate(stream: ServerHttp2Stream, call: WorkloadCall, served: () => Served): () => void {
  let sent: Uint8Array = new Uint8Array();
  return () => {
    // A client that stops reading gets only the latest message when it continues, so it cannot fill the agent's memory.
    if (stream.closed || !stream.writable || stream.writableNeedDrain) return;
    const answer = answerWorkload(call, served());
    if (!(answer instanceof Uint8Array)) return send(stream, answer);
    if (!equalBytes(answer, sent)) send(stream, answer);
    sent = answer;
  };
}

function answerOnce(stream: ServerHttp2Stream, method: UnaryMethod, served: () => Served): void {
  const chunks: Buffer[] = [];
  let size = 0;
  const answer = async () => {
    if (size > REQUEST_MAX_BYTES) return;
    const response = await method(Buffer.concat(chunks), served());
    send(stream, response);
    if (response instanceof Uint8Array) send(stream, { status: 0, message: '' });
  };
  stream.on('error', () => undefined);
  stream.on('data', (chunk: Buffer) => {
    size += chunk.length;
    if (size <= REQUEST_MAX_BYTES) chunks.push(chunk);
    else
      send(stream, { status: RESOURCE_EXHAUSTED, message: `A request may have at most ${REQUEST_MAX_BYTES} bytes.` });
  });
  stream.once('end', () => void answer().catch(() => stream.destroy()));
}

function send(stream: ServerHttp2Stream, answer: Uint8Array | CallEnd): void {
  if (stream.closed || !stream.writable) return;
  if (!stream.headersSent)
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  if (answer instanceof Uint8Array) return void stream.write(answer);
  stream.once('wantTrailers', () =>
    stream.sendTrailers({ 'grpc-status': answer.status, 'grpc-message': answer.message }),
  );
  stream.end();
}
