import { expect, it } from 'vitest';
import {
  deniesLoopback,
  deniesLoopbackInterface,
  findFrontConflict,
  formatFilterDropIn,
  isKeptDownByFront,
  withSliceFilters,
} from './front-conditions.ts';
import type { Properties } from './unit-kind.ts';

const LOCAL = ['192.0.2.9/32'];
const FILTER = { IPAddressDeny: '::/0 0.0.0.0/0', IPAddressAllow: '192.0.2.1/32 127.0.0.0/8 ::1/128' };

it.for([
  ['a refused start', {}, true],
  ['a unit that systemd has never tried to start', { AssertTimestampMonotonic: '0' }, false],
  ['a unit that an operator has stopped', { AssertResult: 'yes' }, false],
  ['a unit whose next start is queued', { Job: '7' }, false],
  ['a unit that does not depend on its front', { DropInPaths: '/etc/override.conf' }, false],
] as const)('decides whether the front keeps a server down for %s', ([, change, expected]) => {
  const refused = {
    ActiveState: 'inactive',
    AssertResult: 'no',
    AssertTimestampMonotonic: '12',
    DropInPaths: '/etc/systemd/system/web.service.d/rollcall-front.conf',
  };
  expect(isKeptDownByFront({ ...refused, ...change })).toBe(expected);
});

it.for([
  [{ RestrictNetworkInterfaces: '~' }, {}, undefined],
  [FILTER, {}, 'IPAddressDeny'],
  [FILTER, { ...FILTER, IPAddressDeny: '0.0.0.0/0 ::/0' }, undefined],
  [FILTER, { ...FILTER, IPAddressAllow: '0.0.0.0/0' }, 'IPAddressDeny'],
  [{ RestrictNetworkInterfaces: '~eth1' }, { RestrictNetworkInterfaces: 'eth1' }, 'RestrictNetworkInterfaces'],
  [FILTER, { ...FILTER, IPAddressAllow: `${FILTER.IPAddressAllow} 192.0.2.9/32` }, undefined],
  [FILTER, { ...FILTER, IPAddressAllow: `${FILTER.IPAddressAllow} 192.0.2.8/32` }, 'IPAddressDeny'],
  [
    { IPAddressDeny: '10.1.0.0/16 10.0.0.0/8 2001:db8::1/128 2001:db8::/32' },
    { IPAddressDeny: '10.0.0.0/8 2001:db8::/32' },
    undefined,
  ],
  [{ IPAddressDeny: '10.0.0.0/8 11.0.0.0/16' }, { IPAddressDeny: '10.0.0.0/8' }, 'IPAddressDeny'],
  [{ IPAddressDeny: '0.0.0.0/0 ::ffff:10.0.0.0/104' }, { IPAddressDeny: '0.0.0.0/0' }, 'IPAddressDeny'],
  [{ PrivateNetwork: 'yes' }, {}, 'network namespace'],
  [{ NetworkNamespacePath: '/run/netns/web' }, {}, 'network namespace'],
] as const)('finds the conflict between a server with %j and a front with %j', ([server, front, reason]) => {
  expect(findFrontConflict(server, { properties: front, localRanges: LOCAL })).toEqual(
    reason && expect.stringContaining(reason),
  );
});

it('copies each filter so that it replaces the earlier values of the front', () => {
  expect(formatFilterDropIn({ RestrictNetworkInterfaces: '~' }, LOCAL)).toBeUndefined();
  expect(formatFilterDropIn({ ...FILTER, RestrictNetworkInterfaces: '~eth2 eth1' }, LOCAL)).toContain(`[Service]
IPAddressDeny=
IPAddressDeny=0.0.0.0/0 ::/0
IPAddressAllow=
IPAddressAllow=127.0.0.0/8 192.0.2.1/32 ::1/128 192.0.2.9/32
RestrictNetworkInterfaces=
RestrictNetworkInterfaces=~eth1 eth2
`);
});

it('recognizes a filter that blocks the loopback addresses of a front', () => {
  const filters = [FILTER, { IPAddressDeny: '192.0.2.3/32' }, { ...FILTER, IPAddressAllow: '127.0.0.1/32 ::1/128' }];
  expect(filters.map(deniesLoopback)).toEqual([false, false, true]);
});

it("allows the host's addresses in each family in which the server allows loopback", () => {
  const server = { ...FILTER, IPAddressAllow: '127.0.0.0/8 198.51.100.1/32' };
  expect(formatFilterDropIn(server, [...LOCAL, '2001:db8::9/128'])).toContain(
    'IPAddressAllow=127.0.0.0/8 198.51.100.1/32 192.0.2.9/32\n',
  );
});

it('recognizes a list of interfaces that forbids loopback', () => {
  const lists = ['~', 'eth0 lo', '~eth0', 'eth0', '~lo eth0'];
  const denied = lists.filter((list) => deniesLoopbackInterface({ RestrictNetworkInterfaces: list }));
  expect(denied).toEqual(['eth0', '~lo eth0']);
});

it('adds the address filters of the slices that the front does not share', async () => {
  const slices: Record<string, Properties> = {
    'system.slice': { IPAddressDeny: '203.0.113.0/24' },
    'system-web.slice': { IPAddressDeny: '10.0.0.0/8' },
    'system-web-api.slice': { IPAddressAllow: '10.0.0.1/32' },
  };
  const copyIn = async (Slice: string): Promise<string | undefined> => {
    const server = await withSliceFilters({ Slice, IPAddressDeny: '192.0.2.7/32' }, async (slice) => slices[slice]);
    return server && formatFilterDropIn(server, [])?.match(/=.+/g)?.join();
  };
  expect(await copyIn('system-web-api.slice')).toBe('=10.0.0.0/8 192.0.2.7/32,=10.0.0.1/32');
  expect([await copyIn('system.slice'), await copyIn('-.slice')]).toEqual(['=192.0.2.7/32', '=192.0.2.7/32']);
  expect(await copyIn('unanswered.slice')).toBeUndefined();
});
