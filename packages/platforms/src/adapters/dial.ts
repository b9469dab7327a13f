/**
 * Opens outbound TLS connections, either through the proxy in `HTTPS_PROXY` or directly. If a proxy applies to the
 * target, it is tried first. A direct attempt starts as soon as the proxied attempt fails, or after 2 seconds without a
 * result, and the first connection to complete is used. This file also supplies the CAs that such connections trust.
 */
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

/** If the proxied attempt has not completed after this time, a direct attempt starts in parallel. */
const PROXY_HEAD_START_MS = 2_000;

/**
 * A failure at a proxy or load balancer between this host and the server. The message never contains credentials or
 * text that the peer sent.
 */
export class HopError extends Error {
  readonly hop: 'proxy' | 'load_balancer';
  /** The `HOST:PORT` of the proxy or load balancer. */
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

/** One route to a server: either direct or through the proxy. */
export interface Path {
  /** The proxy's `HOST:PORT`. Absent if the path is direct. */
  readonly proxy?: string;
  /** Aborted when the caller cancels, or when another path has connected first. */
  readonly signal: AbortSignal;
  /** Opens a new connection, and completes the TLS handshake. */
  connect(tls: ConnectionOptions): Promise<TLSSocket>;
}

/**
 * Returns a TLS connection to `target`, choosing the path as `dial` does. If `verify` throws for a connection, that
 * connection is closed and its path counts as failed. `signal` has no effect once the connection is open.
 */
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
 * Calls `establish` for the proxied path, the direct path or both, and returns the first connection that completes. If
 * both fail, throws the error of the proxied path, unless the proxy itself failed and the direct path got as far as a
 * TCP connection. A direct connection that wins over a configured proxy is recorded with `recordProxyFallback`.
 *
 * The direct fallback exists because many machines set `HTTPS_PROXY` for the internet and do not list their internal
 * servers in `NO_PROXY`. `ROLLCALL_PROXY_ONLY` disables the fallback.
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
  const directStart = Promise.withResolvers<void>();
  const timer = setTimeout(directStart.resolve, PROXY_HEAD_START_MS);
  proxied.catch((error: unknown) => {
    cause = (error as NodeJS.ErrnoException).code ?? 'unknown';
    directStart.resolve();
  });
  let isDirectlyReachable = false;
  const direct = directStart.promise.then(() =>
    attempt(directPath(target, racing, () => (isDirectlyReachable = true))),
  );
  try {
    return await Promise.any([proxied, direct]);
  } catch (error) {
    // Report the error of the path that got closer to the server.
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

/** Starts a TLS connection without waiting for the handshake. Sends the host as SNI unless it is an IP address. */
export function startTls({ host, port }: Endpoint, tls: ConnectionOptions): TLSSocket {
  return connectTls({ ...(isIP(host) === 0 ? { servername: host } : {}), ...withSystemRoots(tls), host, port });
}

/**
 * Starts a connection that never uses a proxy, as for a database. It uses TLS if `tls` is given. A host that starts
 * with `/` is the path of a Unix socket, for which `tls` is ignored.
 */
export function connectDirectly({ host, port }: Endpoint, tls: ConnectionOptions | undefined): Socket {
  if (host.startsWith('/')) return connect(host);
  return tls === undefined ? connect({ host, port }) : startTls({ host, port }, tls);
}

/**
 * Waits for the TLS handshake and returns the socket. On failure, destroys the socket and throws: `ETIMEDOUT` if
 * `signal` aborted, `ECONNRESET` if the peer closed the connection, and otherwise the socket's error.
 */
export async function secured(socket: TLSSocket, signal: AbortSignal): Promise<TLSSocket> {
  const closed = () =>
    socket.emit('error', Object.assign(new Error('closed during the TLS handshake'), { code: 'ECONNRESET' }));
  // An error that arrives before the caller has added its listener must not crash the process.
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

/** Sends `CONNECT` to the proxy, and returns the socket of the tunnel to `target`. Throws `HopError` on failure. */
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
    // If the proxy has accepted the connection, a timeout usually means that it is still waiting for the server.
    const timeout = socket.connecting ? 'ETIMEDOUT' : 'CONNECT_TIMEOUT';
    code = signal.aborted ? timeout : ((error as NodeJS.ErrnoException).code ?? 'unknown');
  }
  socket.destroy();
  throw new HopError('proxy', formatEndpoint(proxy), code);
}

/** The TLS options that Node ignores if a `secureContext` is also given. */
const CONTEXT_OPTIONS = ['cert', 'pfx', 'crl', 'ciphers', 'ecdhCurve', 'minVersion', 'maxVersion'] as const;

let loaded: { readonly defaults: readonly string[]; readonly ca: string[] } | undefined;
const contexts = new WeakMap<string[], SecureContext>();

/**
 * Returns the CAs that are trusted for third-party servers: Node's own, those in `NODE_EXTRA_CA_CERTS`, and the
 * machine's trust store. They occupy several megabytes, so they are loaded on first use and then cached.
 */
export function systemRoots(): string[] {
  // Node returns the same array until a program calls `setDefaultCACertificates`.
  const defaults = getCACertificates('default');
  if (loaded?.defaults !== defaults)
    loaded = { defaults, ca: [...new Set([...defaults, ...getCACertificates('system')])] };
  return loaded.ca;
}

/**
 * Returns TLS options that trust `systemRoots()`. Returns `tls` unchanged if it specifies its own CA or context, or if
 * the caller verifies the peer itself (`rejectUnauthorized: false`), as between the hub and hosts.
 */
export function withSystemRoots(tls: ConnectionOptions): ConnectionOptions {
  if (tls.ca || tls.secureContext || tls.rejectUnauthorized === false) return tls;
  const ca = systemRoots();
  if (CONTEXT_OPTIONS.some((name) => tls[name] !== undefined)) return { ...tls, ca };
  const secureContext = contexts.get(ca) ?? createSecureContext({ ca });
  contexts.set(ca, secureContext);
  return { ...tls, secureContext };
}
