/**
 * The HTTP layer of the listener, the agent's optional HTTPS port. It provides the request handler, the TLS server, and
 * the limits on size, time and connections, which the agent's other servers also use. `host-listener.ts` decides when
 * the server is open, and `answerRequest` authenticates and answers each request.
 */
import { constants } from 'node:crypto';
import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { limits } from '@rollcall/core/limits';
import {
  type ConnectionLimit,
  type ConnectionLimitOptions,
  closeWithStatus,
  formatAddress,
  type ListenAddress,
  limitConnections,
} from '@rollcall/protocol';
import { answerRequest, type HostAnswer, type HostView } from '../../listener/answer-request.ts';
import type { HeldCertificate } from '../../state/certificates.ts';
import { toPemPair } from '../hub/certificate-key.ts';

/** Every listener of the agent uses the same limits as the hub. */
export const httpOptions = {
  maxHeaderSize: limits.headerBytes,
  headersTimeout: limits.headersTimeoutMs,
  requestTimeout: limits.requestTimeoutMs,
  keepAliveTimeout: limits.keepAliveMs,
  connectionsCheckingInterval: limits.connectionsCheckingMs,
} as const;

export type ServerPorts = Pick<ConnectionLimitOptions, 'clock' | 'log'>;

export interface AnsweredCall {
  readonly socket: Socket;
  readonly answer: HostAnswer;
  readonly address: string;
  readonly userAgent: string;
}

/**
 * Returns a request handler. For each request it calls `view` for the host's current state, and drops the connection if
 * that returns `undefined`. It calls `onAnswer` before it sends the response.
 */
export function createHostHandler(
  view: () => HostView | undefined,
  onAnswer: (call: AnsweredCall) => void,
): RequestListener {
  return (request, response) => {
    const currentView = view();
    if (currentView === undefined) {
      request.socket.destroy();
      return;
    }
    const { method = '', url = '', rawHeaders, socket } = request;
    const answer = answerRequest(currentView, { method, target: url, rawHeaders });
    const userAgent = request.headers['user-agent'] ?? '';
    onAnswer({ socket, answer, address: socket.remoteAddress ?? UNIX, userAgent });
    discardBody(request);
    send(response, method, answer);
  };
}

/** The source address reported for requests on a Unix socket. */
const UNIX = 'unix';

export interface TlsHostServer extends Pick<ConnectionLimit, 'keep'> {
  /** The bound address. */
  readonly address: ListenAddress;
  /** Replaces the certificate for new connections. */
  certify(certificate: HeldCertificate): void;
  /** Closes immediately and drops open connections. */
  close(): Promise<void>;
}

/** Starts an HTTPS server that requires TLS 1.3. Rejects with the system error if it cannot listen on the address. */
export async function openTlsHostServer(
  { host, port, text }: ListenAddress,
  certificate: HeldCertificate,
  handle: RequestListener,
  ports: ServerPorts,
): Promise<TlsHostServer> {
  const server = createServer(
    {
      ...httpOptions,
      ...toContext(certificate),
      handshakeTimeout: limits.handshakeTimeoutMs,
    },
    handle,
  );
  const { keep } = harden(server, text, ports, limits.listenerConnectionsPerNetwork);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port }, resolve);
  });
  server.removeAllListeners('error').on('error', () => undefined);
  const sockets = trackSockets(server);
  const bound = (server.address() as AddressInfo).port;
  return {
    address: { host, port: bound, text: formatAddress(host, bound) },
    keep,
    certify: (next) => server.setSecureContext(toContext(next)),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
}

/**
 * Applies the limits that have no server option, and returns the connection limiter. `listener` is the server's name in
 * the log, and `perNetwork` limits the connections from one source network.
 *
 * It also removes the limit on the number of headers. By default Node silently drops headers after the first 2,000,
 * which could hide a second credential.
 */
export function harden(
  server: Server,
  listener: string,
  { clock, log }: ServerPorts,
  perNetwork: number = limits.listenerConnections,
): ConnectionLimit {
  server.maxHeadersCount = 0;
  server.timeout = limits.socketSilentMs;
  server.on('clientError', closeWithStatus);
  return limitConnections(server, { listener, connections: limits.listenerConnections, perNetwork, clock, log });
}

/** Returns a live set of open sockets. Unlike the HTTP server's own list, it includes those in the TLS handshake. */
function trackSockets(server: Server): ReadonlySet<Socket> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  return sockets;
}

/** No route needs a body. Drains it so that the response gets through, and drops the connection if it is too large. */
function discardBody(request: IncomingMessage): void {
  let bytes = 0;
  request.on('data', (part: Buffer) => {
    bytes += part.length;
    if (bytes > limits.heartbeatBodyBytes) request.destroy();
  });
  request.on('error', () => undefined);
}

function send(response: ServerResponse, method: string, { status, contentType, body }: HostAnswer): void {
  response.on('error', () => undefined);
  response.writeHead(status, { 'content-type': contentType, 'content-length': Buffer.byteLength(body) });
  response.end(method === 'HEAD' ? undefined : body);
}

/** Returns all options every time, because `setSecureContext` resets the omitted ones. */
function toContext(certificate: HeldCertificate) {
  return {
    ...toPemPair(certificate),
    minVersion: 'TLSv1.3',
    // A resumed session has no certificate to verify, and resumption saves almost nothing.
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
}
