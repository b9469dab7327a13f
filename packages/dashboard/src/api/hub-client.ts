import type { Browser } from '../browser.ts';
import { readHubError } from './hub-error.ts';
import { type Answer, type Input, type Name, routes, urlOf } from './routes.ts';

export interface HubClient {
  readonly call: <N extends Name>(name: N, input?: Input<N>, signal?: AbortSignal) => Promise<Answer<N>>;
  /** Resolves with a successful response before its body has arrived. */
  readonly open: <N extends Name>(name: N, input?: Input<N>, signal?: AbortSignal) => Promise<Response>;
}

export const CSRF_TOKEN_KEY = 'rollcall.csrf-token';

export function createHubClient(browser: Browser, onUnauthenticated: () => void): HubClient {
  const open: HubClient['open'] = async (name, input = {}, signal) => {
    const body = input.body === undefined ? null : JSON.stringify(input.body);
    const response = await browser.send(urlOf(name, input), {
      method: routes[name][0],
      headers: {
        'x-csrf-token': browser.load(CSRF_TOKEN_KEY) ?? '',
        ...(body === null ? {} : { 'content-type': 'application/json' }),
      },
      body,
      signal: signal ?? null,
    });
    if (response.status === 401) onUnauthenticated();
    if (!response.ok) throw await readHubError(response);
    return response;
  };
  return { open, call: async (name, input, signal) => (await open(name, input, signal)).json() };
}
