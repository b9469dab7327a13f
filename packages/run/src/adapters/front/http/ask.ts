/**
 * Sends the test requests with which a wrapper (`rollcall run`) or a front (its proxy) finds out whether the program is
 * ready, and whether it accepts a token. Each exported function resolves to the HTTP status, or to `undefined` if there
 * is no response.
 */
import { request } from 'node:http';
import { connect as connectHttp2, type OutgoingHttpHeaders } from 'node:http2';
import { parseReadyRequest } from '@rollcall/core/internal/run';
import { exchange } from '@rollcall/platforms/internal/exchange';
import type { Presentation } from '../../../places/place.ts';
import { type Address, hostOf, originOf } from '../../../plan.ts';
import { httpStatusOf } from '../../../proxy/grpc.ts';
import { dialHttp } from '../../system/dial.ts';

/** A test request. The inherited fields contain the headers or query that carry the token, if any. */
export interface Question extends Presentation {
  readonly to: Address;
  /** The value of `--ready-path`, which may begin with a method. */
  readonly path: string;
  readonly timeoutMs: number;
}

const ASK_AGAIN_MS = 1_000;
const USER_AGENT = { 'User-Agent': 'rollcall-run' };
const GRPC_CALL = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
const EMPTY_MESSAGE = Buffer.alloc(5);

/** Sends one request over HTTP/1.1. */
export function askHttp1(question: Question): Promise<number | undefined> {
  const { to, timeoutMs } = question;
  // The timeout may come from a measured time, and Node throws unless it is a whole number.
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  const headers = { Host: hostOf(to), ...question.headers, ...USER_AGENT };
  // The body is read after the exchange has finished, so the request needs the signal too.
  const sent = request({
    createConnection: () => dialHttp(to, 'http/1.1'),
    method: parseReadyRequest(question.path).method,
    path: urlOf(question),
    signal,
    headers,
    insecureHTTPParser: true,
  });
  return exchange(sent, { signal, read: (response) => response.resume().statusCode }).catch(() => undefined);
}

/**
 * Sends the request over HTTP/2. If that returns an error status or a gRPC response, the path may be a gRPC method, so
 * it is tried again as a gRPC call. A gRPC status is converted to the matching HTTP status.
 */
export async function askHttp2(question: Question): Promise<number | undefined> {
  const plain = await askOnNewSession(question, { ':method': parseReadyRequest(question.path).method });
  if (plain === undefined) return undefined;
  const isHttpSuccess = plain.status < 400 && !plain.isGrpc;
  if (isHttpSuccess) return plain.status;
  const grpcCall = await askOnNewSession(question, GRPC_CALL, EMPTY_MESSAGE);
  return (grpcCall?.isGrpc === false ? plain : grpcCall)?.status;
}

function askOnNewSession(
  question: Question,
  headers: OutgoingHttpHeaders,
  body?: Buffer,
): Promise<{ status: number; isGrpc: boolean } | undefined> {
  const { to, timeoutMs } = question;
  const session = connectHttp2(originOf(to), { createConnection: () => dialHttp(to, 'h2') });
  const { promise, resolve } = Promise.withResolvers<{ status: number; isGrpc: boolean } | undefined>();
  const timer = setTimeout(() => resolve(undefined), timeoutMs);
  let hasGreeted = false;
  session
    .on('error', () => undefined)
    .once('remoteSettings', () => {
      hasGreeted = true;
    });
  const stream = session.request({ ':path': urlOf(question), ...headers, ...question.headers, ...USER_AGENT });
  stream.on('response', ({ ':status': status = 500, 'grpc-status': grpc }) => {
    if (grpc !== undefined) resolve({ status: httpStatusOf(grpc), isGrpc: true });
    else if (body === undefined || status !== 200) resolve({ status, isGrpc: false });
  });
  stream.on('trailers', (trailers) => resolve({ status: httpStatusOf(trailers['grpc-status']), isGrpc: true }));
  // Some gRPC servers reset a request that they do not understand. That counts as 404.
  stream
    .on('error', () => undefined)
    .on('close', () => resolve(hasGreeted ? { status: 404, isGrpc: false } : undefined));
  stream.resume().end(body);
  return promise.finally(() => {
    clearTimeout(timer);
    session.destroy();
  });
}

function urlOf({ path: value, query }: Question): string {
  const { path } = parseReadyRequest(value);
  return query === undefined ? path : `${path}${path.includes('?') ? '&' : '?'}${query}`;
}

/**
 * Calls `askOnce`, and calls it again at growing intervals while the first call is pending. Resolves to the result of
 * the first call, or to an earlier status other than 503 from a later call.
 *
 * A request that hangs looks like one that is slow, so it stays open while further ones follow. None is cut off early,
 * because SIGPIPE could kill a simple program.
 */
export function askRepeatedly(askOnce: () => Promise<number | undefined>): Promise<number | undefined> {
  let timer: NodeJS.Timeout | undefined;
  return new Promise<number | undefined>((resolve, reject) => {
    let unanswered = 0;
    const askAgain = (): void => {
      unanswered += 1;
      // The pauses grow, because a slow program with one thread has to work through every request.
      timer = setTimeout(askAgain, ASK_AGAIN_MS * 2 ** unanswered);
      askOnce().then((status) => {
        unanswered -= 1;
        // Ignore 503, because the program may reject this request only because it is busy with the first.
        if (status !== undefined && status !== 503) resolve(status);
      }, reject);
    };
    timer = setTimeout(askAgain, ASK_AGAIN_MS);
    askOnce().then(resolve, reject);
  }).finally(() => clearTimeout(timer));
}
