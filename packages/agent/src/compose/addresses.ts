/**
 * Calculates how a Docker Compose service keeps its IP addresses through a restart, and detects when it has lost them.
 * This matters because a proxy such as nginx resolves a name only at its own start.
 *
 * Docker gives a starting container the lowest free address, and accepts a fixed address only in a subnet that the user
 * has configured. The agent therefore starts temporary "placeholder" containers, which occupy every free address below
 * those of the service. A "neighbor" is another container in the same network, which may have cached an address.
 */
import { type Container, isRunning } from '@rollcall/core/internal/units';
import type { RunningContainer } from '@rollcall/platforms/internal/docker';

/** The addresses of a service in one network before a restart, and the containers that may have looked them up. */
export interface KnownAddresses {
  /** The service, as `compose:PROJECT/SERVICE`. */
  readonly unit: string;
  readonly network: string;
  readonly addresses: readonly string[];
  /** The endpoint ids of those containers. Docker gives a container a new endpoint at each start. */
  readonly neighbors: readonly string[];
}

/** The fields of the engine's `GET /networks/NAME` that Rollcall uses. */
export interface Network {
  readonly Scope: string;
  readonly IPAM: { readonly Driver: string; readonly Config: readonly Pool[] | null };
  /** The attached containers. Each address includes a prefix length, such as `/16`. */
  readonly Containers: Readonly<Record<string, { readonly IPv4Address: string }>> | null;
}

interface Pool {
  readonly Subnet: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Readonly<Record<string, string>> | null;
}

/** The label of a placeholder container. Its value is the service whose address the placeholder protects. */
export const PLACEHOLDER_LABEL = 'rollcall.placeholder';

/** Docker resolves no container names in its built-in networks, so no container there can have cached an address. */
const NETWORKS_WITHOUT_DNS = ['bridge', 'host', 'none'];

/** Returns the networks in which other containers can resolve the names of `containers`, in alphabetical order. */
export function listNetworksWithNames(containers: readonly Container[]): string[] {
  const attached = containers.flatMap(({ NetworkSettings }) => Object.keys(NetworkSettings.Networks ?? {}));
  return [...new Set(attached)].filter((network) => !NETWORKS_WITHOUT_DNS.includes(network)).sort();
}

/**
 * Returns the addresses that Docker has assigned dynamically to the running `containers` of a service, for each network
 * that they share with another container. `running` comes from Docker's container list, because inspecting each
 * container would wait for any slow `docker diff`.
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

/**
 * Returns whether the service has lost a recorded address, and one of its containers now runs at a different address or
 * outside the network. A replica that is merely down, or an additional replica, does not count as a move.
 */
export function hasMoved({ network, addresses }: KnownAddresses, own: readonly Container[]): boolean {
  const current = own.filter(isRunning).map((one) => addressesIn(one, network));
  const isElsewhere = (some: readonly string[]): boolean =>
    some.length === 0 || some.some((address) => !addresses.includes(address));
  return current.some(isElsewhere) && addresses.some((address) => !current.flat().includes(address));
}

/**
 * Returns how many placeholders must start so that no other IPv4 address is free below the `wanted` ones. The count
 * includes placeholders that receive a wanted address in the process. Returns 0 for a network that does not assign the
 * lowest free address.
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
  const taken = new Set([...reserved, ...attached].map((address) => ipv4ToNumber(address ?? '')));
  const own = wanted.filter(isIpv4).map(ipv4ToNumber);
  const free = pools.flatMap(({ Subnet, IPRange }) => {
    const range = IPRange || Subnet;
    const first = ipv4ToNumber(range);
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

/** Converts an IPv4 address to a number, and ignores a prefix length. */
function ipv4ToNumber(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number.parseInt(part, 10), 0);
}
