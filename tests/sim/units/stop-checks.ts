/** Checks each stop of a process by Rollcall: it keeps to the restart budget, waits for the drain command, and spares a program whose reload has failed. */
import { Violation } from '../engine/scheduler.ts';
import { applies } from '../exemptions.ts';
import type { World } from '../world.ts';
import type { Instance } from './instance.ts';
import type { Outage, Outages } from './outages.ts';
import type { Process } from './unit.ts';

/** An instance also uses the budget while a unit is down that its restart has stopped. */
export function checkBudget(world: World, outages: Outages, { by, deadline, wasHealthy }: Outage): void {
  if (!wasHealthy || !applies(world, 'restart budget', deadline)) return;
  const counted = [...outages.open].filter(
    ([, outage]) => outage.by.service === by.service && outage.wasHealthy && outage.deadline === undefined,
  );
  const { size } = new Set(counted.map(([, outage]) => outage.by));
  const { name, budget } = by.service;
  if (size > 1) world.coverage.note('units restarted together within their budget');
  if (size <= budget) return;
  const down = counted.map(([instance]) => instance.name).join(', ');
  world.fail(new Violation('restart budget', `${name} has a budget of ${budget}, but Rollcall has taken down ${down}`));
}

export function checkFailedReload(world: World, instance: Instance, process: Process, { deadline }: Outage): void {
  if (!applies(world, 'failed reload', process.hasFailedReload ? deadline : undefined)) return;
  if (process.hasFailedReload)
    world.fail(new Violation('failed reload', `Rollcall stops ${instance.name}, although its last reload has failed`));
}

export function checkDrain(world: World, instance: Instance, { by, deadline, wasHealthy }: Outage): void {
  if (!instance.service.hasDrainCommand || by !== instance || !wasHealthy || !applies(world, 'drain', deadline)) return;
  if (instance.lastDrain !== 'succeeded')
    world.fail(new Violation('drain', `Rollcall stops ${instance.name}, although its drain command has not succeeded`));
}
