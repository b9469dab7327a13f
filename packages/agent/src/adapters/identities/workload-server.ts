/**
 * Serves the SPIFFE Workload API on one Unix socket, from which local programs fetch the certificates and JWTs of a
 * service identity. This file implements the gRPC transport on `node:http2`, and `../../identities/workload-api.ts`
 * builds the messages. The socket's file permissions are the only access control.
 */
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

/**
 * Starts the server on the configured socket. `served` returns the current credentials; call `update` when they change.
 * Rejects if the socket cannot be created, with `socket_directory_unsafe` if another user could replace it.
 */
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
  // A session exposes only a proxy of its socket. To match the two, rely on Node emitting `session` just before it
  // calls the `connection` listener below with the real socket.
  let newestSession: Http2Session | undefined;
  server.on('session', (session) => {
    newestSession = session;
  });
  server.on('error', () => undefined);
  server.on('connection', (socket: Socket) => {
    newestSession?.once('stream', () => limit.keep(socket));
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

/** Returns a function that sends the current response of a streaming call if it has changed, or ends the call. */
function createUpdate(stream: ServerHttp2Stream, call: WorkloadCall, served: () => Served): () => void {
  let sent: Uint8Array = new Uint8Array();
  return () => {
    // Queue nothing for a client that has stopped reading, so that it cannot fill the agent's memory. It receives the
    // latest message when it continues.
    if (stream.closed || !stream.writable || stream.writableNeedDrain) return;
    const answer = answerWorkload(call, served());
    if (!(answer instanceof Uint8Array)) return send(stream, answer);
    if (!equalBytes(answer, sent)) send(stream, answer);
    sent = answer;
  };
}

/** Answers a unary call once its request is complete, or with `RESOURCE_EXHAUSTED` if the request is too large. */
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

/** Writes a message, or ends the call with a gRPC status. Does nothing if the stream is no longer writable. */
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
