/**
 * Sends one JSON request to the HTTP API of an external platform, such as a secret manager or a KMS. It applies a
 * deadline, retries where that is safe, optionally follows a redirect, and reports failures as a `PlatformError` that
 * contains no secret.
 */
import { addAbortListener } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { codeOf } from '../error-text.ts';
import { evaluateRedirect, pauseMsAfter } from '../next-attempt.ts';
import { isPlatformError, PlatformError, type PlatformFailure } from '../secret-store.ts';
import { secretsOf, serviceReason } from '../service-reason.ts';
import { parseMembers } from '../single-value.ts';
import { HopError, type OutboundInit, outboundFetch } from './outbound.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** The time limit for finding credentials and for all attempts together, 15 seconds by default. */
  readonly timeoutMs?: number;
  /**
   * Whether sending the request twice does no harm, so that it can be retried after a 5xx status or a connection reset.
   * By default, `callApi` assumes that only for a GET that does not stream.
   */
  readonly isHarmless?: boolean;
}

/** Describes one platform's API. `Failure` is the body of its error responses. */
export interface Api<Failure> {
  readonly name: string;
  /** Whether to follow one 307 or 308 redirect with the same credentials. Never follows from HTTPS to HTTP. */
  readonly followsRedirect?: boolean;
  /** The headers and fields that errors may quote. All other values of a request are redacted. */
  readonly publicFields?: readonly string[];
  /** Classifies an error response, and extracts its message. */
  explain(status: number, body: Failure): Explanation;
}

export interface Explanation {
  readonly kind: PlatformFailure;
  readonly type?: string;
  readonly text: string;
  readonly permission?: string | undefined;
}

interface ApiRequest {
  readonly method: string;
  readonly url: string;
  readonly body: object | undefined;
  readonly ca?: string | undefined;
  readonly tls?: OutboundInit['tls'];
  readonly stream?: Pick<OutboundInit, 'onLine' | 'timeoutMs'> | undefined;
  readonly onResponse?: (response: Response) => void;
  readonly headers: (body: string | undefined) => Promise<Record<string, string>>;
}

interface Call {
  /** The current target. A redirect changes it, so that an error reports the server that actually failed. */
  readonly route: { url: string; isRedirected: boolean };
  readonly isHarmless: boolean;
  readonly signal: AbortSignal;
}

const TIMEOUT_MS = 15_000;
const RESETS = new Set(['ECONNRESET', 'EPIPE']);

/**
 * Sends the request, and returns the parsed JSON of a successful response, or `{}` for an empty body. Rejects with a
 * `PlatformError`. Its kind comes from `api.explain` for an error response, and is `unreachable` after a network
 * failure, a timeout or a cancellation.
 */
export async function callApi<Answer, Failure>(
  api: Api<Failure>,
  request: ApiRequest,
  options: CallOptions = {},
): Promise<Answer> {
  // A repeated stream would deliver its lines twice.
  const { isHarmless = request.method === 'GET' && request.stream === undefined } = options;
  const route = { url: request.url, isRedirected: false };
  try {
    return await withDeadline((signal) => send<Answer, Failure>(api, request, { route, isHarmless, signal }), options);
  } catch (error) {
    throw unreachable(`${api.name} at ${new URL(route.url).host}`, error);
  }
}

/**
 * Runs `work` with a time limit, and returns its result. Rejects with the code `ETIMEDOUT` when the time is up, or
 * `ECANCELED` when the caller's signal aborts, even if `work` ignores the signal that it receives.
 */
export async function withDeadline<T>(
  work: (signal: AbortSignal) => Promise<T>,
  { signal: given, timeoutMs = TIMEOUT_MS }: CallOptions = {},
): Promise<T> {
  const ended = new AbortController();
  // Credential libraries accept no signal, so race the work against the deadline as well.
  const deadline = Promise.withResolvers<never>();
  const end = (code: string) => {
    deadline.reject(Object.assign(new Error(code), { code }));
    ended.abort();
  };
  const timer = setTimeout(end, timeoutMs, 'ETIMEDOUT');
  const listener = given && addAbortListener(given, () => end('ECANCELED'));
  try {
    return await Promise.race([deadline.promise, work(ended.signal)]);
  } finally {
    clearTimeout(timer);
    listener?.[Symbol.dispose]();
  }
}

/**
 * Returns the error for a call that received no response, or `error` itself if that is already a `PlatformError`. It
 * does not quote a library's message, which may contain a secret.
 */
export function unreachable(service: string, error: unknown): PlatformError {
  if (isPlatformError(error)) return error;
  const cause = error instanceof HopError ? error.message : codeOf(error);
  return new PlatformError('unreachable', `cannot reach ${service}: ${cause}`, (error as NodeJS.ErrnoException).code);
}

/** Returns the error for a response that reports a failure, with the strings in `secrets` redacted. */
export function answered(
  service: string,
  status: number,
  { kind, type, text, permission }: Explanation,
  secrets: unknown,
): PlatformError {
  const said = String(text).trim() && `: ${text}`;
  return new PlatformError(
    kind,
    `${service} answered ${serviceReason(`${type || status}${said}`, secrets)}`,
    type,
    permission,
  );
}

/** Returns the usual kind of failure for an HTTP error status. */
export function kindOfStatus(status: number): PlatformFailure {
  if (status === 401 || status === 403) return 'denied';
  if (status === 404) return 'not_found';
  if (status === 409) return 'conflict';
  if (status === 429) return 'throttled';
  return status >= 500 ? 'unreachable' : 'refused';
}

/**
 * Returns the origin and path of the URL `value`, without a trailing slash. Throws a `misconfigured` error that refers
 * to `variable` unless the value is an HTTP or HTTPS URL.
 */
export function endpointOf(variable: string, value: string | undefined): string {
  const url = URL.parse(value ?? '');
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new PlatformError('misconfigured', `set ${variable} to a URL that starts with https:// or http://`);
  return url.origin + url.pathname.replace(/\/$/, '');
}

async function send<Answer, Failure>(api: Api<Failure>, request: ApiRequest, call: Call): Promise<Answer> {
  const { isHarmless, signal } = call;
  const body = request.body && JSON.stringify(request.body);
  const tls = { ...request.tls, ...(request.ca && { ca: request.ca }) };
  for (let attempt = 1; ; attempt += 1) {
    const pauseOrThrow = async (
      error: unknown,
      kind: PlatformFailure,
      retryAfter: string | null,
    ): Promise<undefined> => {
      const pauseMs = pauseMsAfter({ attempt, kind, isHarmless, retryAfter }, Math.random());
      if (pauseMs === undefined) throw error;
      await sleep(pauseMs, undefined, { signal });
    };
    const headers = await request.headers(body);
    const init = { method: request.method, headers, body: body ?? null, signal, ...request.stream, tls };
    const response = await fetchRouted(api, call.route, init).catch((error: unknown) => {
      if (!RESETS.has(codeOf(error))) throw error;
      return pauseOrThrow(error, 'unreachable', null);
    });
    if (response === undefined) continue;
    request.onResponse?.(response);
    const answer = parseMembers((await response.text()) || '{}');
    if (response.ok && answer !== undefined) return answer as Answer;
    if (response.ok) throw new PlatformError('refused', `${api.name} did not answer with JSON`);
    const secrets = [request.body, headers].map((sent) =>
      secretsOf(sent, ['content-type', ...(api.publicFields ?? [])]),
    );
    const error = answered(api.name, response.status, api.explain(response.status, (answer ?? {}) as Failure), secrets);
    await pauseOrThrow(error, error.kind, response.headers.get('retry-after'));
  }
}

/** Fetches `route.url`, follows one redirect if the API allows that, and records the new URL in `route`. */
async function fetchRouted(api: Api<never>, route: Call['route'], init: OutboundInit): Promise<Response> {
  const response = await outboundFetch(route.url, init);
  const isRedirect = response.status === 307 || response.status === 308;
  if (!api.followsRedirect || !isRedirect) return response;
  // While a cluster elects its leader, its servers may point at each other.
  if (route.isRedirected) throw new PlatformError('unreachable', `${api.name} redirected the request twice`);
  const next = evaluateRedirect(route.url, response.headers.get('location'));
  if ('refusal' in next)
    throw new PlatformError(
      'refused',
      `${api.name} redirected the request ${next.refusal}: check the address that it advertises`,
    );
  [route.url, route.isRedirected] = [next.url, true];
  return fetchRouted(api, route, init);
}
