/** The listening side of the proxy, with or without TLS. */
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerOptions, ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { RollcallError } from '@rollcall/core/errors';
import type { ProxyPlan } from '../../plan.ts';
import { attempt } from '../files/usable-files.ts';
import { HEADER_BYTES } from './forward.ts';
import { openPort } from './port.ts';

type Handler = (request: IncomingMessage, response: ServerResponse, head?: Buffer) => void;

const CERTIFICATE_CHECK_MS = 1_000;

const options: ServerOptions = {
  maxHeaderSize: HEADER_BYTES,
  requireHostHeader: false,
  // Uploads may take any time.
  requestTimeout: 0,
  headersTimeout: 60_000,
  // Longer than load balancers keep an idle connection.
  keepAliveTimeout: 620_000,
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
  // Requests inside HTTP/2 would pass unchecked, so such a caller stays on HTTP/1.1.
  shouldUpgradeCallback: ({ headers }) => !/\bh2c\b/i.test(headers.upgrade ?? ''),
};

/** Throws `run_tls_unusable` or `run_listen_failed`. */
export async function serveProxy({ listen, tls }: ProxyPlan, handle: Handler): Promise<Server> {
  const server = tls === undefined ? createServer(options) : createRenewingServer(tls);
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
  await openPort(server, listen);
  return server;
}

function createRenewingServer(paths: NonNullable<ProxyPlan['tls']>): Server {
  const read = (): { cert: string; key: string } => {
    const [cert, key] = [readFileSync(paths.cert, 'utf8'), readFileSync(paths.key, 'utf8')];
    if (cert === '' || key === '') throw new Error('a file is empty');
    return { cert, key };
  };
  try {
    let loaded = read();
    const server = createTlsServer({ ...options, ...loaded });
    const renew = (): void => {
      const next = read();
      if (next.cert !== loaded.cert || next.key !== loaded.key) server.setSecureContext(next);
      loaded = next;
    };
    // The previous certificate stays while the files are incomplete or do not match.
    const timer = setInterval(() => attempt(renew), CERTIFICATE_CHECK_MS).unref();
    return server.once('close', () => clearInterval(timer));
  } catch (error) {
    throw new RollcallError('run_tls_unusable', { cause: (error as NodeJS.ErrnoException).code ?? 'empty file' });
  }
}
