/**
 * Encodes a "holding", the versions of one secret that a process has, as one number that fits into a claim (the file
 * lock by which `rollcall run` reports to the agent; see `claims.ts`). A holding is usually just the version number. If
 * the process has a list of keys with a second version, the upper bits contain that version modulo 255, which is enough
 * to distinguish it from nearby versions.
 */

const VERSIONS = 2 ** 18;
const OTHERS = 255;

/** Returns the holding of a process that uses `version`, and also has `other` if that is given. */
export function holdingOf(version: number, other?: number): number {
  return other === undefined ? version : version + VERSIONS * (1 + (other % OTHERS));
}

/** Returns the version that the process sends, or with which it signs or encrypts. */
export function versionIn(holding: number): number {
  return holding % VERSIONS;
}

/** Returns whether every version that the process has is among `versions`. */
export function holdsOnly(holding: number, versions: readonly number[]): boolean {
  return versions.some((version) => [undefined, ...versions].some((other) => holdingOf(version, other) === holding));
}
