/** `1 host`, `2 hosts`, `no hosts`. */
export function countOf(n: number, noun: string, plural = `${noun}s`): string {
  return `${n === 0 ? 'no' : n} ${n === 1 ? noun : plural}`;
}

/** Enough of a fingerprint to tell keys apart, but not enough to approve one. */
export function fingerprintStart(fingerprint: string): string {
  return `${fingerprint.slice(0, 8)}…`;
}
