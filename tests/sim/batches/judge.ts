/** Decides whether runs that passed have also tested enough. */
import { APPLIED } from '../exemptions.ts';
import type { Ceilings } from './ceilings.ts';
import { findExemptShares, type Outcome } from './exempt-shares.ts';

export interface Demands {
  readonly events: readonly string[];
  readonly ceilings: Ceilings;
}

/** A check that has a ceiling must also apply at least once, because a check that never runs has no exemptions. */
function findMissing(runs: readonly Outcome[], { events, ceilings }: Demands): readonly string[] {
  const applied = Object.keys(ceilings).map((check) => `check: ${check}: ${APPLIED}`);
  return [...events, ...applied].filter((event) => !runs.some(({ coverage }) => coverage.has(event)));
}

/** One line for each unmet demand. */
export function findGaps(runs: readonly Outcome[], demands: Demands): readonly string[] {
  const tooHigh = findExemptShares(runs).filter(({ check, percent }) => percent > (demands.ceilings[check] ?? 0));
  return [
    ...findMissing(runs, demands).map((event) => `never occurred: ${event}`),
    ...tooHigh.map(({ check }) => `exempt too often: ${check}`),
  ];
}
