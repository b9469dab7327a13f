/** Decides whether the kernel can divert a unit's ports, and which addresses it then takes. */

import { isIPv6 } from 'node:net';
import { findFrontConflict, needsRestart, type PresentFront, type Properties } from '@rollcall/core/internal/units';
import type { ListenerOptions } from '@rollcall/run/internal/divert';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { Port } from '@rollcall/run/internal/launch';

export interface PortListener {
  readonly address: string;
  /** A process of the unit has it. */
  readonly isOwn: boolean;
  readonly options: ListenerOptions | undefined;
}

export type WantedPort = Pick<Port, 'listen' | 'readyPath'> & { readonly listeners: readonly PortListener[] };

const ALL = ['0.0.0.0', '::'];

/** What keeps a front from standing beside this unit, whatever its ports. */
export function findUnitObstacle(properties: Properties, front?: PresentFront): string | undefined {
  if (!needsRestart(properties)) return 'it is not running, so its addresses are unknown';
  return findFrontConflict(properties, front);
}

export function findPortObstacle({ listen: { host, port }, listeners }: WantedPort): string | undefined {
  const own = listeners.filter(({ isOwn }) => isOwn);
  const addresses = ownAddressesOf(listeners);
  const isAsNamed = host === undefined ? addresses.some((one) => ALL.includes(one)) : addresses.includes(host);
  const obstacles = [
    [own.length === 0, `it does not listen on port ${port}`],
    [
      listeners.some(({ isOwn, address }) => !isOwn && addresses.includes(address)),
      `it shares port ${port} with another program`,
    ],
    [
      !isAsNamed || (host !== undefined && !ALL.includes(host) && addresses.some((one) => ALL.includes(one))),
      `it listens at ${addresses.join(' and ')}, and the command specifies a different address`,
    ],
    [own.some(({ options }) => options === undefined), `the kernel does not show its socket at port ${port}`],
  ] as const;
  return obstacles.find(([applies]) => applies)?.[1] ?? findSocketObstacle(port, listeners);
}

/** Returns the option of the unit's sockets at this port that keeps a front from working. */
export function findSocketObstacle(port: number, listeners: readonly PortListener[]): string | undefined {
  const own = listeners.flatMap(({ isOwn, options }) => (isOwn && options ? options : []));
  if (own.some(({ hasDevice }) => hasDevice)) return `it binds port ${port} on one interface only`;
  if (own.every(({ reusesAddress }) => reusesAddress)) return undefined;
  return `it binds port ${port} without SO_REUSEADDR, so held connections would keep it from starting`;
}

/** `guards`: the front may be the only check. Such a port stays closed at the addresses that the server opens later. */
export function routesOf(wanted: readonly WantedPort[], guards: boolean): Pick<FrontPlan, 'ports' | 'routes'> {
  const ports = [...new Map(wanted.map((one) => [one.listen.port, one])).values()];
  const parts = ports.map(({ listen: { port }, readyPath, listeners }, listener) => {
    const addresses = ownAddressesOf(listeners);
    const neighbors = listeners.flatMap(({ isOwn, address }) => (isOwn ? [] : address)).sort();
    const closed = guards && neighbors.length === 0 ? ALL.filter((one) => !addresses.includes(one)) : [];
    const [first = ''] = addresses;
    return {
      own: { address: { '0.0.0.0': '127.0.0.1', '::': '::1' }[first] ?? first, port, readyPath, neighbors },
      routes: [
        ...addresses.map((address) => ({ address, port, listener })),
        ...closed.map((address) => ({ address, port, listener: ports.length })),
      ],
    };
  });
  return { ports: parts.map(({ own }) => own), routes: parts.flatMap(({ routes }) => routes) };
}

/** Returns the addresses at which the unit takes connections, those of IPv4 first. */
function ownAddressesOf(listeners: readonly PortListener[]): string[] {
  // Taking both families is the default of Linux, and it would have kept any listener of IPv4 from binding the port.
  const mayTakeBoth = listeners.every(({ address }) => isIPv6(address));
  const all = listeners
    .filter(({ isOwn }) => isOwn)
    .flatMap(({ address, options }) => (address === '::' && (options?.takesBoth ?? mayTakeBoth) ? ALL : address));
  return [...new Set(all)].sort((a, b) => Number(isIPv6(a)) - Number(isIPv6(b)) || a.localeCompare(b));
}
