/** Results as text. */
import type { BenchResult } from '../measure.ts';
import { isMissed, type Run } from './judge.ts';

export function lineOf(result: BenchResult): string {
  const id = result.id.padEnd(42);
  if (result.skipped !== undefined) return `${id} ${'skipped'.padStart(10)}  ${result.skipped}`;
  const bound = boundOf(result);
  const verdict = bound === undefined ? '' : `${result.holds ? 'holds' : 'FAILS'}: ${bound}`;
  return `${id} ${format(result.value).padStart(10)}  ${result.unit}  ${verdict}`.trimEnd();
}

export function verdictOf(results: readonly BenchResult[]): string {
  const missed = results.filter(isMissed).map(({ id }) => id);
  const skipped = results.filter((result) => result.skipped !== undefined).map(({ id }) => id);
  const lines = Object.entries({ Missed: missed, Skipped: skipped })
    .filter(([, ids]) => ids.length > 0)
    .map(([label, ids]) => `${label}: ${ids.join(', ')}`);
  return lines.length === 0 ? 'Every bound holds.' : lines.join('\n');
}

export function setupOf({ machine, peers }: Run): string {
  return [machine, ...Object.entries(peers).map(([peer, version]) => `${peer} ${version}`)].join(', ');
}

export function format(value: number): string {
  return value >= 100 || Number.isInteger(value) ? Math.round(value).toLocaleString('en') : value.toPrecision(3);
}

export function boundOf({ atLeast, atMost }: BenchResult): string | undefined {
  if (atLeast !== undefined) return `at least ${atLeast}`;
  return atMost === undefined ? undefined : `at most ${atMost}`;
}
