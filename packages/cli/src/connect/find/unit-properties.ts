/** What systemd shows of a unit. A Compose service has the few properties that a front and a removal need. */

import { RollcallError } from '@rollcall/core/errors';
import {
  isComposeUnit,
  isRunning,
  isUserUnit,
  type Properties,
  parseProperties,
  systemctlWords,
} from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';

export async function readProperties({ io }: Context, id: string): Promise<Properties> {
  if (isUserUnit(id)) return readUserProperties(id);
  if (!isComposeUnit(id)) return parseProperties(await io.machine.systemctl(['show'], id));
  const { hasEngine, listContainersOf, readControlGroup } = await import('@rollcall/platforms/internal/docker');
  const running = hasEngine() ? (await listContainersOf(id)).find(isRunning) : undefined;
  if (running === undefined) return { Id: id, ActiveState: 'inactive' };
  const ControlGroup = await readControlGroup(running);
  const ContainerPID = String(running.State.Pid);
  const addresses = Object.values(running.NetworkSettings.Networks ?? {}).map(({ IPAddress }) => IPAddress);
  const ContainerAddress = running.HostConfig.NetworkMode === 'host' ? '127.0.0.1' : (addresses.find(Boolean) ?? '');
  return { Id: id, ActiveState: 'active', ControlGroup, ContainerPID, ContainerAddress };
}

/** Makes the systemd of the unit read its unit files again. */
export async function reloadUnitFiles({ io }: Context, id: string): Promise<void> {
  if (!isUserUnit(id)) return void (await io.machine.systemctl(['daemon-reload']));
  // The restart that follows reports a systemd that does not answer.
  await (await import('@rollcall/agent/internal/units')).runUserSystemctl(['daemon-reload'], id);
}

async function readUserProperties(id: string): Promise<Properties> {
  const properties = await (await import('@rollcall/agent/internal/units')).systemd.show(id);
  if (properties !== undefined) return properties;
  const hint = `Check that the user exists, and that \`${systemctlWords('status', id).map(shellWord).join(' ')}\` works.`;
  throw new RollcallError('unit_state_unknown', { cause: `${id}: systemctl does not respond`, hint });
}
