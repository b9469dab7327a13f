/** The connection to the program for one caller's connection. A pool would starve a program with one thread. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type ClientSessionRequestOptions,
  connect as connectHttp2,
  type OutgoingHttpHeaders,
  type SessionOptions,
} from 'node:http2';
import { type Address, originOf } from '../../../plan.ts';
import { dialHttp } from '../../system/dial.ts';
import { Http1Client } from './http1-client.ts';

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

export class Uplink {
  readonly to: Address;
  readonly client: Http1Client;
  #session: ClientHttp2Session | undefined;
  #streams = 0;
  #isClosing = false;

  constructor(to: Address) {
    this.to = to;
    this.client = new Http1Client(to, HEADER_BYTES);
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
    this.client.close();
    this.#isClosing = true;
    // Node would drop the requests that wait for the connection or for a free stream.
    if (this.#streams === 0) setImmediate(() => this.#session?.close());
  }

  destroy(): void {
    this.client.destroy();
    this.#session?.destroy();
  }
}
