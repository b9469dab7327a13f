/**
 * Decides how a service keeps its addresses through a restart, and detects when it has not. A proxy such as nginx looks a
 * name up only at its own start. Docker gives a starting container the lowest free address, and accepts a fixed one only in
 * a subnet that the user has configured. So placeholder containers occupy each free address below those of the service.
 */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { RunningContainer } from '@rollcall/platforms/internal/docker';

/** The addresses of a service in one network before a restart, and the containers that may have looked them up. */
export interface KnownAddresses {
  readonly unit: string;
  readonly network: string;
  readonly addresses: readonly string[];
  /** The id of the endpoint of each of those containers. A container gets a new endpoint at each start. */
  readonly neighbors: readonly string[];
}

/** The fields of the engine's `GET /networks/NAME` that Rollcall uses. */
export interface Network {
  readonly Scope: string;
  readonly IPAM: { readonly Driver: string; readonly Config: readonly Pool[] | null };
  /** Each address has a prefix length. */
  readonly Containers: Readonly<Record<string, { readonly IPv4Address: string }>> | null;
}

interface Pool {
  readonly Subnet: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Readonly<Record<string, string>> | null;
}

/** Its value is the unit whose address the placeholder protects. */
export const PLACEHOLDER_LABEL = 'rollcall.placeholder';

/** Docker resolves no names in its own networks, so no container there can have looked an address up. */
const WITHOUT_NAMES = ['bridge', 'host', 'none'];

/** Returns the networks in which other containers can find these ones by name, in alphabetical order. */
export function listNetworksWithNames(containers: readonly Container[]): string[] {
  const attached = containers.flatMap(({ NetworkSettings }) => Object.keys(NetworkSettings.Networks ?? {}));
  return [...new Set(attached)].filter((network) => !WITHOUT_NAMES.includes(network)).sort();
}

/**
 * Returns the addresses that Docker has chosen for the running `containers` of a service, in each network that they share
 * with another container. `running` is the engine's list, because an inspection would wait for any slow `docker diff`.
 */
export function listKnownAddresses(
  unit: string,
  containers: readonly Container[],
  running: readonly RunningContainer[],
): KnownAddresses[] {
  const own = containers.filter(isRunning);
  const others = running.filter(
    ({ Id, Labels }) => Labels?.[PLACEHOLDER_LABEL] === undefined && !containers.some((one) => one.Id === Id),
  );
  const isChosenByDocker = (network: string): boolean =>
    own.some(({ NetworkSettings }) => !NetworkSettings.Networks?.[network]?.IPAMConfig?.IPv4Address);
  return listNetworksWithNames(own)
    .filter(isChosenByDocker)
    .flatMap((network) => {
      const neighbors = others.flatMap((one) => endpointIn(one, network) || []);
      const addresses = own.flatMap((one) => addressesIn(one, network));
      return neighbors.length > 0 ? { unit, network, addresses, neighbors } : [];
    });
}

/** Returns the containers that have run in the network without a restart since these addresses were recorded. */
export function listNeighbors(
  { network, neighbors }: KnownAddresses,
  running: readonly RunningContainer[],
): RunningContainer[] {
  return running.filter((one) => neighbors.includes(endpointIn(one, network)));
}

/** Returns whether the service runs at another address in place of a known one. A replica that is down has not moved. */
export function hasMoved({ network, addresses }: KnownAddresses, own: readonly Container[]): boolean {
  const current = own.filter(isRunning).map((one) => addressesIn(one, network));
  const isElsewhere = (some: readonly string[]): boolean =>
    some.length === 0 || some.some((address) => !addresses.includes(address));
  return current.some(isElsewhere) && addresses.some((address) => !current.flat().includes(address));
}

/**
 * Returns how many placeholders must start until no other IPv4 address is free below the `wanted` ones. That includes
 * placeholders that get a wanted address on the way. Returns 0 for a network that does not assign the lowest free address.
 */
export function countPlaceholders({ Scope, IPAM, Containers }: Network, wanted: readonly string[]): number {
  if (Scope !== 'local' || IPAM.Driver !== 'default') return 0;
  const pools = (IPAM.Config ?? []).filter(({ Subnet }) => isIpv4(Subnet));
  const reserved = pools.flatMap((pool) => [
    pool.Subnet,
    pool.Gateway,
    ...Object.values(pool.AuxiliaryAddresses ?? {}),
  ]);
  const attached = Object.values(Containers ?? {}).map(({ IPv4Address }) => IPv4Address);
  const taken = new Set([...reserved, ...attached].map((address) => numberOf(address ?? '')));
  const own = wanted.filter(isIpv4).map(numberOf);
  const free = pools.flatMap(({ Subnet, IPRange }) => {
    const range = IPRange || Subnet;
    const first = numberOf(range);
    const end = first + 2 ** (32 - Number(range.split('/')[1]));
    const highest = Math.max(first, ...own.filter((address) => address < end));
    return Array.from({ length: highest - first }, (_, at) => first + at).filter((address) => !taken.has(address));
  });
  return free.findLastIndex((address) => !own.includes(address)) + 1;
}

/** Returns the IPv4 and IPv6 address of a container in a network. A stopped container has none. */
export function addressesIn({ NetworkSettings }: Container, network: string): string[] {
  const { IPAddress, GlobalIPv6Address } = NetworkSettings.Networks?.[network] ?? {};
  return [IPAddress, GlobalIPv6Address].flatMap((address) => address || []);
}

function endpointIn({ NetworkSettings }: RunningContainer, network: string): string {
  return NetworkSettings.Networks?.[network]?.EndpointID ?? '';
}

function isIpv4(address: string): boolean {
  return !address.includes(':');
}

/** Ignores a prefix length. */
function numberOf(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number.parseInt(part, 10), 0);
}
