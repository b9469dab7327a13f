/**
 * Names the logins of a Compose service that has run to its end, such as a migration. It often starts and exits between two
 * passes of an issuer. The engine has then forgotten its address, or has given that to the service that waited for it.
 */
import { BlockList, isIPv4 } from 'node:net';
import type { RunningContainer } from './compose-server.ts';

/** The fields of the engine's `GET /events` that an issuer uses. The attributes include the container's labels. */
export interface ContainerEvent {
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** The actions that `findFinishedJob` needs. */
export const JOB_ACTIONS: readonly string[] = ['start', 'kill', 'die'];

const PROJECT = 'com.docker.compose.project';

/**
 * Returns a function that gives the service for the address of a closed login, or `undefined` if that may be another caller.
 * `events` cover the time of those logins. Exactly one container must have exited by itself then, with status 0, and the address
 * must be in a network of its project, and not belong to a container that has run all that time.
 */
export function findFinishedJob(
  events: readonly ContainerEvent[],
  running: readonly RunningContainer[],
): (address: string) => string | undefined {
  const has = (action: string, id: string): boolean =>
    events.some(({ Action, Actor }) => Action === action && Actor.ID === id);
  const exits = events.filter(({ Action, Actor }) => Action === 'die' && !has('kill', Actor.ID));
  const { ID, Attributes: job = {} } = exits.at(-1)?.Actor ?? {};
  const isOnly = exits.every(({ Actor }) => Actor.ID === ID) && !running.some(({ Id }) => Id === ID);
  const project = job[PROJECT];
  const service = job['com.docker.compose.service'];
  if (!isOnly || job['exitCode'] !== '0' || !project || !service) return () => undefined;

  const networks = new BlockList();
  const taken = new Set<string>();
  for (const { Id, Labels, NetworkSettings } of running)
    for (const { IPAddress, IPPrefixLen = 32, Gateway } of Object.values(NetworkSettings.Networks ?? {})) {
      if (!isIPv4(IPAddress)) continue;
      if (Labels?.[PROJECT] === project) networks.addSubnet(IPAddress, IPPrefixLen);
      if (!has('start', Id)) taken.add(IPAddress);
      // The host calls from there. The engine does not report the gateway of an internal network.
      taken.add(Gateway || IPAddress.replace(/\d+$/, '1'));
    }
  return (address) =>
    isIPv4(address) && networks.check(address) && !taken.has(address) ? `compose:${project}/${service}` : undefined;
}
