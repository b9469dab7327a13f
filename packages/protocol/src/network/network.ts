/**
 * The key for per-client limits: an IPv4 address, or the /64 of an IPv6 address, since one client usually controls a
 * whole /64.
 */
export function networkOf(address: string): string {
  if (!address.includes(':')) return address;
  const mapped = MAPPED_IPV4.exec(address)?.[1];
  if (mapped !== undefined) return mapped;
  const [head = '', tail] = (address.split('%', 1)[0] ?? '').toLowerCase().split('::');
  const groups = head === '' ? [] : head.split(':');
  // Expand `::` to the missing zero groups.
  const rest = tail === undefined || tail === '' ? [] : tail.split(':');
  while (tail !== undefined && groups.length + rest.length < 8) groups.push('0');
  return [...groups, ...rest].slice(0, PREFIX_GROUPS).join(':');
}

const MAPPED_IPV4 = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i;
const PREFIX_GROUPS = 4;

/** The entries of `X-Forwarded-For`, without the ports and brackets that proxies such as Azure's Application Gateway add. */
export function forwardedAddresses(header: string): string[] {
  return header.split(',').map((entry) => entry.trim().replace(/^\[(.+)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2'));
}
