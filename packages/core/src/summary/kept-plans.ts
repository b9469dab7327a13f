/** A plan visits every host of its secret, so a long list reuses plans. This decides for how long. */
import type { Readiness } from './summary.ts';

export interface KeptPlan {
  readonly readiness: Readiness;
  /** Differs after a change of the hosts, the setup or the secret's dependents. */
  readonly stamp: string;
  readonly monotonicMs: number;
}

export const PLAN_RENEWED_MS = 60_000;
const PLAN_EXPIRES_MS = 300_000;

/** A busy fleet changes faster than the hub can plan. So a plan from before a change is still shown, as `outdated`. */
export function evaluateKeptPlan(
  kept: KeptPlan | undefined,
  stamp: string,
  monotonicMs: number,
): 'current' | 'renew' | 'outdated' | 'void' {
  if (kept === undefined || monotonicMs - kept.monotonicMs >= PLAN_EXPIRES_MS) return 'void';
  if (kept.stamp !== stamp) return 'outdated';
  return monotonicMs - kept.monotonicMs < PLAN_RENEWED_MS ? 'current' : 'renew';
}
