/** Compares ranges of IP addresses in the form in which systemd shows them, such as `192.0.2.0/24` and `2001:db8::/32`. */

/** Returns whether each address of `inner` is also in `outer`. */
export function containsRange(outer: string, inner: string): boolean {
  return isIPv6Range(outer) === isIPv6Range(inner) && prefixOf(inner).startsWith(prefixOf(outer));
}

/** Returns the ranges in sorted order, without those that another one contains. */
export function reduceRanges(ranges: readonly string[]): string[] {
  // In this order, a range comes directly before those that it contains.
  const keyed = ranges.map((range) => `${isIPv6Range(range) ? 6 : 4}${prefixOf(range)} ${range}`).sort();
  const kept: string[] = [];
  for (const range of keyed.map((one) => one.slice(one.indexOf(' ') + 1))) {
    const last = kept.at(-1);
    if (last === undefined || !containsRange(last, range)) kept.push(range);
  }
  return kept.sort();
}

/** Returns whether the range contains IPv6 addresses. */
export function isIPv6Range(range: string): boolean {
  return range.includes(':');
}

/** Returns the bits that all addresses of the range share. */
function prefixOf(range: string): string {
  const [address = '', length = '128'] = range.split('/');
  const [head = '', tail = ''] = address.split('::').map((groups) => groups.split(':').map(bitsOf).join(''));
  return (head.padEnd(isIPv6Range(range) ? 128 - tail.length : 32, '0') + tail).slice(0, Number(length));
}

/** Returns the bits of an IPv4 address, or of one group of an IPv6 address. */
function bitsOf(group: string): string {
  if (!group.includes('.')) return group && Number.parseInt(group, 16).toString(2).padStart(16, '0');
  return group.replaceAll(/(\d+)\.?/g, (_, byte: string) => Number(byte).toString(2).padStart(8, '0'));
}
