/** Exports that `@rollcall/core/rotation` had in releases 0.2.0 and 0.3.0. The hub does not use them. */
import { limits } from '../limits.ts';
import { isExcluded, serviceId } from '../rotation/model/participant.ts';
import { isRunning, type Rotation } from '../rotation/model/phases.ts';
import { isRehearsal } from '../rotation/steps/rehearsal.ts';

const POSTPONE_MS = 60_000;

export function mayPostponeReissue(rotation: Rotation, blockers: readonly unknown[], nowMs: number): boolean {
  if (blockers.length === 0 || rotation.terms.deadlineMs !== null || isRehearsal(rotation)) return false;
  return Math.abs(nowMs - rotation.phaseStartedAtMs) < POSTPONE_MS;
}

const HOSTS_PER_SECOND = 10_000;
const WHILE_WAKING = { hostsPerSecond: 2_000, maxMs: 5_000 } as const;

export function roundPauseMs(hosts: number, hasWakeupBacklog: boolean): number {
  const usualMs = Math.min((1_000 * hosts) / HOSTS_PER_SECOND, limits.jobSilentMs / 2);
  const wakingMs = Math.min((1_000 * hosts) / WHILE_WAKING.hostsPerSecond, WHILE_WAKING.maxMs);
  return Math.max(limits.rotationStepMs, usualMs, hasWakeupBacklog ? wakingMs : 0);
}

/** Whether `host` takes over the turn that `holder` has for the token file `name`. */
export function takesOverTurn(host: string, holder: string, name: string, rotation: Rotation | undefined): boolean {
  if (rotation === undefined || !isRunning(rotation)) return false;
  const excluded = new Set(rotation.excluded);
  return isExcluded(serviceId(holder, name), excluded) && !isExcluded(serviceId(host, name), excluded);
}
