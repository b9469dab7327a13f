/** What systemd shows of a unit. A Compose service has the few properties that a front and a removal need. */

import { isComposeUnit, isRunning, type Properties, parseProperties } from '@rollcall/core/internal/units';
import type { Context } from '../../verb.ts';

export async function readProperties({ io }: Context, id: string): Promise<Properties> {
  if (!isComposeUnit(id)) return parseProperties(await io.machine.systemctl(['show'], id));
  const { hasEngine, listContainersOf, readControlGroup } = await import('@rollcall/platforms/internal/docker');
  const running = hasEngine() ? (await listContainersOf(id)).find(isRunning) : undefined;
  if (running === undefined) return { Id: id, ActiveState: 'inactive' };
  const [ControlGroup, ContainerPID] = [await readControlGroup(running), String(running.State.Pid)];
  const addresses = Object.values(running.NetworkSettings.Networks ?? {}).map(({ IPAddress }) => IPAddress);
  const ContainerAddress = running.HostConfig.NetworkMode === 'host' ? '127.0.0.1' : (addresses.find(Boolean) ?? '');
  return { Id: id, ActiveState: 'active', ControlGroup, ContainerPID, ContainerAddress };
}
