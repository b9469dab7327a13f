/**
 * Evaluates the settings of a systemd unit that affect its front. A front is a small Rollcall proxy in a unit of its
 * own. The kernel diverts the connections for the server's port to the front, which forwards them over loopback. The
 * command that connects a unit, the agent, the front and `rollcall doctor` all use these checks.
 *
 * `server` is always the properties of the server's unit, as `systemctl show` reports them.
 */
import { containsRange, isIPv6Range, reduceRanges } from './address-ranges.ts';
import type { Properties } from './unit-kind.ts';

/**
 * Returns whether the server is down because its last start failed an assertion, while it has the front's drop-in. That
 * drop-in asserts that the diversion of the port to the front exists.
 */
export function isKeptDownByFront(server: Properties): boolean {
  const { ActiveState, AssertResult, AssertTimestampMonotonic = '0', DropInPaths = '', Job } = server;
  // systemd also shows `no` for a unit that it has never tried to start.
  const hasFailedAssertion = AssertResult === 'no' && AssertTimestampMonotonic !== '0';
  const isDown = (ActiveState === 'inactive' || ActiveState === 'failed') && Job === undefined;
  return isDown && hasFailedAssertion && DropInPaths.includes('/rollcall-front.conf');
}

/** The front that a unit already has. */
export interface PresentFront {
  readonly properties: Properties;
  /** The addresses of this host, such as `192.0.2.1/32`. */
  readonly localRanges: readonly string[];
}

/** The addresses from which a front connects to its server. */
const SOURCES = { IPv4: '127.83.0.0/29', IPv6: '::1/128' } as const;

/**
 * Returns the unit's properties with the IP address filters of its slices added, as systemd applies them. It omits
 * `system.slice`, because the front is in that slice too. `show` reads the properties of a slice. If it returns
 * `undefined` for any slice, so does this function.
 */
export async function withSliceFilters<Shown extends Properties | undefined>(
  server: Properties,
  show: (slice: string) => Promise<Shown>,
): Promise<Properties | Shown> {
  // The slice `a-b.slice` is in `a.slice`.
  const parts = server['Slice']?.replace(/\.slice$/, '').match(/[^-]+/g) ?? [];
  const slices = parts.map((_, at) => `${parts.slice(0, at + 1).join('-')}.slice`);
  const merged = { ...server };
  for (const slice of slices.filter((one) => one !== 'system.slice')) {
    const shown = await show(slice);
    if (shown === undefined) return shown;
    for (const setting of ['IPAddressDeny', 'IPAddressAllow'])
      if (shown[setting] !== undefined) merged[setting] = `${merged[setting] ?? ''} ${shown[setting]}`;
  }
  return merged;
}

/** Returns why this unit cannot have a front, as a clause for a message, or `undefined` if it can. */
export function findFrontConflict(server: Properties, front?: PresentFront): string | undefined {
  const { TriggeredBy = '', DefaultDependencies, PrivateNetwork, NetworkNamespacePath } = server;
  const filter = findMissingFilter(server, front);
  const conflicts = [
    [filter !== undefined, `a front would not be covered by its ${filter}`],
    [/\.socket\b/.test(TriggeredBy), 'a socket unit listens on its port'],
    [PrivateNetwork === 'yes' || NetworkNamespacePath !== undefined, 'it has a network namespace of its own'],
    [DefaultDependencies === 'no', 'it starts earlier at boot than a front can'],
  ] as const;
  return conflicts.find(([applies]) => applies)?.[1];
}

/**
 * Returns the name of a network filter that the server has, and that its front lacks or has with other values. Returns
 * `undefined` if there is none. systemd applies a filter to the sockets of one unit, and callers connect to the front's
 * socket, so they would bypass the server's filter.
 */
export function findMissingFilter(server: Properties, front: PresentFront | undefined): string | undefined {
  const { properties = {}, localRanges = [] } = front ?? {};
  const has = (setting: string): boolean => readList(server, setting) !== '';
  const differs = (setting: string): boolean => readList(server, setting) !== readList(properties, setting);
  const otherHostsOf = (unit: Properties): string =>
    readRanges(unit, 'IPAddressAllow')
      .filter((range) => !localRanges.includes(range))
      .join();
  const allowsOthers = otherHostsOf(server) !== otherHostsOf(properties);
  if (has('IPAddressDeny') && (differs('IPAddressDeny') || allowsOthers)) return 'IPAddressDeny';
  const interfaces = 'RestrictNetworkInterfaces';
  return has(interfaces) && differs(interfaces) ? interfaces : undefined;
}

/**
 * Returns the drop-in that gives a front the network filters of its server, or `undefined` if the server has none.
 *
 * The front connects to the address that its caller has used, so the drop-in must also allow this host's own addresses.
 * It does so only for the address families in which the server allows loopback. That admits no new callers, because
 * local programs can already connect over loopback.
 */
export function formatFilterDropIn(server: Properties, localRanges: readonly string[]): string | undefined {
  const denied = readList(server, 'IPAddressDeny');
  const interfaces = readList(server, 'RestrictNetworkInterfaces');
  const allowedLocalRanges = localRanges.filter(
    (range) => !deniesRange(server, isIPv6Range(range) ? SOURCES.IPv6 : SOURCES.IPv4),
  );
  const allowed = [readList(server, 'IPAddressAllow'), ...allowedLocalRanges.sort()];
  const replace = (setting: string, value: string): string => `${setting}=\n${setting}=${value}\n`;
  const settings = [
    denied && replace('IPAddressDeny', denied) + replace('IPAddressAllow', allowed.join(' ').trim()),
    interfaces && replace('RestrictNetworkInterfaces', interfaces),
  ].join('');
  const heading =
    "# Written by Rollcall's agent, which copies these settings from the server's unit. Change them there.";
  return settings === '' ? undefined : `${heading}\n[Service]\n${settings}`;
}

/** Returns the path of the drop-in in which the agent gives a front its server's network filters. */
export function filterDropInOf(front: string): string {
  return `/etc/systemd/system/${front}.d/rollcall-filter.conf`;
}

/** Returns whether the unit's address filter blocks loopback, through which a front connects to it. */
export function deniesLoopback(server: Properties): boolean {
  return Object.values(SOURCES).some((range) => deniesRange(server, range));
}

/** Returns whether the unit's `RestrictNetworkInterfaces` forbids the loopback interface. */
export function deniesLoopbackInterface(server: Properties): boolean {
  const list = readList(server, 'RestrictNetworkInterfaces');
  return list !== '' && list.split(/[ ~]/).includes('lo') === list.startsWith('~');
}

function deniesRange(server: Properties, range: string): boolean {
  const lists = (setting: string): boolean => readRanges(server, setting).some((one) => containsRange(one, range));
  return lists('IPAddressDeny') && !lists('IPAddressAllow');
}

/** Returns an address filter without redundant ranges, because systemd may or may not have removed those. */
function readRanges(properties: Properties, setting: string): string[] {
  return reduceRanges(properties[setting]?.match(/\S+/g) ?? []);
}

/** Returns a list in sorted order, because systemd shows it in any order. A leading `~` inverts the whole list. */
function readList(properties: Properties, setting: string): string {
  if (setting.startsWith('IPAddress')) return readRanges(properties, setting).join(' ');
  const text = properties[setting] ?? '';
  const items = text.match(/[^\s~]+/g)?.sort() ?? [];
  return items.length === 0 ? '' : `${text.startsWith('~') ? '~' : ''}${items.join(' ')}`;
}
