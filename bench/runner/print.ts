/** Results as text. */
import type { BenchResult } from '../measure.ts';
import { type Bound, fails, guardOf, missesTarget } from './guard.ts';
import type { Run } from './judge.ts';

export function lineOf(result: BenchResult): string {
  const id = result.id.padEnd(42);
  if (result.skipped !== undefined) return `${id} ${'skipped'.padStart(10)}  ${result.skipped}`;
  const guard = boundOf(guardOf(result));
  const target = boundOf(result);
  const verdicts = [
    ...(guard === undefined ? [] : [`guard ${fails(result) ? 'FAILS' : 'holds'}: ${guard}`]),
    ...(target === undefined ? [] : [`target ${missesTarget(result) ? 'missed' : 'met'}: ${target}`]),
  ];
  return `${id} ${format(result.value).padStart(10)}  ${result.unit}  ${verdicts.join('; ')}`.trimEnd();
}

export function verdictOf(results: readonly BenchResult[]): string {
  const list = (label: string, matches: (result: BenchResult) => boolean): string[] => {
    const ids = results.filter(matches).map(({ id }) => id);
    return ids.length === 0 ? [] : [`${label}: ${ids.join(', ')}`];
  };
  return [
    ...list('Missed targets', missesTarget),
    ...list('Skipped', ({ skipped }) => skipped !== undefined),
    list('Failed', fails)[0] ?? 'No guard fails.',
  ].join('\n');
}

export function setupOf({ machine, peers }: Run): string {
  return [machine, ...Object.entries(peers).map(([peer, version]) => `${peer} ${version}`)].join(', ');
}

export function format(value: number): string {
  return value >= 100 || Number.isInteger(value) ? Math.round(value).toLocaleString('en') : value.toPrecision(3);
}

export function boundOf({ atLeast, atMost }: Bound = {}): string | undefined {
  if (atLeast !== undefined) return `at least ${atLeast}`;
  return atMost === undefined ? undefined : `at most ${atMost}`;
}
