/** The commands with which an operator has connected a unit: its drain command, and its check. */
import type { Systemd, UnitPorts } from '@rollcall/agent/internal/simulator';
import type { World } from '../world.ts';
import type { Instance } from './instance.ts';

type Drain = Systemd['runDrain'];

export const DRAIN_TIMEOUT_MS = 120_000;

/** Runs the instance's drain command, and records its result. */
export async function runDrain(
  { scheduler, dice, coverage }: World,
  instance: Instance,
  { timeoutMs, signal }: Parameters<Drain>[2],
): ReturnType<Drain> {
  const { drainFault } = instance;
  const neededMs = drainFault === 'is slow' ? dice.between(40_000, 100_000) : dice.below(5_000);
  instance.lastDrain = 'unfinished';
  await scheduler.until(scheduler.wait('drains', drainFault === 'hangs' ? timeoutMs : neededMs), signal);
  if (signal?.aborted === true) return { kind: 'timed_out' };
  coverage.note(`a drain command ${drainFault ?? 'works'}`);
  instance.lastDrain = drainFault === 'fails' || drainFault === 'hangs' ? 'failed' : 'succeeded';
  return drainFault === 'hangs' ? { kind: 'timed_out' } : { kind: 'exited', status: drainFault === 'fails' ? 1 : 0 };
}

/** Returns the instance's check, if it has one. It passes if the process is healthy. */
export function listChecks(world: World, { service, unit }: Instance): ReturnType<NonNullable<UnitPorts['checksOf']>> {
  const run = async (): Promise<string | undefined> => {
    await world.scheduler.park('runs a check', world.dice.below(1_000));
    const passes = unit.process?.state === 'listening' && unit.process.defect !== 'answers with errors';
    world.coverage.note(`a unit's check ${passes ? 'passed' : 'failed'}`);
    return passes ? undefined : 'exited with status 1';
  };
  return service.hasCheck ? service.secrets.slice(0, 1).map((secret) => ({ secret, run })) : [];
}
