/**
 * Sends HTTPS requests from the hub to a listener: the optional HTTPS port of a host's agent, or the hub's own port for
 * hosts. Each request uses a new TLS connection, and nothing is sent until the caller has verified the peer's
 * certificate.
 */

import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { type Answer, exchange, readAnswer, readStatus } from '@rollcall/platforms/internal/exchange';
import { ownAddress, parseListenAddress } from '@rollcall/protocol';
import { dialTls } from '@rollcall/protocol/adapters/outbound';
import { presentedChain } from '@rollcall/x509';

const ANSWER_MAX_BYTES = 65_536; // 64 KiB
/** OpenSSL's verification is turned off, because the caller verifies the certificate by Rollcall's own rules. */
const UNVERIFIED: ConnectionOptions = { minVersion: 'TLSv1.3', ALPNProtocols: ['http/1.1'], rejectUnauthorized: false };

export interface ListenerRequest {
  /** `HOST:PORT`. */
  readonly address: string;
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

export interface ListenerTimeouts {
  readonly connectTimeoutMs: number;
  readonly hostAnswerTimeoutMs: number;
}

/** The two checks of the peer's certificate. Each throws to reject the peer. */
interface ListenerCheck<Leaf> {
  /**
   * Verifies the chain and returns its leaf. It runs while connecting, so that a proxy that intercepts TLS does not
   * hide a listener that is directly reachable.
   */
  readonly verifyChain: (chain: readonly Uint8Array[]) => Leaf;
  /** Verifies the leaf after connecting, and before the request is sent. It may query the database. */
  readonly verifyLeaf: (leaf: Leaf) => Promise<void>;
}

/**
 * Sends one request to an agent's listener, and returns the response, whose body may have at most 64 KiB. Connecting
 * and waiting for the response have separate timeouts. Rejects with `listener_unreachable`, `listener_timeout`,
 * `listener_answer_unusable`, or the error of a certificate check.
 */
export async function askListener<Leaf>(
  { address, method, path, headers, body }: ListenerRequest,
  { verifyChain, verifyLeaf }: ListenerCheck<Leaf>,
  clock: Pick<Clock, 'after'>,
  timeouts: ListenerTimeouts,
): Promise<Answer> {
  const deadline = new AbortController();
  const limit = (phase: string, ms: number): (() => void) =>
    clock.after(ms, () => deadline.abort(new RollcallError('listener_timeout', { phase })));
  const leaves = new Map<TLSSocket, Leaf>();
  let cancel = limit('connect', timeouts.connectTimeoutMs);
  let socket: TLSSocket | undefined;
  let verifying: Promise<void> | undefined;
  try {
    const verify = (each: TLSSocket): unknown => leaves.set(each, verifyChain(presentedChain(each)));
    socket = await dialTls(parseListenAddress(address), UNVERIFIED, deadline.signal, verify);
    cancel();
    verifying = verifyLeaf(leaves.get(socket) as Leaf);
    // Attach the request to the socket at once, although it is sent later. Node refuses a socket with unread bytes, and
    // TLS session tickets are about to arrive.
    const request = httpRequest({ createConnection: () => socket, method, path, maxHeaderSize: limits.headerBytes });
    const length = body === undefined ? {} : { 'content-length': body.length };
    const send = async (): Promise<void> => {
      await verifying;
      if (request.destroyed) return;
      cancel = limit('answer', timeouts.hostAnswerTimeoutMs);
      request.setHeaders(new Map(Object.entries({ ...headers, host: address, connection: 'close', ...length })));
      request.end(body);
    };
    const read = (response: Parameters<typeof readAnswer>[0]): Promise<Answer> =>
      readAnswer(response, ANSWER_MAX_BYTES);
    return await exchange(request, { signal: deadline.signal, send, read });
  } catch (error) {
    // If the certificate check has failed too, throw its error, which explains more than a failed connection.
    await verifying;
    throw toListenerError(deadline.signal.aborted ? deadline.signal.reason : error);
  } finally {
    cancel();
    socket?.destroy();
  }
}

function toListenerError(error: unknown): RollcallError {
  if (isRollcallError(error)) return error;
  const code = (error as { readonly code?: unknown }).code;
  const cause = typeof code === 'string' ? code : 'unknown';
  if (cause === 'EFBIG') return new RollcallError('listener_answer_unusable', { reason: 'too large' });
  // Errors of Node's HTTP parser: not HTTP, or headers too large.
  if (cause.startsWith('HPE_'))
    return new RollcallError('listener_answer_unusable', { reason: cause }, { cause: error });
  return new RollcallError('listener_unreachable', { cause }, { cause: error });
}

/**
 * Sends one request to this hub's own listener for hosts, and returns the HTTP status. `verify` receives the server's
 * certificate first. Rejects with `hub_unreachable`, `hub_timeout` or a `RollcallError` from `verify`.
 */
export async function askOwnListener(
  { address, ...request }: ListenerRequest,
  verify: (leaf: Uint8Array) => void,
): Promise<number> {
  const signal = AbortSignal.timeout(limits.requestTimeoutMs);
  const { host, port } = ownAddress(parseListenAddress(address));
  const socket = connect({ host, port, ...UNVERIFIED }).on('error', () => undefined);
  try {
    await once(socket, 'secureConnect', { signal });
    verify(presentedChain(socket)[0] ?? new Uint8Array());
    const sent = httpRequest({ ...request, host, port, createConnection: () => socket });
    return await exchange(sent, { signal, read: readStatus });
  } catch (cause) {
    throw isRollcallError(cause)
      ? cause
      : new RollcallError(signal.aborted ? 'hub_timeout' : 'hub_unreachable', {}, { cause });
  } finally {
    socket.destroy();
  }
}
