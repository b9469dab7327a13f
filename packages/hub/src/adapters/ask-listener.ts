/** Sends one request over a new TLS connection, and nothing before the caller has verified the peer. */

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
/** The caller verifies the certificate, by other rules than OpenSSL's. */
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

interface ListenerCheck<Leaf> {
  /** Runs while connecting, so that an inspecting proxy does not hide a listener that is directly reachable. */
  readonly verifyChain: (chain: readonly Uint8Array[]) => Leaf;
  /** Runs afterward, and may ask the database. */
  readonly verifyLeaf: (leaf: Leaf) => Promise<void>;
}

/** Rejects with `listener_unreachable`, `listener_timeout`, `listener_answer_unusable`, or the error of a check. */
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
    // The request takes the socket at once. Node refuses one with unread bytes, and session tickets are about to arrive.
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
    // A failed check explains more than a failed connection.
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

/** Returns the status from this hub's own listener for hosts. Rejects with `hub_unreachable`, `hub_timeout` or the error of `verify`. */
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
