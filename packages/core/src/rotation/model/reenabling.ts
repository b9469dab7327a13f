/**
 * A finished rotation is rolled back in the phase `reverting`, like a running one. But verifiers reject its old version by
 * then, so that phase has a first step: verifiers accept the old version again, while callers still send the new one.
 */
import type { Rotation } from './phases.ts';

/**
 * Whether a rollback is in that first step. The stored versions show this: in every other rollback, the old version has
 * never stopped being the current one.
 */
export function isReenabling(
  { phase, to }: Pick<Rotation, 'phase' | 'to'>,
  currentVersion: number | undefined,
): boolean {
  return phase === 'reverting' && currentVersion === to;
}
