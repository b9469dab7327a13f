/** Evaluates the settings of a unit that matter to a front beside it. Connecting, the agent, the front and `rollcall doctor` all ask here. */
import type { Properties } from './unit-kind.ts';

/** Returns whether the unit is down because its last start failed the assertion that its front's diversion exists. */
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

/** For each address family, the ranges that contain all of its loopback addresses. */
const LOOPBACK_RANGES = [
  ['0.0.0.0/0', '127.0.0.0/8'],
  ['::/0', '::1/128'],
] as const;

/** Returns why a front cannot stand beside this unit, or `undefined` if it can. */
export function findFrontConflict(server: Properties, front?: PresentFront): string | undefined {
  const { TriggeredBy = '', DefaultDependencies, PrivateNetwork, NetworkNamespacePath } = server;
  const filter = findMissingFilter(server, front);
  const conflicts = [
    [filter !== undefined, `a front beside it would not have its ${filter}`],
    [/\.socket\b/.test(TriggeredBy), 'a socket unit has its port'],
    [PrivateNetwork === 'yes' || NetworkNamespacePath !== undefined, 'it has a network namespace of its own'],
    [DefaultDependencies === 'no', 'it starts earlier at boot than a front can'],
  ] as const;
  return conflicts.find(([applies]) => applies)?.[1];
}

/**
 * Returns the name of a network filter that the server has, and that its front lacks or has with other values. systemd applies
 * a filter to the sockets of a unit, and callers connect to the socket of the front.
 */
export function findMissingFilter(server: Properties, front: PresentFront | undefined): string | undefined {
  const { properties = {}, localRanges = [] } = front ?? {};
  const has = (setting: string): boolean => readList(server, setting) !== '';
  const differs = (setting: string): boolean => readList(server, setting) !== readList(properties, setting);
  const otherHostsOf = (unit: Properties): string =>
    readList(unit, 'IPAddressAllow')
      .split(' ')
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
 * The front connects to the address that its caller has used, so it must also allow this host's own addresses. That admits
 * nobody new, because local programs can use loopback, which the server must allow anyway.
 */
export function formatFilterDropIn(server: Properties, localRanges: readonly string[]): string | undefined {
  const [denied, interfaces] = [readList(server, 'IPAddressDeny'), readList(server, 'RestrictNetworkInterfaces')];
  const allowed = [readList(server, 'IPAddressAllow'), ...(deniesLoopback(server) ? [] : localRanges.toSorted())];
  const replace = (setting: string, value: string): string => `${setting}=\n${setting}=${value}\n`;
  const settings = [
    denied && replace('IPAddressDeny', denied) + replace('IPAddressAllow', allowed.join(' ').trim()),
    interfaces && replace('RestrictNetworkInterfaces', interfaces),
  ].join('');
  const heading =
    "# Written by Rollcall's agent, which copies these settings from the server's unit. Change them there.";
  return settings === '' ? undefined : `${heading}\n[Service]\n${settings}`;
}

export function filterDropInOf(front: string): string {
  return `/etc/systemd/system/${front}.d/rollcall-filter.conf`;
}

/** Returns whether the unit's address filter blocks loopback, through which a front connects to it. */
export function deniesLoopback(server: Properties): boolean {
  const lists = (setting: string, ranges: readonly string[]): boolean =>
    readList(server, setting)
      .split(' ')
      .some((range) => ranges.includes(range));
  return LOOPBACK_RANGES.some((ranges) => lists('IPAddressDeny', ranges) && !lists('IPAddressAllow', ranges));
}

/** Returns a list in sorted order, because systemd shows it in any order. A leading `~` inverts the whole list. */
function readList(properties: Properties, setting: string): string {
  const text = properties[setting] ?? '';
  const items = text.match(/[^\s~]+/g)?.sort() ?? [];
  return items.length === 0 ? '' : `${text.startsWith('~') ? '~' : ''}${items.join(' ')}`;
}
