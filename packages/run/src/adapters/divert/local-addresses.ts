/** The addresses of this host, from the tables of Linux. `os.networkInterfaces` needs netlink, which the agent's sandbox denies. */
import { readFile } from 'node:fs/promises';
import { SocketAddress } from 'node:net';

const read = (name: string): Promise<string> => readFile(`/proc/net/${name}`, 'latin1').catch(() => '');

/** Resolves to the addresses as ranges, such as `192.0.2.1/32`, without those of loopback and the link-local ones of IPv6. */
export async function readLocalRanges(): Promise<string[]> {
  const ofIPv4 = (await read('fib_trie')).match(/[\d.]+(?=\n(?: +\/.*\n)*? +\/32 host LOCAL)/g) ?? [];
  const ranges = [
    ...ofIPv4.filter((address) => !address.startsWith('127.')).map((address) => `${address}/32`),
    ...(await readIPv6Addresses()).map((address) => `${address}/128`),
  ];
  return [...new Set(ranges)];
}

/** Resolves to the IPv6 addresses, without `::1` and the link-local ones. */
export async function readIPv6Addresses(): Promise<string[]> {
  // The columns are the address, its interface, the length of its prefix, and its scope.
  const ofIPv6 = (await read('if_inet6')).match(/^[\da-f]{32}(?= \w+ \w+ 00 )/gm) ?? [];
  const toText = (hex: string): string =>
    new SocketAddress({ family: 'ipv6', address: hex.replaceAll(/(.{4})(?!$)/g, '$1:') }).address;
  return ofIPv6.map(toText);
}
