/**
 * One HTTP request and its response, bounded in time and size whatever the peer does. The caller chooses the connection
 * and verifies the peer. No redirect is followed.
 */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { readAtMost } from '@rollcall/core/text';

export interface Exchange<Result> {
  /** Covers the whole exchange, so that a peer cannot extend it by sending slowly. */
  readonly signal: AbortSignal;
  /** Ends the request; by default without a body. No response is read until this has succeeded. */
  readonly send?: (request: ClientRequest) => unknown;
  readonly read: (response: IncomingMessage) => Result | Promise<Result>;
}

/** Rejects with the signal's reason, the error of `send` or `read`, or a system error, and then closes the connection. */
export async function exchange<Result>(
  request: ClientRequest,
  { signal, send = (unsent) => unsent.end(), read }: Exchange<Result>,
): Promise<Result> {
  // A destroyed request reports nothing while it waits for a connection, so each step also waits for this.
  const { promise: failed, reject } = Promise.withResolvers<never>();
  const abort = (): void => reject(signal.reason);
  const responded = new Promise<IncomingMessage>((resolve) => {
    request.on('error', reject).once('response', (response) => resolve(response.on('error', () => undefined)));
  });
  refuseUpgrade(request);
  signal.addEventListener('abort', abort);
  try {
    signal.throwIfAborted();
    await Promise.race([failed, send(request)]);
    return await Promise.race([failed, responded.then(read)]);
  } catch (error) {
    request.destroy();
    throw error;
  } finally {
    failed.catch(() => undefined);
    signal.removeEventListener('abort', abort);
  }
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
}

/** Rejects with `EFBIG` above the limit, and with `ECONNRESET` if the body is incomplete. */
export async function readAnswer(response: IncomingMessage, maxBytes: number): Promise<Answer> {
  const body = await readAtMost(response, maxBytes);
  // On some versions of Node, the stream ends without an error if the peer dies in the middle.
  if (!response.complete) throw Object.assign(new Error('truncated response'), { code: 'ECONNRESET' });
  return { status: response.statusCode ?? 0, headers: response.headers, body };
}

/** Closes the connection without reading the body. */
export function readStatus(response: IncomingMessage): number {
  response.destroy();
  return response.statusCode ?? 0;
}

/**
 * Reports `101 Switching Protocols` like an error of the HTTP parser. By default, Node emits neither `response` nor
 * `error` for it.
 */
export function refuseUpgrade(request: ClientRequest): void {
  request.once('upgrade', (_response, socket) => {
    socket.on('error', () => undefined).destroy();
    request.emit('error', Object.assign(new Error('unexpected protocol upgrade'), { code: 'HPE_INVALID_STATUS' }));
  });
}
