/** Opens outbound connections: through the proxy in `HTTPS_PROXY`, or directly if there is none or it fails. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import {
  type ConnectionOptions,
  connect as connectTls,
  createSecureContext,
  getCACertificates,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import {
  chooseProxy,
  type Endpoint,
  type Environment,
  formatEndpoint,
  type HttpProxy,
  isProxyOnly,
} from '../proxy-choice.ts';
import { recordProxyFallback } from './proxy-fallback.ts';

/** If the proxy has not answered after this time, a direct attempt starts beside it. */
const PROXY_HEAD_START_MS = 2_000;

/** A failure on the way to the server. It never contains credentials, or text from the peer. */
export class HopError extends Error {
  readonly hop: 'proxy' | 'load_balancer';
  /** `HOST:PORT` of the hop. */
  readonly address: string;
  /** A system error such as `ECONNREFUSED`, a status such as `HTTP_407`, or `INVALID_URL`. */
  readonly code: string;

  constructor(hop: HopError['hop'], address: string, code: string) {
    super(`the ${hop.replace('_', ' ')} at ${address} failed with ${code}`);
    this.hop = hop;
    this.address = address;
    this.code = code;
  }
}

/** One way to reach a server. */
export interface Path {
  /** `HOST:PORT`. Absent if the path is direct. */
  readonly proxy?: string;
  /** Aborted when the caller gives up, or another path has won. */
  readonly signal: AbortSignal;
  /** Opens a new connection, and completes the TLS handshake. */
  connect(tls: ConnectionOptions): Promise<TLSSocket>;
}

/** Connects with TLS, on a path for which `verify` does not throw. `signal` has no effect once the connection is open. */
export function dialTls(
  target: Endpoint,
  tls: ConnectionOptions,
  signal: AbortSignal,
  verify?: (socket: TLSSocket) => void,
): Promise<TLSSocket> {
  return dial(target, signal, async (path) => {
    const socket = await path.connect(tls);
    try {
      verify?.(socket);
      return socket;
    } catch (error) {
      socket.destroy();
      throw error;
    }
  });
}

/**
 * Returns the first connection that `establish` completes. Many machines set `HTTPS_PROXY` for the internet and do not
 * list their internal servers in `NO_PROXY`, so a failing proxy must not cut off a server that is directly reachable.
 * `ROLLCALL_PROXY_ONLY` turns that off.
 */
export async function dial(
  target: Endpoint,
  signal: AbortSignal,
  establish: (path: Path) => Promise<TLSSocket>,
  environment: Environment = process.env,
): Promise<TLSSocket> {
  const proxy = chooseProxy(target, environment);
  if (proxy === 'none') return establish(directPath(target, signal));
  const won = new AbortController();
  const racing = AbortSignal.any([signal, won.signal]);
  const address = proxy === 'invalid' ? 'HTTPS_PROXY' : formatEndpoint(proxy);
  let cause = 'TOO_SLOW';
  const attempt = async (path: Path) => {
    const socket = await establish(path);
    if (won.signal.aborted) socket.destroy();
    else if (path.proxy === undefined) recordProxyFallback({ proxy: address, target: formatEndpoint(target), cause });
    won.abort();
    return socket;
  };
  const proxied =
    proxy === 'invalid'
      ? Promise.reject(new HopError('proxy', address, 'INVALID_URL'))
      : attempt(proxiedPath(target, proxy, racing));
  if (isProxyOnly(environment)) return proxied;
  const turn = Promise.withResolvers<void>();
  const timer = setTimeout(turn.resolve, PROXY_HEAD_START_MS);
  proxied.catch((error: unknown) => {
    cause = (error as NodeJS.ErrnoException).code ?? 'unknown';
    turn.resolve();
  });
  let isDirectlyReachable = false;
  const direct = turn.promise.then(() => attempt(directPath(target, racing, () => (isDirectlyReachable = true))));
  try {
    return await Promise.any([proxied, direct]);
  } catch (error) {
    // Report the path that got further.
    const [ofProxied, ofDirect] = (error as AggregateError).errors;
    throw ofProxied instanceof HopError && ofProxied.hop === 'proxy' && isDirectlyReachable ? ofDirect : ofProxied;
  } finally {
    clearTimeout(timer);
  }
}

function directPath(target: Endpoint, signal: AbortSignal, onConnect?: () => void): Path {
  return {
    signal,
    connect: (tls) =>
      secured(
        startTls(target, tls).once('connect', () => onConnect?.()),
        signal,
      ),
  };
}

function proxiedPath(target: Endpoint, proxy: HttpProxy, signal: AbortSignal): Path {
  return {
    proxy: formatEndpoint(proxy),
    signal,
    connect: async (tls) =>
      secured(startTls(target, { ...tls, socket: await askProxy(proxy, target, signal) }), signal),
  };
}

export function startTls({ host, port }: Endpoint, tls: ConnectionOptions): TLSSocket {
  return connectTls({ ...(isIP(host) === 0 ? { servername: host } : {}), ...withSystemRoots(tls), host, port });
}

/** For a database, which no proxy carries. A host that starts with `/` is a Unix socket. */
export function connectDirectly({ host, port }: Endpoint, tls: ConnectionOptions | undefined): Socket {
  if (host.startsWith('/')) return connect(host);
  return tls === undefined ? connect({ host, port }) : startTls({ host, port }, tls);
}

/** Waits for the handshake, and destroys the socket if it fails. */
export async function secured(socket: TLSSocket, signal: AbortSignal): Promise<TLSSocket> {
  const closed = () =>
    socket.emit('error', Object.assign(new Error('closed during the TLS handshake'), { code: 'ECONNRESET' }));
  // An error that arrives before the caller has added its listener must not end the process.
  socket.on('error', () => undefined).once('close', closed);
  try {
    await once(socket, 'secureConnect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw signal.aborted ? Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' }) : error;
  } finally {
    socket.off('close', closed);
  }
}

async function askProxy(proxy: HttpProxy, target: Endpoint, signal: AbortSignal): Promise<Socket> {
  const socket = proxy.isTls ? startTls(proxy, {}) : connect(proxy.port, proxy.host);
  socket.setNoDelay().on('error', () => undefined);
  const path = formatEndpoint(target);
  const headers = { host: path, ...(proxy.authorization && { 'proxy-authorization': proxy.authorization() }) };
  let code: string;
  try {
    const sent = request({ method: 'CONNECT', path, headers, createConnection: () => socket });
    sent.on('error', () => undefined).end();
    const [{ statusCode = 0 }] = (await once(sent, 'connect', { signal })) as [IncomingMessage];
    if (statusCode >= 200 && statusCode < 300) return socket;
    code = `HTTP_${statusCode}`;
  } catch (error) {
    // A proxy that has accepted the connection is usually waiting for the server.
    const timeout = socket.connecting ? 'ETIMEDOUT' : 'CONNECT_TIMEOUT';
    code = signal.aborted ? timeout : ((error as NodeJS.ErrnoException).code ?? 'unknown');
  }
  socket.destroy();
  throw new HopError('proxy', formatEndpoint(proxy), code);
}

/** Node ignores these if it also gets a `secureContext`. */
const CONTEXT_OPTIONS = ['cert', 'pfx', 'crl', 'ciphers', 'ecdhCurve', 'minVersion', 'maxVersion'] as const;

let loaded: { readonly defaults: readonly string[]; readonly ca: string[] } | undefined;
const contexts = new WeakMap<string[], SecureContext>();

/**
 * The CAs for outside servers: Node's own, those of `NODE_EXTRA_CA_CERTS`, and the machine's trust store. They take several
 * megabytes, so the first connection that needs them loads them.
 */
export function systemRoots(): string[] {
  // Node returns the same array until a program calls `setDefaultCACertificates`.
  const defaults = getCACertificates('default');
  if (loaded?.defaults !== defaults)
    loaded = { defaults, ca: [...new Set([...defaults, ...getCACertificates('system')])] };
  return loaded.ca;
}

/** Leaves a connection alone if it has its own CA, or if the caller verifies the peer, as between hub and hosts. */
export function withSystemRoots(tls: ConnectionOptions): ConnectionOptions {
  if (tls.ca || tls.secureContext || tls.rejectUnauthorized === false) return tls;
  const ca = systemRoots();
  if (CONTEXT_OPTIONS.some((name) => tls[name] !== undefined)) return { ...tls, ca };
  const secureContext = contexts.get(ca) ?? createSecureContext({ ca });
  contexts.set(ca, secureContext);
  return { ...tls, secureContext };
}
