/**
 * Decides how a service keeps its addresses through a restart, and detects when it has not. A proxy such as nginx looks a
 * name up only at its own start. Docker gives a starting container the lowest free address, and accepts a fixed one only in
 * a subnet that the user has configured. So placeholder containers occupy each free address below those of the service.
 */
import { type Container, composeUnitOf, invocationOf, isRunning } from '@rollcall/core/internal/units';

/** The addresses of a service in one network before a restart, and the containers that may have looked them up. */
export interface KnownAddresses {
  readonly unit: string;
  readonly network: string;
  readonly addresses: readonly string[];
  /** The run of each of those containers. */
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

/** Returns the addresses that Docker has chosen for a running service, in each network that it shares with another container. */
export function listKnownAddresses(unit: string, all: readonly Container[]): KnownAddresses[] {
  const running = all.filter((one) => isRunning(one) && one.Config.Labels?.[PLACEHOLDER_LABEL] === undefined);
  const own = running.filter((one) => composeUnitOf(one) === unit);
  const isChosenByDocker = (network: string): boolean =>
    own.some(({ NetworkSettings }) => !NetworkSettings.Networks?.[network]?.IPAMConfig?.IPv4Address);
  return listNetworksWithNames(own)
    .filter(isChosenByDocker)
    .flatMap((network) => {
      const others = running.filter((one) => !own.includes(one) && addressesIn(one, network).length > 0);
      const addresses = own.flatMap((one) => addressesIn(one, network));
      return others.length > 0 ? { unit, network, addresses, neighbors: others.map(invocationOf) } : [];
    });
}

/** Returns the containers that have run without a restart since these addresses were recorded. */
export function listNeighbors({ neighbors }: KnownAddresses, all: readonly Container[]): Container[] {
  return all.filter((one) => isRunning(one) && neighbors.includes(invocationOf(one)));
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

function isIpv4(address: string): boolean {
  return !address.includes(':');
}

/** Ignores a prefix length. */
function numberOf(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number.parseInt(part, 10), 0);
}
