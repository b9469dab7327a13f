/** Runs one benchmark, and decides its results. */
import { type BenchResult, medianResults, skipped } from '../measure.ts';
import type { Peer, Versions } from './peers.ts';

export interface Benchmark {
  readonly run: () => Promise<BenchResult[]>;
  /** Without one of these, the whole benchmark is skipped. */
  readonly needs?: readonly Peer[];
  /** Without one of these, the benchmark itself skips some results. */
  readonly mayUse?: readonly Peer[];
}

export interface NamedResult extends BenchResult {
  readonly benchmark: string;
}

/** What `--json` prints. */
export interface Run {
  readonly results: readonly NamedResult[];
  readonly machine: string;
  readonly peers: Versions;
  readonly repeats: number;
}

/** The number of runs does not depend on their results: repeating only misses would favor a lucky pass. */
export async function judge(
  { name, run, needs = [] }: Benchmark & { readonly name: string },
  { peers, repeats }: Pick<Run, 'peers' | 'repeats'>,
  onError: (error: unknown) => void,
): Promise<BenchResult[]> {
  const missing = needs.filter((peer) => peers[peer] === undefined);
  if (missing.length > 0) return [skipped(name, `needs ${missing.join(' and ')}`)];
  try {
    const runs: BenchResult[][] = [];
    while (runs.length < repeats) runs.push(await run());
    return runs.flat().length === 0 ? [skipped(name, 'measured nothing on this machine')] : medianResults(runs);
  } catch (error) {
    onError(error);
    return [{ id: name, value: Number.NaN, unit: 'FAILS: it did not finish', holds: false }];
  }
}
