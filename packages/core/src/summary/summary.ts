/** One line about a secret, for `secret list` and the dashboard. */
import { judgePhase } from '../rotation/model/verdict.ts';

/** `refused`: the start would fail. `unplanned`: the hub has no current plan. `unknown`: planning failed. */
export const readinesses = [
  'ready',
  'warnings',
  'waiting',
  'unverified',
  'blocked',
  'refused',
  'fixed',
  'running',
  'unplanned',
  'unknown',
] as const;
export type Readiness = (typeof readinesses)[number];

/** `secretSummary` in protocol describes the fields. */
export interface Summary {
  readonly name: string;
  readonly kind: string | null;
  readonly issuer?: string;
  readonly owner: string | null;
  readonly age: { readonly version: number; readonly since: string; readonly isExact: boolean } | null;
  readonly overdue: boolean;
  readonly schedule: { readonly every: string | null; readonly due: string | null } | null;
  readonly running: { readonly phase: string; readonly reason: string; readonly isPaused: boolean } | null;
  readonly readiness: Readiness;
  readonly obstacle?: string;
  readonly plannedAt: string | null;
  readonly isOutdated?: boolean;
  readonly needs: readonly { readonly text: string }[];
}

type Plan = Parameters<typeof judgePhase>[0] & {
  readonly kind?: string;
  readonly refusal?: { readonly code?: string };
  readonly issuer?: { readonly warnings?: readonly unknown[] };
};

/** The first line of `rotation plan`. */
export function evaluatePlan(plan: Plan): Exclude<Readiness, 'running' | 'unplanned' | 'unknown'> {
  const { blocked, unverified, waiting } = judgePhase(plan);
  if (plan.kind === 'fixed') return 'fixed';
  if (plan.refusal !== undefined) return 'refused';
  if (blocked.length > 0) return 'blocked';
  if (unverified.length > 0) return 'unverified';
  if (waiting.length > 0) return 'waiting';
  return (plan.issuer?.warnings?.length ?? 0) > 0 ? 'warnings' : 'ready';
}

/** The code of the first item that would refuse, block or stop the rotation. */
export function findObstacle(plan: Plan): string | undefined {
  const { blocked, unverified } = judgePhase(plan);
  return (plan.refusal ?? blocked[0] ?? unverified[0])?.code;
}

/** Secrets that need a person, then overdue ones, then rotating ones. Readiness is left out, so that rows stay in place. */
export function byUrgency(a: Summary, b: Summary): number {
  const rank = ({ needs, overdue, running }: Summary): number =>
    [needs.length > 0, overdue, running !== null, true].indexOf(true);
  return rank(a) - rank(b) || (a.name < b.name ? -1 : 1);
}

/** The hub creates its master key by itself, so lists omit the key until someone manages it or it has a problem. */
export function isWorthListing({ kind, age, owner, schedule, needs }: Summary): boolean {
  return kind !== 'master_key' || age?.version !== 1 || owner !== null || schedule !== null || needs.length > 0;
}

export function countUnplanned(summaries: readonly Summary[]): number {
  return summaries.filter(({ readiness }) => readiness === 'unplanned').length;
}

/** Clients ask again while this falls. One missing plan outweighs all outdated ones, which a busy fleet always has. */
export function planningBacklog(summaries: readonly Summary[]): number {
  return countUnplanned(summaries) * (summaries.length + 1) + summaries.filter((one) => one.isOutdated).length;
}
