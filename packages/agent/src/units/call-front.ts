/** Decides when the agent starts a front with `--on-demand`, and when it lets that front end. */

import { failureOf } from '@rollcall/restarts/internal/engine';
import { isBehind, type UnitFile, type UnitInput, type UnitMemory } from '@rollcall/restarts/internal/units';
import type { FrontState } from '@rollcall/run/internal/fronts';
import { frontStepOf, isHeld } from './order-front.ts';

/** Lasts while the agent needs the front. A front ends by itself without orders, so nothing of this is stored. */
export interface Call {
  /** Since when the front has not shown that it diverts the port. */
  readonly unprovenSinceMs?: number;
  readonly startedAtMs?: number;
  /** That has taken too long, so the front counts as stopped. */
  readonly isOverdue?: boolean;
}

export interface Need {
  readonly memory: UnitMemory;
  readonly files: readonly UnitFile[];
  /** The front answers, and a connection has arrived through its diversion. */
  readonly isProven: boolean;
  readonly nowMs: number;
}

export interface CallStep {
  readonly call?: Call;
  readonly act?: 'start' | 'leave';
}

/** The front of the last turn can take over 30 seconds to end. A deadline or a failed restart cannot wait for that. */
export const PROVEN_WITHIN_MS = { usual: 45_000, hurried: 10_000 } as const;
export const START_EVERY_MS = { usual: 3_000, overdue: 30_000 } as const;

/** A front counts only once a connection has arrived through its diversion. */
export function seeCalledFront(
  call: Call | undefined,
  answer: FrontState | undefined,
): Required<Pick<UnitInput, 'front' | 'lacksFront' | 'awaitsFront'>> {
  if (answer?.isDiverted) return { front: answer, lacksFront: false, awaitsFront: false };
  const isOverdue = call?.isOverdue === true;
  return { front: undefined, lacksFront: isOverdue, awaitsFront: !isOverdue };
}

export function callFront(last: Call | undefined, { memory, files, isProven, nowMs }: Need): CallStep {
  const blocksRestart = last?.isOverdue === true && !isProven && files.some((file) => isBehind(memory, file));
  const isNeeded = isHeld(memory) && (frontStepOf(memory.state) !== 'serve' || blocksRestart);
  if (!isNeeded) return last === undefined ? {} : { act: 'leave' };
  if (isProven) return { call: {} };
  const { unprovenSinceMs = nowMs, startedAtMs = Number.NEGATIVE_INFINITY } = last ?? {};
  const isHurried = failureOf(memory.state) !== undefined || files.some(({ isUrgent }) => isUrgent);
  const isOverdue = last?.isOverdue || nowMs - unprovenSinceMs >= PROVEN_WITHIN_MS[isHurried ? 'hurried' : 'usual'];
  return nowMs - startedAtMs >= START_EVERY_MS[isOverdue ? 'overdue' : 'usual']
    ? { call: { unprovenSinceMs, isOverdue, startedAtMs: nowMs }, act: 'start' }
    : { call: { unprovenSinceMs, isOverdue, startedAtMs } };
}
