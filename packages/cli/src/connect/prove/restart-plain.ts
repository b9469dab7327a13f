/** Restarts a unit without a wrapper through the engine, as the agent will at each rotation. */

import {
  begin,
  type Goal,
  hasProcess,
  IDLE,
  NO_ACTIVITY,
  runRestart,
  unitTimings,
} from '@rollcall/restarts/internal/engine';
import type { Context } from '../../verb.ts';

const POLL_MS = 300;

/**
 * Call while the unit still works. Each call of the result restarts it, and resolves to the problem, if there is one.
 * `front` is the unit that holds its requests meanwhile.
 */
export async function prepareRestart(
  context: Context,
  unit: string,
  startTimeoutMs: number,
  front: string | undefined,
): Promise<() => Promise<string | undefined>> {
  const { systemd, systemdDriver } = await import('@rollcall/agent/internal/units');
  const { clock } = context.io;
  const frontOf = (one: string): string | undefined => (one === unit ? front : undefined);
  const driver = systemdDriver({ systemd, clock }, { unit, mayRestart: true, frontOf });
  const first = await driver.observe(IDLE);
  if (typeof first === 'string') return async () => `${first}.`;
  const running = Object.entries(first.tied ?? {}).filter(([, program]) => hasProcess(program.facts));
  const tied = Object.fromEntries(running.map(([name, program]) => [name, program.activity ?? NO_ACTIVITY]));
  const baseline = { activity: first.activity ?? NO_ACTIVITY, tied, versions: undefined };
  const goal: Goal<undefined> = {
    ...{ timings: unitTimings(startTimeoutMs), target: '', isUrgent: false, written: undefined },
    ...{ isWritten: () => true, canRollBack: () => false },
  };
  return async () => {
    const state = begin<undefined>(IDLE, { baseline, method: 'restart', startsStopped: true });
    const outcome = await runRestart(state, { driver, clock, pollMs: POLL_MS, goalAt: () => goal });
    if (typeof outcome === 'string') return `${outcome}.`;
    return outcome.is === 'failed' ? `The program ${outcome.phrase}.` : undefined;
  };
}
