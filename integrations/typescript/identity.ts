/**
 * Mutual TLS with a certificate that the agent (the Rollcall daemon on this host) writes to a directory and renews.
 *
 * The agent's configuration calls that directory a token file. Only peers with an allowed SPIFFE ID can connect. You
 * specify an ID by its path, such as /service/control-plane, and the peer must be in this host's trust domain.
 *
 * Copy this file into your service. It needs Node 22 and no packages.
 *
 *     const identity = new Identity('/etc/daemon/tls');
 *     identity.createServer(['/service/control-plane'], app).listen(8443);
 *     https.get(url, { agent: identity.createAgent(['/host/web-7/listener']) });
 *
 * Every new connection uses the current files, so neither a renewal nor a rotation of the CA requires a reload.
 * Server and client check the agent's list of revoked certificates for each request.
 * The server closes a connection when the client's certificate expires, and asks the client to reconnect before that.
 */
import { constants } from 'node:crypto';
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { Agent, createServer, type Server } from 'node:https';
import {
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls';
import { isDeepStrictEqual } from 'node:util';

/**
 * The allowed peers: a list of SPIFFE ID paths in this host's trust domain, or a function that returns whether a path
 * is allowed.
 */
export type Allowed = readonly string[] | ((path: string) => boolean);

interface Peer {
  readonly path: string;
  readonly serial: string;
  /**
   * The time from which responses ask the client to reconnect: the start of the last quarter of the certificate's
   * lifetime. A healthy client has renewed its certificate by then.
   */
  readonly reconnectAtMs: number;
}

/** The longest delay that `setTimeout` supports. A timer with a longer delay would fire immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;
/** How often the server checks open connections for revoked clients. This covers streams and idle connections. */
const SWEEP_MS = 1_000;
const REQUEST_EVENTS = new Set(['request', 'upgrade', 'connect', 'checkContinue', 'checkExpectation']);

interface Files {
  readonly version: string;
  readonly trustDomain: string;
  readonly revoked: ReadonlySet<string>;
  readonly options: SecureContextOptions;
  /** Building a context is slow, so it is reused when only the list of revoked certificates changes. */
  readonly context: SecureContext;
}

/** Creates HTTPS servers and client agents from the certificate, key and trust bundle in one directory. */
export class Identity {
  readonly #path: string;
  readonly #peers = new WeakMap<object, Peer>();
  #files: Files;
  #canRead = true;

  /**
   * Loads the files in `directory`, which is the `path` of a token file with `identity` in the agent's configuration.
   * Throws if the files are missing or invalid.
   */
  constructor(directory: string) {
    this.#path = directory;
    this.#files = readFiles(directory);
  }

  /**
   * Returns an HTTPS server that accepts only clients with one of the `allowed` IDs. The server closes the connection
   * of any other client without an HTTP response. It also closes a connection when the client's certificate expires or
   * is revoked.
   */
  createServer(allowed: Allowed, listener?: RequestListener): Server {
    let files = this.#current();
    const server = createServer({ ...files.options, requestCert: true, rejectUnauthorized: true }, listener);
    server.prependListener('connection', () => {
      if (this.#current().context === files.context) return;
      files = this.#files;
      server.setSecureContext(files.options);
    });
    const sockets = new Set<TLSSocket>();
    const closeIfRevoked = (socket: TLSSocket, { revoked }: Files) =>
      revoked.has(this.#peers.get(socket)?.serial ?? '') && socket.destroy();
    server.on('listening', () => {
      const sweep = setInterval(() => {
        const current = this.#current();
        for (const socket of sockets) closeIfRevoked(socket, current);
      }, SWEEP_MS).unref();
      server.once('close', () => clearInterval(sweep));
    });
    // Override `emit`, because an event listener could not stop the application's listeners from handling the request.
    const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server);
    server.emit = ((event: string, ...args: [{ socket: TLSSocket }]) => {
      if (REQUEST_EVENTS.has(event) && closeIfRevoked(args[0].socket, this.#current())) return true;
      return emit(event, ...args);
    }) as Server['emit'];
    // Wrap the HTTP server's own listeners, so that they never receive a connection from a peer that is not allowed.
    const serve = server.listeners('secureConnection');
    server.removeAllListeners('secureConnection').on('secureConnection', (socket: TLSSocket) => {
      const certificate = socket.getPeerCertificate();
      const path = this.#check(certificate, allowed);
      if (path instanceof Error) return void socket.destroy();
      const fromMs = Date.parse(certificate.valid_from);
      const untilMs = Date.parse(certificate.valid_to);
      this.#peers.set(socket, { path, serial: serialOf(certificate), reconnectAtMs: untilMs - (untilMs - fromMs) / 4 });
      const expiry = setTimeout(() => socket.destroy(), Math.min(untilMs - Date.now(), MAX_TIMER_MS)).unref();
      sockets.add(socket);
      socket.once('close', () => {
        clearTimeout(expiry);
        sockets.delete(socket);
      });
      for (const each of serve) each.call(server, socket);
    });
    server.prependListener('request', ({ socket }, response) => {
      if (Date.now() >= (this.#peers.get(socket)?.reconnectAtMs ?? 0)) response.setHeader('Connection', 'close');
    });
    return server;
  }

  /**
   * Returns the path of the caller's verified SPIFFE ID, such as `/service/control-plane`. Throws if the request did
   * not arrive at a server from this object's `createServer`.
   */
  peerOf(request: IncomingMessage): string {
    const peer = this.#peers.get(request.socket);
    if (peer === undefined) throw new Error('rollcall: the request did not come from a server of this identity');
    return peer.path;
  }

  /**
   * Returns a keep-alive `https.Agent` that sends requests only to servers with one of the `allowed` IDs. A request
   * fails if the server's certificate is revoked, even on a connection that is already open.
   */
  createAgent(allowed: Allowed): Agent {
    const agent = new Agent({
      keepAlive: true,
      // A resumed session would skip the check of the server's certificate.
      maxCachedSessions: 0,
      rejectUnauthorized: true,
      checkServerIdentity: (_host, certificate) => {
        const peer = this.#check(certificate, allowed);
        return peer instanceof Error ? peer : undefined;
      },
    });
    const connect = agent.createConnection.bind(agent);
    agent.createConnection = (options, done) => {
      const current = { ...options, secureContext: this.#current().context };
      return connect(current, done);
    };
    const serials = new WeakMap<object, string>();
    const reuse = agent.reuseSocket.bind(agent);
    const isRevoked = (socket: TLSSocket) => {
      const serial = serials.get(socket) ?? serialOf(socket.getPeerCertificate());
      serials.set(socket, serial);
      return this.#current().revoked.has(serial);
    };
    agent.reuseSocket = (socket, request) => {
      reuse(socket, request);
      if (isRevoked(socket as TLSSocket)) request.destroy(revokedError());
    };
    // With `maxSockets`, a queued request receives its socket directly from the previous request, without a call to
    // `reuseSocket`.
    agent.prependListener('free', (socket: TLSSocket) => {
      if (!socket.destroyed && isRevoked(socket)) socket.destroy();
    });
    return agent;
  }

  /**
   * Returns the path of the peer's SPIFFE ID, or an error if the certificate is revoked or the ID is not allowed. Node
   * escapes commas inside a subject alternative name, so splitting the list at commas is safe.
   */
  #check(certificate: PeerCertificate, allowed: Allowed): string | Error {
    if (this.#current().revoked.has(serialOf(certificate))) return revokedError();
    const uris = certificate.subjectaltname?.split(', ').filter((name) => name.startsWith('URI:')) ?? [];
    const prefix = `URI:spiffe://${this.#files.trustDomain}`;
    const path = uris.length === 1 && uris[0]?.startsWith(`${prefix}/`) ? uris[0].slice(prefix.length) : undefined;
    const isAllowed = path !== undefined && (typeof allowed === 'function' ? allowed(path) : allowed.includes(path));
    return isAllowed ? path : new Error(`rollcall: the peer's SPIFFE id is not allowed: ${uris.join(', ')}`);
  }

  /**
   * Returns the loaded files, and reloads them first if the directory has changed. If the new files cannot be read, the
   * previous certificate stays in use, and the error is logged once until a read succeeds.
   */
  #current(): Files {
    try {
      if (versionOf(this.#path) !== this.#files.version) this.#files = readFiles(this.#path, this.#files);
      this.#canRead = true;
    } catch (error) {
      if (this.#canRead) console.error(`rollcall: the last certificate stays in use: ${(error as Error).message}`);
      this.#canRead = false;
    }
    return this.#files;
  }
}

/**
 * Returns a value that changes when the files are updated. The agent updates the files by pointing a symbolic link at a
 * new directory, which changes the inode. In a container, the directory may instead be a mount whose files are
 * replaced, which changes its timestamp.
 */
function versionOf(path: string): string {
  const { ino, mtimeMs } = statSync(path);
  return `${ino} ${mtimeMs}`;
}

/** Reads the files. The symbolic link is resolved first, so that all files come from the same update. */
function readFiles(path: string, last?: Files): Files {
  const version = versionOf(path);
  const directory = realpathSync(path);
  const read = (name: string) => readFileSync(`${directory}/${name}`);
  const options: SecureContextOptions = {
    cert: read('cert.pem'),
    key: read('key.pem'),
    ca: [read('bundle.pem')],
    minVersion: 'TLSv1.3',
    // A resumed session would skip the check of the client's certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
  return {
    version,
    trustDomain: new URL(read('spiffe-id').toString()).host,
    // An older agent does not write the list of revoked certificates.
    revoked: new Set(readdirSync(directory).includes('revoked') ? read('revoked').toString().match(/\w+/g) : []),
    options,
    context: last && isDeepStrictEqual(options, last.options) ? last.context : createSecureContext(options),
  };
}

function serialOf({ serialNumber = '' }: Partial<PeerCertificate>): string {
  return serialNumber.toLowerCase().replace(/^0+/, '');
}

function revokedError(): Error {
  return new Error("rollcall: the peer's certificate is revoked");
}
