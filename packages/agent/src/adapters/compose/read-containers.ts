/** Reads the ports of a service's containers, and how they have exited. */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import { readControlGroup } from '@rollcall/platforms/internal/docker';
import type { Activity, Ending } from '@rollcall/restarts/internal/engine';
import { containerEnding } from '../../compose/container-facts.ts';
import { systemd } from '../units/systemd.ts';
import { wasAskedToStop } from './engine-events.ts';

/** Resolves to the ports at which all running containers listen. A new container may get another address, so only its ports count. */
export async function readActivity(containers: readonly Container[]): Promise<Activity> {
  const all: Activity[] = [];
  for (const one of containers.filter(isRunning))
    all.push(await systemd.readActivity({ ControlGroup: await readControlGroup(one) }));
  const ports = all.map(({ addresses }) => addresses.map((address) => address.slice(address.lastIndexOf(':'))));
  return {
    addresses: [...new Set(ports[0])].filter((port) => ports.every((some) => some.includes(port))),
    hasProcesses: all.length > 0,
    ephemeral: all[0]?.ephemeral,
  };
}

/** Resolves to how the containers have exited, and whether someone has stopped them. */
export async function readEnding(containers: readonly Container[]): Promise<Ending> {
  const stopped = new Set<string>();
  for (const one of containers) if (await wasAskedToStop(one).catch(() => false)) stopped.add(one.Id);
  return containerEnding(containers, stopped);
}
