/** Gives a command the driver with which the agent restarts a unit. */

import { RollcallError } from '@rollcall/core/errors';
import { readAgentConfig } from '@rollcall/protocol';
import { type Driver, type Expected, expectedFrom, IDLE } from '@rollcall/restarts/internal/engine';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

/**
 * Resolves to the driver of a unit, and to what that unit and its tied units do now. Call it while they still work.
 * `front` holds the unit's own requests. Throws `unit_state_unknown` if systemd does not answer.
 */
export async function prepareDriver(
  { io: { clock, machine } }: Context,
  { dropIns }: AgentSetup,
  unit: string,
  front: string | undefined,
): Promise<{ readonly driver: Driver; readonly expected: Expected }> {
  const { systemdDriver } = await import('@rollcall/agent/internal/units');
  const connected = dropIns.flatMap((source) => readAgentConfig(source, {}).units ?? []);
  // A front on demand does not run now.
  const frontOf = (name: string): string | undefined =>
    name === unit ? front : connected.find((one) => one.unit === name && !one.onDemand)?.front;
  const driver = systemdDriver({ systemd: await machine.loadSystemd(), clock }, { unit, mayRestart: true, frontOf });
  const observation = await driver.observe(IDLE);
  if (typeof observation === 'string')
    throw new RollcallError('unit_state_unknown', { cause: `${unit}: ${observation}` });
  return { driver, expected: expectedFrom(observation) };
}
