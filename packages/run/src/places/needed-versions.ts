/** Which versions a request depends on. */
import type { KnownTokens } from './known-tokens.ts';
import type { Proof } from './place.ts';

/**
 * A sender that signs with every version loses nothing when one of them ends, and must not hold a rotation. So of its
 * signatures, only one counts: that with the program's version `own`, or else that with another accepted one.
 */
export function neededVersions(proofs: readonly Proof[], tokens: KnownTokens, own: number | undefined): number[] {
  const chosen = [own, ...tokens.acceptedVersions].find(
    (one) => tokens.accepts(one) && proofs.some(({ version, isAlternative }) => isAlternative && version === one),
  );
  const versions: number[] = [];
  for (const { version, isAlternative } of proofs) {
    const needed = isAlternative ? (chosen ?? version) : version;
    if (!versions.includes(needed)) versions.push(needed);
  }
  return versions;
}
