/** Decides what the tests of a front's path to its server mean. */
import { isIPv6 } from 'node:net';
import type { Endpoint } from './slots.ts';

export type Family = 'IPv4' | 'IPv6';
/** `exhausted`: no source port is free. `no_source`: the host lacks the front's source address. */
export type PathFault = 'dropped' | 'refused' | 'exhausted' | 'no_source';

/** The state of the path to one address of the server. */
export type PathHealth = { readonly is: 'working' | 'suspect' } | { readonly is: 'broken'; readonly fault: PathFault };

export interface PathTest {
  /** Absent if the server's kernel has answered. */
  readonly fault: PathFault | undefined;
  /** Connections wait to be accepted. The kernel drops new ones while that queue is full. */
  readonly hasBacklog: boolean;
}

export interface KnownAddresses {
  /** The addresses that the front diverts at the port. */
  readonly diverted: readonly string[];
  /** The host's IPv6 addresses, without `::1` and the link-local ones. */
  readonly ofHost: readonly string[];
}

export const familyOf = (address: string): Family => (isIPv6(address) ? 'IPv6' : 'IPv4');

/** Returns the address through which this host reaches a listener at `address`. */
export function toReachable(address: string): string {
  return { '0.0.0.0': '127.0.0.1', '::': '::1' }[address] ?? address;
}

/** Returns the health after a test. A path that has worked is broken only after two failures in a row, as a firewall may be reloading. */
export function updateHealth(last: PathHealth | undefined, { fault, hasBacklog }: PathTest): PathHealth | undefined {
  if (fault === undefined) return { is: 'working' };
  if (fault === 'dropped' && hasBacklog) return last;
  return last?.is === 'working' ? { is: 'suspect' } : { is: 'broken', fault };
}

/** Returns whether no connection can succeed on a path. With `exhausted`, a connection can still get a spare port. */
export function isBlocking(health: PathHealth | undefined): boolean {
  return health?.is === 'broken' && health.fault !== 'exhausted';
}

/**
 * Returns whether a failed test only shows that this host does not use IPv6, as when its firewall drops all of it. Without
 * another IPv6 address, a caller would connect from `::1` to `::1` as the test does, and would fail without a front too.
 */
export function isUnusedIPv6(address: string, fault: PathFault, { diverted, ofHost }: KnownAddresses): boolean {
  const isBlocked = address === '::1' && (fault === 'dropped' || fault === 'refused');
  return isBlocked && ofHost.length === 0 && diverted.some((one) => familyOf(one) === 'IPv4');
}

/** Returns the cause of `front_path_broken`. */
export function describePathFault({ address, port }: Endpoint, fault: PathFault): string {
  const [source, server] = isIPv6(address) ? ['::1', `[${address}]:${port}`] : ['127.83.0.0/29', `${address}:${port}`];
  const connections = `connections from ${source} to ${server} on loopback`;
  return {
    dropped: `a firewall or an address filter drops ${connections}`,
    refused: `a firewall rejects ${connections}, or the server is bound to another interface`,
    exhausted: `no source port is free for ${connections}, as happens under load if net.ipv4.tcp_timestamps is 0`,
    no_source: `the loopback interface lacks the address ${source}`,
  }[fault];
}
