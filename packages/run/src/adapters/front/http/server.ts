/**
 * Creates the server on which the token-checking proxy of `--listen` receives requests. It serves HTTP/1 and HTTP/2 on
 * the same port, with or without TLS, and passes each request to its handler as an `Exchange`.
 */
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerOptions, ServerResponse } from 'node:http';
import { performServerHandshake } from 'node:http2';
import { createServer as createTlsServer } from 'node:https';
import type { Socket } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';
import type { ProxyPlan } from '../../../plan.ts';
import { attempt } from '../../files/usable-files.ts';
import type { Exchange } from './exchange.ts';
import { HalfClose } from './half-close.ts';
import { Http1Exchange } from './http1.ts';
import { Http2Exchange } from './http2.ts';
import { HEADER_BYTES, SESSION_WINDOW_BYTES, sessionOptions } from './uplink.ts';

export interface Handler {
  handle(exchange: Exchange): void;
  /** Returns whether the program has responded only to HTTP/2 at this port. */
  needsHttp2(): boolean;
  /** Called when a caller has sent something that is not HTTP. Node has answered 400, and closed the socket. */
  onUnparsed?(caller: Socket): void;
  /** Receives each new connection first, and calls `serve` with the socket from which its requests can be read. */
  readonly intercept?: ((caller: Socket, serve: (socket: Socket) => void) => void) | undefined;
}

const PREFACE = 'PRI * HTTP/2.0';
const HEAD_MS = 60_000;
/** Longer than load balancers keep an idle connection. */
const IDLE_MS = 620_000;
const CERTIFICATE_CHECK_MS = 1_000;

const options: ServerOptions = {
  maxHeaderSize: HEADER_BYTES,
  requireHostHeader: false,
  // Uploads may take any time.
  requestTimeout: 0,
  headersTimeout: HEAD_MS,
  keepAliveTimeout: IDLE_MS,
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
  // Ignore an upgrade to h2c, because requests inside that tunnel would pass unchecked. The caller stays on HTTP/1.1.
  shouldUpgradeCallback: ({ headers }) => !/\bh2c\b/i.test(headers.upgrade ?? ''),
};

/** Returns a server that is not listening yet. Throws `run_tls_unusable` if the certificate or key cannot be loaded. */
export function createProxyServer(tls: ProxyPlan['tls'], handler: Handler): Server {
  const server = tls === undefined ? createServer(options) : createRenewingServer(tls, handler);
  // Otherwise Node drops the running requests of a caller that closes its sending side.
  Object.assign(server, { httpAllowHalfOpen: true });
  const halfCloses = new WeakMap<Socket, HalfClose>();
  const handle = (request: IncomingMessage, response: ServerResponse, head?: Buffer): void => {
    const exchange = new Http1Exchange(request, response, head);
    halfCloses.get(request.socket)?.add(exchange);
    handler.handle(exchange);
  };
  const event = tls === undefined ? 'connection' : 'secureConnection';
  const [serveHttp1] = server.listeners(event) as ((socket: Socket) => void)[];
  const serve = (socket: Socket): void =>
    detectHttpVersion(socket, (isHttp2) => {
      if (isHttp2) return serveHttp2(socket, handler);
      // A listener for `clientError` would replace Node's own response.
      socket.on('error', ({ code }: NodeJS.ErrnoException) => code?.startsWith('HPE_') && handler.onUnparsed?.(socket));
      serveHttp1?.call(server, socket.resume());
      halfCloses.set(socket, new HalfClose(socket));
    });
  const { intercept } = handler;
  server
    .removeAllListeners(event)
    .on(event, (socket: Socket) => (intercept ? intercept(socket, serve) : serve(socket)));
  server.on('request', handle).on('checkContinue', handle).on('checkExpectation', handle);
  server.on('upgrade', (request: IncomingMessage, stream, head: Buffer) => {
    const { socket } = request;
    stream.on('error', () => undefined);
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    try {
      response.assignSocket(socket);
    } catch {
      // The upgrade was pipelined behind a request that is still running.
      socket.destroy();
      return;
    }
    socket.on('drain', () => response.emit('drain'));
    handle(
      request,
      response.once('finish', () => socket.destroySoon()),
      head,
    );
  });
  return server;
}

/** Detects the HTTP version from the first bytes, leaves them to be read again, and calls `serve`. */
function detectHttpVersion(socket: Socket, serve: (isHttp2: boolean) => void): void {
  let firstBytes = Buffer.alloc(0);
  const giveUp = (): void => void socket.destroy();
  const onData = (chunk: Buffer): void => {
    firstBytes = Buffer.concat([firstBytes, chunk]);
    const text = firstBytes.toString('latin1', 0, PREFACE.length);
    if (text !== PREFACE && PREFACE.startsWith(text)) return;
    socket
      .setTimeout(0, giveUp)
      .off('error', giveUp)
      .off('end', giveUp)
      .off('data', onData)
      .pause()
      .unshift(firstBytes);
    serve(text === PREFACE);
  };
  socket.setTimeout(HEAD_MS, giveUp).on('error', giveUp).on('end', giveUp).on('data', onData).resume();
}

function serveHttp2(socket: Socket, handler: Handler): void {
  // Otherwise the session would not notice that the caller has gone.
  socket.allowHalfOpen = false;
  // Callers of gRPC reset every call that they cancel.
  const session = performServerHandshake(socket, {
    ...sessionOptions,
    streamResetBurst: 10_000,
    streamResetRate: 1_000,
  });
  session.on('error', () => undefined).setTimeout(IDLE_MS, () => session.close());
  session.once('connect', () => session.destroyed || session.setLocalWindowSize(SESSION_WINDOW_BYTES));
  session.on('stream', (stream, headers, _flags, raw) =>
    stream.closed ? stream.on('error', () => undefined) : handler.handle(new Http2Exchange(stream, headers, raw)),
  );
}

/** Returns a TLS server that checks its certificate and key files every second, and reloads them when they change. */
function createRenewingServer(paths: NonNullable<ProxyPlan['tls']>, handler: Handler): Server {
  const read = (): { cert: string; key: string } => {
    const cert = readFileSync(paths.cert, 'utf8');
    const key = readFileSync(paths.key, 'utf8');
    if (cert === '' || key === '') throw new Error('a file is empty');
    return { cert, key };
  };
  try {
    let loaded = read();
    const server = createTlsServer({
      ...options,
      ...loaded,
      // The proxy does not translate between HTTP versions, so a caller that supports both gets the one to which the
      // program has responded.
      ALPNCallback: ({ protocols }) =>
        (handler.needsHttp2() ? ['h2', 'http/1.1'] : ['http/1.1', 'http/1.0', 'h2']).find((one) =>
          protocols.includes(one),
        ),
    });
    const renew = (): void => {
      const next = read();
      if (next.cert !== loaded.cert || next.key !== loaded.key) server.setSecureContext(next);
      loaded = next;
    };
    // The previous certificate stays in use while the files are incomplete or do not match.
    const timer = setInterval(() => attempt(renew), CERTIFICATE_CHECK_MS).unref();
    return server.once('close', () => clearInterval(timer));
  } catch (error) {
    throw new RollcallError('run_tls_unusable', { cause: (error as NodeJS.ErrnoException).code ?? 'empty file' });
  }
}
