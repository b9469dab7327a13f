import type { Browser } from '../browser.ts';
import { readHubError } from './hub-error.ts';
import { type Answer, type Input, type Name, routes, urlOf } from './routes.ts';

export interface HubClient {
  readonly call: <N extends Name>(name: N, input?: Input<N>) => Promise<Answer<N>>;
  /** Resolves with a successful response before its body has arrived. */
  readonly open: <N extends Name>(name: N, input: Input<N>, signal: AbortSignal) => Promise<Response>;
  /** The hub's time, because the clock of the operator's machine may be wrong. */
  readonly nowMs: () => number;
}

export const CSRF_TOKEN_KEY = 'rollcall.csrf-token';
const TIMEOUT_MS = 30_000;
/** The `Date` header has whole seconds, and takes time to arrive. */
const DATE_PRECISION_MS = 3_000;

export function createHubClient(browser: Browser, onUnauthenticated: () => void): HubClient {
  let skewMs = 0;

  const open: HubClient['open'] = async (name, input, signal) => {
    const body = input.body === undefined ? null : JSON.stringify(input.body);
    const headers = {
      'x-csrf-token': browser.load(CSRF_TOKEN_KEY) ?? '',
      ...(body === null ? {} : { 'content-type': 'application/json' }),
    };
    const response = await browser.send(urlOf(name, input), { method: routes[name][0], headers, body, signal });
    const measuredMs = Date.parse(response.headers.get('date') ?? '') - browser.nowMs();
    if (Math.abs(measuredMs - skewMs) > DATE_PRECISION_MS) skewMs = measuredMs;
    if (response.status === 401) onUnauthenticated();
    if (!response.ok) throw await readHubError(response);
    return response;
  };

  const call: HubClient['call'] = async (name, input = {}) => {
    const request = new AbortController();
    const cancelTimeout = browser.after(TIMEOUT_MS, () => request.abort());
    try {
      return await (await open(name, input, request.signal)).json();
    } finally {
      cancelTimeout();
    }
  };

  return { open, call, nowMs: () => browser.nowMs() + skewMs };
}
