/** Finds a caller's address behind proxies. Uses only addresses that a trusted proxy forwarded. */
import { BlockList, isIP } from 'node:net';
import { forwardedAddresses } from './network.ts';

export interface CallerAddress {
  /** `connection` is the peer address of the connection. */
  of(connection: string, forwardedFor: string): string;
  isProxy(connection: string): boolean;
  /** The rightmost address that is not a trusted proxy, or `undefined` if the header has no address. */
  forwarded(forwardedFor: string): string | undefined;
}

export function createCallerAddress(trustedProxies: readonly string[]): CallerAddress {
  const trusted = new BlockList();
  for (const network of trustedProxies) {
    const [address = '', prefix] = network.split('/');
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4';
    trusted.addSubnet(address, Number(prefix ?? (family === 'ipv6' ? 128 : 32)), family);
  }
  const isTrusted = (address: string) => trusted.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4');

  const forwarded = (forwardedFor: string): string | undefined => {
    let nearest: string | undefined;
    for (const text of forwardedAddresses(forwardedFor).reverse()) {
      const address = plainAddress(text);
      if (isIP(address) === 0) return nearest;
      nearest = address;
      if (!isTrusted(address)) return address;
    }
    return nearest;
  };
  const isProxy = (address: string): boolean => trustedProxies.length > 0 && isIP(address) !== 0 && isTrusted(address);
  return {
    isProxy,
    of: (connection, forwardedFor) => {
      const address = plainAddress(connection);
      return (isProxy(address) ? forwarded(forwardedFor) : undefined) ?? address;
    },
    forwarded,
  };
}

/** Strips the prefix that dual-stack sockets add to IPv4 addresses. */
export function plainAddress(text: string): string {
  return text.startsWith('::ffff:') && text.includes('.') ? text.slice('::ffff:'.length) : text;
}
