/** How often each check did not apply. A check that is nearly always exempt would pass whatever the product does. */
import { APPLIED } from '../exemptions.ts';
import type { RunResult } from '../run.ts';

export type Outcome = Pick<RunResult, 'coverage'> & { readonly script?: string | undefined };

export interface ExemptShare {
  readonly check: string;
  readonly total: number;
  readonly percent: number;
  /** The percentage of each cause, largest first. */
  readonly causes: readonly (readonly [string, number])[];
}

/** Each run has the same weight. Otherwise one long run with an exempt host would decide the share of a small batch. */
export function findExemptShares(runs: readonly Outcome[]): readonly ExemptShare[] {
  const rows = runs.flatMap(({ coverage }, run) =>
    [...coverage].flatMap(([name, count]) => {
      const [kind, check = '', cause = ''] = name.split(': ');
      return kind === 'check' ? [{ run, check, cause, count }] : [];
    }),
  );
  const sum = (some: typeof rows): number => some.reduce((total, { count }) => total + count, 0);
  const shares = [...Map.groupBy(rows, ({ check }) => check)].map(([check, all]) => {
    const byRun = Map.groupBy(all, ({ run }) => run);
    const byCause = new Map<string, number>();
    for (const ofRun of byRun.values())
      for (const { cause, count } of ofRun)
        byCause.set(cause, (byCause.get(cause) ?? 0) + (100 * count) / sum(ofRun) / byRun.size);
    const causes = [...byCause].filter(([cause]) => cause !== APPLIED).sort(([, a], [, b]) => b - a);
    return { check, total: sum(all), percent: causes.reduce((total, [, percent]) => total + percent, 0), causes };
  });
  return shares.sort((a, b) => (a.check < b.check ? -1 : 1));
}

export function describeShare({ check, total, percent, causes }: ExemptShare, ceiling: number): string {
  const details = causes.map(([cause, share]) => `; ${cause} ${share.toFixed(1)}%`).join('');
  return `${check}: ${percent.toFixed(1)}% exempt (ceiling ${ceiling}%, ${total} checks)${details}`;
}
