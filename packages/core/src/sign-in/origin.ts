/** Decides whether a request to the dashboard comes from the dashboard's own page. */

export interface OriginHeaders {
  readonly host?: string | undefined;
  readonly origin?: string | undefined;
  readonly 'sec-fetch-site'?: string | undefined;
  readonly 'sec-fetch-dest'?: string | undefined;
}

const LOOPBACK = /^(?:localhost|\[::1\]|127(?:\.\d{1,3}){3})$/i;

/** `name` as in a URL, so an IPv6 address has brackets. */
export function isLoopbackName(name: string): boolean {
  return LOOPBACK.test(name);
}

/**
 * Returns the origin under which the browser has opened the dashboard, or `undefined` to refuse the request. With DNS
 * rebinding, a foreign page reaches the listener, but under its own name. Without a declared origin, every loopback
 * port is accepted, because an SSH tunnel may use another one than the listener.
 */
export function decideOrigin(declared: string | undefined, headers: OriginHeaders): string | undefined {
  const { host = '', origin, 'sec-fetch-site': site, 'sec-fetch-dest': destination } = headers;
  // Other sites may only link to the dashboard. Their images have no `Origin`, and would use up the rate limits.
  if ((site === 'cross-site' || site === 'same-site') && destination !== 'document') return undefined;
  const addressed = `${declared === undefined ? 'http' : 'https'}://${host.toLowerCase()}`;
  const isOwn =
    declared === undefined
      ? isLoopbackName(host.replace(/:\d{1,5}$/, ''))
      : addressed === declared || addressed === `${declared}:443`;
  const own = declared ?? addressed;
  return isOwn && (origin === undefined || origin === own) ? own : undefined;
}
