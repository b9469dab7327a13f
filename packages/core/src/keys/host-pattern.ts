/** Names many hosts in a few characters: `web-[1-40]`, `db-[01-12],cache-1`. */
import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';
import { isHostId, parseHostId, withoutRootDot } from './names.ts';

const RANGE = /\[(\d{1,9})-(\d{1,9})\]/;

/**
 * Expands a pattern into unique host ids, preserving zero padding as in `[01-12]`. Throws `malformed_host_pattern` if
 * the pattern is invalid or matches too many hosts.
 */
export function expandHostPattern(pattern: unknown): readonly string[] {
  const hosts = new Set<string>();
  const expand = (text: string): void => {
    const range = RANGE.exec(text);
    if (range === null) {
      hosts.add(parseHostId(text));
      if (hosts.size > limits.importedHosts) throw new RangeError('too many hosts');
      return;
    }
    const [whole, first = '', last = ''] = range;
    if (Number(first) > Number(last)) throw new RangeError('the range ends before it starts');
    for (let number = Number(first); number <= Number(last); number += 1) {
      // A callback, because `$` is special in a replacement string.
      expand(text.replace(whole, () => String(number).padStart(first.length, '0')));
    }
  };
  try {
    if (typeof pattern !== 'string' || pattern.length > limits.hostPatternCharacters) throw new RangeError('too long');
    for (const part of pattern.split(',')) expand(part.trim());
  } catch (cause) {
    throw new RollcallError('malformed_host_pattern', {}, { cause });
  }
  return [...hosts];
}

const POOL_PATTERN = /^(?:[A-Za-z0-9][A-Za-z0-9._-]*)?\*$/;

/** Names the hosts of a pool, whose ids are not known in advance: a prefix followed by `*`, such as `web-*`. */
export function isPoolPattern(text: string): boolean {
  return text.length <= limits.hostIdCharacters && POOL_PATTERN.test(text);
}

export function matchesPoolPattern(pattern: string, host: string): boolean {
  return isHostId(host) && host.toLowerCase().startsWith(pattern.slice(0, -1).toLowerCase());
}

/** The host id of a machine: its hostname, with the pattern's prefix in front unless it already starts with that. */
export function hostInPool(pattern: string, hostname: string): string {
  const name = withoutRootDot(hostname);
  return matchesPoolPattern(pattern, name) ? name : pattern.slice(0, -1) + name;
}
