/** Decides whether a unit has come back from a restart: it listens where it did before, has processes, and stays up. */
import { STAY_UP_MS } from '@rollcall/core/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { type Activity, type Ending, hasProcess, type UnitFacts } from './unit-facts.ts';
import type { Restart } from './unit-memory.ts';

export interface RestartLook {
  readonly facts: UnitFacts;
  /** Present while the unit has a process. */
  readonly activity?: Activity | undefined;
  /** Present if a run has ended since the last look. */
  readonly ending?: Ending | undefined;
  /** Present if the unit has a front, and that has answered. */
  readonly front?: FrontState | undefined;
  readonly startTimeoutMs: number;
  readonly nowMs: number;
}

export type RestartVerdict =
  | { readonly is: 'pending'; readonly restart: Restart }
  | { readonly is: 'back'; readonly tookMs: number }
  | { readonly is: 'stopped' }
  | { readonly is: 'failed'; readonly cause: string };

/** systemd's own limit for a start, which it cannot apply to a `Type=simple` server that is slow to listen. */
const READY_WITHIN_MS = 90_000;
/** For a unit that sets no limit itself. */
const STARTED_WITHIN_MS = 300_000;

export function judgeRestart(restart: Restart, look: RestartLook): RestartVerdict {
  const { facts, ending, startTimeoutMs } = look;
  const isNew = facts.invocation !== '' && facts.invocation !== restart.from;
  const failed = (otherwise: string): RestartVerdict => ({ is: 'failed', cause: ending?.exit ?? otherwise });
  if (isNew && facts.hasCrashed) return failed('did not stay up');
  if (isNew && facts.hangsForMs > Math.max(startTimeoutMs, STARTED_WITHIN_MS))
    return { is: 'failed', cause: 'did not finish its start' };
  // systemd applies the unit's own limits to its stop and its start.
  if (facts.isQueued || facts.state === 'starting' || facts.state === 'stopping')
    return { is: 'pending', restart: { ...restart, to: isNew ? facts.invocation : restart.to } };
  if (!hasProcess(facts)) {
    const isIdle = facts.state === 'inactive' && (facts.isOnDemand || (restart.isAfterBoot && !restart.to));
    return ending?.wasStopped || isIdle ? { is: 'stopped' } : failed('did not stay up');
  }
  return isNew
    ? judgeRun(restart, look)
    : { is: 'failed', cause: `was not restarted by ${facts.hasContainers ? 'Docker' : 'systemd'}` };
}

function judgeRun(restart: Restart, { facts, activity, front, startTimeoutMs, nowMs }: RestartLook): RestartVerdict {
  const { addresses } = restart.before.activity;
  if (facts.isHealthy === false) return { is: 'failed', cause: 'failed its health check' };
  const isServed = front === undefined || front.serving === facts.invocation;
  if (isServed && front?.isWorse) return { is: 'failed', cause: 'answered 401 or 403' };
  const lack = findLack(restart.before.activity, activity) ?? (isServed ? undefined : 'did not answer in time');
  if (lack !== undefined) {
    const isOverdue = facts.runningForMs > Math.max(startTimeoutMs, READY_WITHIN_MS);
    if (isOverdue || activity?.hasProcesses === false) return { is: 'failed', cause: lack };
  }
  const earlier = restart.to === facts.invocation ? restart.readyAtMs : undefined;
  const readyAtMs = lack === undefined ? (earlier ?? nowMs) : undefined;
  const stayMs = addresses.length > 0 || facts.isHealthy ? Math.min(STAY_UP_MS, startTimeoutMs) : startTimeoutMs;
  return readyAtMs !== undefined && nowMs - readyAtMs >= stayMs
    ? { is: 'back', tookMs: Math.ceil(readyAtMs - restart.askedAtMs) }
    : { is: 'pending', restart: { ...restart, to: facts.invocation, readyAtMs } };
}

function findLack(before: Activity, now: Activity | undefined): string | undefined {
  if (before.hasProcesses && now?.hasProcesses !== true) return 'has no process left';
  const closed = before.addresses.find((address) => now?.addresses.includes(address) !== true);
  return closed && `no longer listens at ${closed}`;
}
