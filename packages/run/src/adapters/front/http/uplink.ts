/** The connection to the program for one caller's connection. A pool would starve a program with one thread. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type ClientSessionRequestOptions,
  connect as connectHttp2,
  type OutgoingHttpHeaders,
  type SessionOptions,
} from 'node:http2';
import { Client } from 'undici';
import { type Address, hostOf, originOf } from '../../../plan.ts';
import { dialHttp } from '../../system/dial.ts';
import { makeTolerant, type TolerantSocket } from './tolerant-socket.ts';

export const HEADER_BYTES = 131_072;

/** For both sides of the proxy. Node's defaults would refuse what gRPC libraries accept. */
export const sessionOptions: SessionOptions & { strictSingleValueFields: boolean } = {
  maxHeaderListPairs: 1_000,
  maxSendHeaderBlockLength: HEADER_BYTES,
  maxSessionMemory: 256,
  strictSingleValueFields: false,
  settings: {
    enablePush: false,
    initialWindowSize: 262_144,
    maxConcurrentStreams: 10_000,
    maxHeaderListSize: HEADER_BYTES,
  },
};
export const SESSION_WINDOW_BYTES = 4_194_304;

const clientOptions: Client.Options = {
  headersTimeout: 0,
  bodyTimeout: 0,
  maxHeaderSize: HEADER_BYTES,
  // Shorter than the idle time of common servers, so that no request meets a connection that is closing.
  keepAliveTimeout: 900,
  keepAliveMaxTimeout: 900,
};

export class Uplink {
  readonly to: Address;
  /** The socket of `client`. */
  socket: TolerantSocket | undefined;
  #client: Client | undefined;
  #session: ClientHttp2Session | undefined;
  #streams = 0;
  #isClosing = false;

  constructor(to: Address) {
    this.to = to;
  }

  get client(): Client {
    // It has no time limit, because a program with a short backlog accepts the held requests slowly.
    this.#client ??= new Client(`http://${hostOf(this.to)}`, {
      ...clientOptions,
      connect: (_options, done) => {
        const socket = makeTolerant(dialHttp(this.to, 'http/1.1').setNoDelay(), HEADER_BYTES);
        const ready = this.to.tls === undefined ? 'connect' : 'secureConnect';
        const onError = (error: Error): void => done(error, null);
        this.socket = socket.once('error', onError).once(ready, () => done(null, socket.off('error', onError)));
      },
    });
    return this.#client;
  }

  openStream(headers: string[] | OutgoingHttpHeaders, options: ClientSessionRequestOptions): ClientHttp2Stream {
    const stream = this.#openSession().request(headers, options);
    this.#streams += 1;
    return stream.on('close', () => {
      this.#streams -= 1;
      if (this.#isClosing) this.close();
    });
  }

  #openSession(): ClientHttp2Session {
    if (this.#session?.closed === false && !this.#session.destroyed) return this.#session;
    const session = connectHttp2(originOf(this.to), {
      ...sessionOptions,
      // Until the program has named its limit, beyond which it would refuse the held requests.
      peerMaxConcurrentStreams: 1,
      createConnection: () => dialHttp(this.to, 'h2'),
    });
    // Each stream reports the error too.
    this.#session = session.on('error', () => undefined);
    return session.once('connect', () => session.destroyed || session.setLocalWindowSize(SESSION_WINDOW_BYTES));
  }

  /** Running requests still finish. */
  close(): void {
    this.#client?.close(() => undefined);
    this.#isClosing = true;
    // Node would drop the requests that wait for the connection or for a free stream.
    if (this.#streams === 0) setImmediate(() => this.#session?.close());
  }

  destroy(): void {
    this.#client?.destroy(() => undefined);
    this.#session?.destroy();
  }
}
