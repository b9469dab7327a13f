/** Restarts a unit without a wrapper through the engine, as the agent will at each rotation. */

import { RollcallError } from '@rollcall/core/errors';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { type Driver, runRestart, unitTimings } from '@rollcall/restarts/internal/engine';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { logOf } from './recover.ts';
import { prepareDriver } from './unit-driver.ts';

const POLL_MS = 300;

export interface PlainRestart extends Pick<UnitConfig, 'unit' | 'drain' | 'drainTimeoutMs'> {
  readonly startTimeoutMs: number;
  /** The unit that holds its requests meanwhile. */
  readonly front: string | undefined;
}

/**
 * Call while the unit still works. Each call of the result restarts it, and resolves to the problem, if there is one.
 * That call throws `unit_change_undone` if the drain command fails, because the unit has not restarted then.
 */
export async function prepareRestart(
  context: Context,
  setup: AgentSetup,
  restart: PlainRestart,
): Promise<() => Promise<string | undefined>> {
  const { UnitCommands } = await import('@rollcall/agent/internal/units');
  const { clock, machine } = context.io;
  const { unit, front, startTimeoutMs } = restart;
  const { driver: bySystemd, expected } = await prepareDriver(context, setup, unit, front);
  const commands = new UnitCommands({ clock, systemd: await machine.loadSystemd() });
  const driver: Driver = {
    async observe(state) {
      const observation = await bySystemd.observe(state);
      return typeof observation === 'string' ? observation : { ...observation, ...commands.follow(state, restart, []) };
    },
    async apply(state, request) {
      commands.follow(state, restart, []);
      await bySystemd.apply(state, request);
    },
  };
  let isHealthy = true;
  return async () => {
    // A run that has just failed its health test has no jobs worth waiting for.
    const drains = isHealthy && restart.drain !== undefined;
    if (drains) context.progress(`Waiting for the drain command of ${unit}.`);
    const run = { driver, clock, pollMs: POLL_MS, timings: unitTimings(startTimeoutMs) };
    const outcome = await runRestart({ expected, drains }, run);
    isHealthy = typeof outcome !== 'string' && outcome.is !== 'failed';
    if (typeof outcome === 'string') return `${outcome}.`;
    if (outcome.is !== 'failed') return undefined;
    const cause = `The program ${outcome.phrase}.`;
    if (outcome.failure.of === 'drain') throw new RollcallError('unit_change_undone', { cause, log: logOf(unit) });
    return cause;
  };
}
