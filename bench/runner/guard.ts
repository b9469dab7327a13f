/** A result's guard decides whether the run fails. Its target, the bound that its benchmark states, is only shown. */
import type { BenchResult } from '../measure.ts';
import { type Recorded, recorded } from './recorded.ts';

export type Bound = Pick<BenchResult, 'atLeast' | 'atMost'>;

/** What `--json` adds to each result. */
export interface Verdict {
  readonly target?: 'met' | 'missed';
  readonly guard?: Bound;
  readonly fails: boolean;
}

/** The recorded figure, made worse by its noise. Without one, and for a count of faults, the target is the guard. */
export function guardOf(
  { id, atLeast, atMost }: BenchResult,
  table: Readonly<Record<string, Recorded>> = recorded,
): Bound | undefined {
  const row = table[id];
  if (row === undefined || atMost === 0) {
    if (atLeast !== undefined) return { atLeast };
    return atMost === undefined ? undefined : { atMost };
  }
  const times = (factor: number): number => Number((row.figure * factor).toPrecision(3));
  return row.better === 'lower' ? { atMost: times(1 + row.noise) } : { atLeast: times(1 - row.noise) };
}

/** Whether the result is beyond its guard, or is no number although it was not skipped. */
export function fails(result: BenchResult): boolean {
  if (result.skipped !== undefined) return false;
  const { atLeast = Number.NEGATIVE_INFINITY, atMost = Number.POSITIVE_INFINITY } = guardOf(result) ?? {};
  return !(result.value >= atLeast && result.value <= atMost);
}

export function missesTarget(result: BenchResult): boolean {
  return hasTarget(result) && !result.holds;
}

export function withVerdict<Result extends BenchResult>(result: Result): Result & Verdict {
  const guard = result.skipped === undefined ? guardOf(result) : undefined;
  return {
    ...result,
    ...(hasTarget(result) && { target: result.holds ? 'met' : 'missed' }),
    ...(guard !== undefined && { guard }),
    fails: fails(result),
  };
}

function hasTarget({ atLeast, atMost }: BenchResult): boolean {
  return (atLeast ?? atMost) !== undefined;
}
