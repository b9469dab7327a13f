/** A hub with default settings, and simulated hosts that each keep a connection to it. */
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { waitFor } from '../wait-for.ts';
import type { Workspace } from '../workspace.ts';
import { ConnectedHost, type HostOptions } from './connected-host.ts';
import { type Replica, startReplica } from './replica.ts';
import { hostIds, seedHub } from './seed.ts';

export interface ConnectedFleet {
  readonly hub: Replica;
  readonly hosts: readonly ConnectedHost[];
  /** Resolves when the hub has accepted this version from every host. Rejects if any heartbeat has failed. */
  readonly untilProven: (secret: string, version: number) => Promise<void>;
}

const OPEN_AT_ONCE = 50;

export async function connectFleet(workspace: Workspace, size: number, wakeups = true): Promise<ConnectedFleet> {
  const location = { dir: join(workspace.dir, wakeups ? 'hub' : 'baseline') };
  const { root: hubRoot } = await seedHub(location, size);
  const hub = await startReplica(location);
  workspace.atEnd(hub.end);
  return { hub, ...(await connectHosts(workspace, size, { port: hub.address.port, hubRoot, wakeups })) };
}

export async function connectHosts(
  { atEnd }: Workspace,
  size: number,
  hub: Omit<HostOptions, 'onFailure'>,
): Promise<Omit<ConnectedFleet, 'hub'>> {
  const hosts: ConnectedHost[] = [];
  let failure: Error | undefined;
  const onFailure = (error: Error) => {
    failure ??= error;
  };
  const untilProven = async (secret: string, version: number): Promise<void> => {
    const isProven = () => hosts.findLast(({ proven }) => proven[secret] !== version) === undefined;
    await waitFor(`all hosts send version ${version} of ${secret}`, () => failure ?? isProven());
    if (failure !== undefined) throw failure;
  };
  const options = { ...hub, onFailure };
  for (const [index, id] of hostIds(size).entries()) {
    // The hub gives one address at most half of its connections.
    const host = new ConnectedHost(
      id,
      `127.0.0.${1 + Math.floor(index / 2_500)}`,
      Math.random() * limits.heartbeatMs,
      options,
    );
    atEnd(() => host.close());
    const earlier = hosts[hosts.push(host) - OPEN_AT_ONCE];
    if (earlier !== undefined) await waitFor('a host has connected', () => failure ?? earlier.proven['master'], 1);
    if (failure !== undefined) throw failure;
  }
  await untilProven('master', 1);
  return { hosts, untilProven };
}
