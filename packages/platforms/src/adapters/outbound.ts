/**
 * Sends HTTP requests to third-party systems, with limits on time and size. `https:` URLs honor `HTTPS_PROXY` and
 * `NO_PROXY`, as described in `dial.ts`. `http:` URLs never use a proxy.
 */
import { addAbortListener } from 'node:events';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { Agent, type RequestOptions, request as tlsRequest } from 'node:https';
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { dialTls } from './dial.ts';
import { exchange, readAnswer } from './exchange.ts';

export { dialTls, HopError } from './dial.ts';

const CONNECT_TIMEOUT_MS = 10_000;
const DEFAULT_TIMEOUT_MS = 30_000;
const DEFAULT_MAX_BYTES = 16 * 2 ** 20;

export interface OutboundInit extends RequestInit {
  /** TLS settings. If `ca` is set, it is trusted instead of the system's root certificates. */
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'servername'>;
  /** The time limit for the whole request and response. The default is 30 seconds. */
  readonly timeoutMs?: number;
  /** The size limit for the response body. The default is 16 MiB. */
  readonly maxBytes?: number;
  /**
   * If set, a response with status 200 is streamed to this function line by line, and the returned body is empty.
   * `maxBytes` then limits the length of a line.
   */
  readonly onLine?: (line: string) => void;
}

/** An HTTPS agent that connects through `dialTls`, for `https.request` and for libraries that accept an agent. */
export class OutboundAgent extends Agent {
  override createConnection(
    options: RequestOptions,
    created?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const target = { host: options.host ?? 'localhost', port: Number(options.port) };
    dialTls(target, options as ConnectionOptions, AbortSignal.timeout(CONNECT_TIMEOUT_MS)).then(
      (socket) => created?.(null, socket),
      (error: unknown) => created?.(error as Error, undefined as never),
    );
  }
}

let sharedAgent: OutboundAgent | undefined;

/**
 * Sends a request like `fetch`, but follows no redirects and reads the whole body before it resolves. Throws an error
 * with a `code` such as `ECONNREFUSED`, `ETIMEDOUT` or `EFBIG` (response too large), or the reason of an aborted
 * signal.
 */
export async function outboundFetch(input: string | URL | Request, init: OutboundInit = {}): Promise<Response> {
  const { tls, timeoutMs = DEFAULT_TIMEOUT_MS, maxBytes = DEFAULT_MAX_BYTES } = init;
  const asked = new Request(input, init);
  const body = asked.body === null ? undefined : Buffer.from(await asked.arrayBuffer());
  const headers = {
    'user-agent': 'rollcall',
    ...Object.fromEntries(asked.headers),
    ...(body && { 'content-length': body.length }),
  };
  const signal = init.signal ?? asked.signal;
  signal.throwIfAborted();
  const options = { method: asked.method, headers };
  // Close idle connections after 4 seconds, before the common server timeout of 5 seconds.
  sharedAgent ??= new OutboundAgent({ keepAlive: true, timeout: 4_000 });
  const sent = asked.url.startsWith('https:')
    ? tlsRequest(asked.url, { ...options, ...tls, agent: sharedAgent })
    : plainRequest(asked.url, { ...options, agent: false });
  const deadline = new AbortController();
  const timer = setTimeout(
    () => deadline.abort(Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })),
    timeoutMs,
  );
  const aborting = addAbortListener(signal, () => deadline.abort(signal.reason));
  return exchange(sent, {
    signal: deadline.signal,
    send: () => sent.end(body),
    read: (message) =>
      init.onLine && message.statusCode === 200
        ? readLines(message, maxBytes, init.onLine)
        : toResponse(message, maxBytes),
  }).finally(() => {
    clearTimeout(timer);
    aborting[Symbol.dispose]();
  });
}

async function readLines(
  message: IncomingMessage,
  maxBytes: number,
  onLine: (line: string) => void,
): Promise<Response> {
  let rest = '';
  for await (const chunk of message.setEncoding('utf8')) {
    const lines = `${rest}${chunk}`.split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > maxBytes) throw Object.assign(new Error('line too long'), { code: 'EFBIG' });
    for (const line of lines) onLine(line);
  }
  return new Response();
}

async function toResponse(message: IncomingMessage, maxBytes: number): Promise<Response> {
  const { status, body } = await readAnswer(message, maxBytes);
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(message.headersDistinct)) {
    for (const value of values) headers.append(name, value);
  }
  return new Response(body.length === 0 ? null : new Uint8Array(body), { status, headers });
}
