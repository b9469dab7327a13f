/**
 * What a process has of one secret, as one number that fits into a claim. Usually that is its version. A process with
 * a list of keys may also have another version, of which the upper bits keep enough to tell it from those nearby.
 */
const VERSIONS = 2 ** 18;
const OTHERS = 255;

export function holdingOf(version: number, other?: number): number {
  return other === undefined ? version : version + VERSIONS * (1 + (other % OTHERS));
}

/** The version that the process sends, or signs or encrypts with. */
export function versionIn(holding: number): number {
  return holding % VERSIONS;
}

/** Whether the process has no version besides these. */
export function holdsOnly(holding: number, versions: readonly number[]): boolean {
  return versions.some((version) => [undefined, ...versions].some((other) => holdingOf(version, other) === holding));
}
