/**
 * Performs one HTTP request and reads its response, within limits on time and size that hold whatever the peer does.
 * The caller chooses the connection and verifies the peer. Redirects are not followed.
 */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { readAtMost } from '@rollcall/core/text';

export interface Exchange<Result> {
  /** Aborts the exchange. It covers the whole exchange, so that a peer cannot extend it by sending slowly. */
  readonly signal: AbortSignal;
  /** Finishes sending the request, by default without a body. The response is not read until this has succeeded. */
  readonly send?: (request: ClientRequest) => unknown;
  /** Turns the response into the result of the exchange. */
  readonly read: (response: IncomingMessage) => Result | Promise<Result>;
}

/**
 * Sends `request`, and returns what `read` makes of the response. On failure, closes the connection and throws the
 * signal's reason, the error of `send` or `read`, or a system error.
 */
export async function exchange<Result>(
  request: ClientRequest,
  { signal, send = (unsent) => unsent.end(), read }: Exchange<Result>,
): Promise<Result> {
  // A destroyed request emits no event while it waits for a connection, so each step also races against `failed`.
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

/** Reads the whole response. Throws `EFBIG` if the body exceeds `maxBytes`, and `ECONNRESET` if it is incomplete. */
export async function readAnswer(response: IncomingMessage, maxBytes: number): Promise<Answer> {
  const body = await readAtMost(response, maxBytes);
  // On some versions of Node, the stream ends without an error if the peer dies in the middle.
  if (!response.complete) throw Object.assign(new Error('truncated response'), { code: 'ECONNRESET' });
  return { status: response.statusCode ?? 0, headers: response.headers, body };
}

/** Returns the status code, and closes the connection without reading the body. */
export function readStatus(response: IncomingMessage): number {
  response.destroy();
  return response.statusCode ?? 0;
}

/**
 * Makes `request` fail with the parser error `HPE_INVALID_STATUS` if the server answers `101 Switching Protocols`. By
 * default, Node emits neither `response` nor `error` for that status.
 */
export function refuseUpgrade(request: ClientRequest): void {
  request.once('upgrade', (_response, socket) => {
    socket.on('error', () => undefined).destroy();
    request.emit('error', Object.assign(new Error('unexpected protocol upgrade'), { code: 'HPE_INVALID_STATUS' }));
  });
}
