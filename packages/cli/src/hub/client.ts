/**
 * The typed HTTP client through which CLI commands call the operator API of the hub (the Rollcall server), over its
 * Unix socket or TLS. It turns connection failures and error responses into `RollcallError`s, and does not retry.
 */
import { type ErrorCode, type ErrorDetails, errorTable, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { AnswerOf, BodyOf, Problem, QueryOf, Route } from '@rollcall/protocol';
import type { HubAddress, SendRequest, SocketAnswer } from '../ports.ts';
import { usageError } from '../usage-error.ts';
import { describeConnectFailure } from './connect-failure.ts';

export interface CallOptions<R extends Route> {
  readonly params?: Readonly<Record<string, string>>;
  readonly body?: BodyOf<R>;
  readonly query?: QueryOf<R>;
}

export interface HubClient {
  /**
   * Sends one request and returns the parsed response. Throws the hub's error code if the hub refuses,
   * `operator_refused` if authentication fails, and `hub_refused` for an unknown code. Throws `hub_unreachable`,
   * `hub_no_answer` or `hub_answer_unusable` if there is no usable response.
   */
  call<R extends Route>(route: R, options?: CallOptions<R>): Promise<AnswerOf<R>>;
}

export interface HubConnection {
  readonly to: HubAddress;
  readonly headers: Readonly<Record<string, string>>;
}

export interface HubClientParts {
  /**
   * Returns the address and headers. It is not called before the first request, because a TCP connection needs
   * credential files.
   */
  readonly connection: () => Promise<HubConnection>;
  /**
   * The user name for the audit log. The hub records it as unverified, because Node cannot read a socket's peer
   * credentials.
   */
  readonly actor: string;
  readonly version: string;
  readonly send: SendRequest;
  readonly clock: Clock;
}

/** Creates a client. Each call times out after `limits.operatorCallMs`. */
export function createHubClient(parts: HubClientParts): HubClient {
  return {
    async call(route, options = {}) {
      const answer = await exchange(parts, route, options);
      const json = parseAnswer(answer, route.method !== 'GET');
      if (answer.status >= 200 && answer.status < 300) return checkedAnswer(route, json);
      throw refusal(answer.status, json);
    },
  };
}

async function exchange<R extends Route>(
  parts: HubClientParts,
  route: R,
  options: CallOptions<R>,
): Promise<SocketAnswer> {
  const body = options.body === undefined ? undefined : JSON.stringify(options.body);
  const { to, headers } = await parts.connection();
  const deadline = new AbortController();
  const cancel = parts.clock.after(limits.operatorCallMs, () => deadline.abort());
  try {
    return await parts.send({
      to,
      method: route.method,
      path: fillPath(route.path, options.params ?? {}) + fillQuery(options.query),
      headers: {
        accept: 'application/json, application/problem+json',
        'user-agent': `rollcall/${parts.version}`,
        'x-rollcall-actor': asHeader(parts.actor),
        ...headers,
        ...(body === undefined
          ? {}
          : { 'content-type': 'application/json', 'content-length': String(Buffer.byteLength(body)) }),
      },
      body,
      maxBytes: limits.operatorAnswerMaxBytes,
      signal: deadline.signal,
    });
  } catch (error) {
    throw describeConnectFailure(error, to, route.method !== 'GET');
  } finally {
    cancel();
  }
}

/**
 * Fills in a path such as `/v1/hosts/:host`. Encodes each parameter, and throws `usage` for an empty one, `.` or `..`,
 * so that a parameter cannot escape its segment.
 */
function fillPath(path: string, params: Readonly<Record<string, string>>): string {
  return path.replace(/:([a-z]+)/g, (_, name: string) => {
    const value = params[name] ?? '';
    if (value === '' || value === '.' || value === '..') throw usageError(`invalid ${name}`);
    return encodeURIComponent(value);
  });
}

function fillQuery(query: unknown): string {
  const entries = Object.entries((query ?? {}) as Record<string, unknown>).filter(([, value]) => value !== undefined);
  return entries.length === 0
    ? ''
    : `?${new URLSearchParams(entries.map(([name, value]): [string, string] => [name, String(value)])).toString()}`;
}

/** Parses the body as JSON. Throws `hub_no_answer` or `hub_answer_unusable` if it is not JSON. */
function parseAnswer({ status, body }: SocketAnswer, isWrite: boolean): JsonValue {
  try {
    return parseJson(body);
  } catch (cause) {
    // The HTTP server of a stalled hub, or a proxy in front of it, sends these statuses without a JSON body.
    if (status === 408 || status >= 500) {
      const hint = `Check the hub’s log. ${isWrite ? errorTable.hub_no_answer.hint : 'Nothing was changed.'}`;
      const reason = 'the hub did not respond in time';
      throw new RollcallError('hub_no_answer', { status, reason, hint }, { cause });
    }
    throw new RollcallError('hub_answer_unusable', { status, reason: 'not JSON' }, { cause });
  }
}

/**
 * Returns the response as the route's type, or throws `hub_answer_unusable` if required fields are missing, which
 * indicates a version mismatch. The hub is trusted, so nothing else is validated.
 */
function checkedAnswer<R extends Route>(route: R, json: JsonValue): AnswerOf<R> {
  const required = (route.answer as { readonly required?: readonly string[] }).required ?? [];
  const missing = decode.isObject(json) ? required.filter((field) => !(field in json)) : ['object'];
  if (missing.length > 0) throw new RollcallError('hub_answer_unusable', { missing });
  return json as AnswerOf<R>;
}

/**
 * Converts an error response into an error. The hub's problem document (its JSON error body) is kept as the cause,
 * because it is more specific than the local error table.
 */
function refusal(status: number, json: JsonValue): RollcallError {
  // A failed authentication has no details (the uniform refusal guarantee).
  if (status === 401) return new RollcallError('operator_refused');
  if (!decode.isObject(json) || typeof json['code'] !== 'string') return new RollcallError('hub_refused', { status });
  const problem = json as unknown as Problem;
  const known = Object.hasOwn(errorTable, problem.code);
  return new RollcallError(known ? (problem.code as ErrorCode) : 'hub_refused', plainDetails(problem.details), {
    cause: { problem } satisfies RemoteRefusal,
  });
}

/** The `cause` of an error that was created from the hub's problem document. */
export interface RemoteRefusal {
  readonly problem: Problem;
}

/** Returns the hub's problem document behind an error, or `undefined` if the error has none. */
export function remoteRefusal(error: RollcallError): Problem | undefined {
  const cause = error.cause;
  return typeof cause === 'object' && cause !== null && 'problem' in cause
    ? (cause as RemoteRefusal).problem
    : undefined;
}

/** Keeps only the details that are scalars or lists of strings. */
function plainDetails(details: unknown): ErrorDetails {
  const entries = Object.entries(decode.isObject(details) ? details : {}).filter(([, value]) => isPlain(value));
  return Object.fromEntries(entries) as ErrorDetails;
}

function isPlain(value: unknown): boolean {
  if (Array.isArray(value)) return value.every((item) => typeof item === 'string');
  return value === null || ['string', 'number', 'boolean'].includes(typeof value);
}

/** Restricts the text to visible ASCII, which is safe in a header and in the hub's log. */
function asHeader(text: string): string {
  return text.replace(/[^\x21-\x7e]/g, '?').slice(0, 64) || 'unknown';
}
