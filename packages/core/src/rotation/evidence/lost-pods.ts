/**
 * A killed pod takes its last callers with it, and restarts the quiet window of its service. If that keeps happening,
 * waiting does not help, so an unverified item takes the place of the wait.
 */
import type { Blocker } from '../model/blocker.ts';
import type { CoverageGap, Participant } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { wasQuiet } from './evidence.ts';

const HOUR_MS = 3_600_000;

/** Its `count` has the hours from the first lost pod to the last, all within one run of the agent. */
function isLoss({ code }: CoverageGap): boolean {
  return code === 'pods_lost';
}

/** Keeps the gap only if pods have been lost for a whole window, and the window would otherwise have ended. */
export function evaluateLostPods(service: Participant, rotation: Rotation | null, windowMs: number): Participant {
  const loss = service.gaps?.find(isLoss);
  if (loss === undefined) return service;
  const { evidence } = service;
  const isStalled =
    (rotation?.phase === 'observe' || rotation?.phase === 'reverting') &&
    (loss.count ?? 0) * HOUR_MS >= windowMs &&
    evidence !== null &&
    evidence.fromMs - Math.max(rotation.phaseStartedAtMs, evidence.lastUseMs ?? 0) >= windowMs &&
    !wasQuiet(evidence, windowMs);
  return isStalled ? service : { ...service, gaps: service.gaps?.filter((gap) => !isLoss(gap)) };
}

/** `judged` has the results of `evaluateLostPods`. */
export function withoutStalledWindows(
  blockers: readonly Blocker[],
  judged: readonly Participant[],
): readonly Blocker[] {
  const stalled = new Set(judged.filter(({ gaps }) => gaps?.some(isLoss)).map(({ id }) => id));
  return stalled.size === 0
    ? blockers
    : blockers.filter(({ who, code }) => code !== 'quiet_window' || !stalled.has(who));
}
