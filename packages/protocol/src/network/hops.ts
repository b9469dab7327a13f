/** The hops between a client and the hub: what their failures mean, and which client they report. */
import { isIP } from 'node:net';
import { RollcallError } from '@rollcall/core/errors';

/** The WebSocket that carries a TLS connection to the hub. */
export const TUNNEL_PATH = '/v1/tunnel';

export interface HopFailure {
  readonly hop: 'proxy' | 'load_balancer';
  readonly address: string;
  readonly code: string;
}

/** The details have `hop`, `reason` and `hint`. */
export function describeHopFailure({ hop, address, code }: HopFailure): RollcallError {
  const describe = (reason: string, hint: string, error: 'hub_unreachable' | 'hub_untrusted' = 'hub_unreachable') =>
    new RollcallError(error, { hop, reason: `${reason}: ${code.replace('HTTP_', 'status ')}`, hint });
  const isUpstream = code.startsWith('HTTP_5') || code === 'ETIMEDOUT';
  if (hop === 'load_balancer') {
    const server = `the server that terminates TLS at ${address}`;
    if (isUpstream)
      return describe(
        `${server} cannot reach the hub`,
        'Check that the hub is running, and that the load balancer forwards to its tunnel_listen address.',
      );
    const hint = `Check the address. A load balancer or inspecting proxy must forward WebSockets for ${TUNNEL_PATH}.`;
    return describe(`${server} is not the hub, and refuses a WebSocket`, hint, 'hub_untrusted');
  }
  const proxy = `the proxy at ${address}`;
  const format = 'Set HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT, and percent-encode special characters.';
  if (code === 'INVALID_URL') return describe('HTTPS_PROXY is not the URL of an HTTP proxy', format);
  if (code === 'HTTP_407' || code === 'HTTP_401')
    return describe(`${proxy} requires a valid user and password`, format);
  if (code.startsWith('HTTP_5') || code === 'CONNECT_TIMEOUT')
    return describe(
      `${proxy} cannot reach the hub`,
      'Check that the hub is running, and check the network between the proxy and the hub.',
    );
  if (code.startsWith('HTTP_'))
    return describe(
      `${proxy} forbids the connection`,
      'Allow CONNECT to the hub’s name and port. Many proxies allow only port 443.',
    );
  return describe(`${proxy} does not answer`, 'Check HTTPS_PROXY, and the network to the proxy.');
}

/** Reads `X-Forwarded-For` from the right, as far as trusted proxies wrote it. A client can forge the rest. */
export function findClientAddress(peer: string, forwardedFor: string, isTrusted: (address: string) => boolean): string {
  let client = peer;
  for (const entry of forwardedFor.split(',').reverse()) {
    // Some load balancers add the client's port.
    const address = entry.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
    if (!isTrusted(client) || isIP(address) === 0 || address.includes('%')) break;
    client = address;
  }
  return client;
}
