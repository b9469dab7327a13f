import { expect, it } from 'vitest';
import { deniesLoopback, findFrontConflict, formatFilterDropIn, isKeptDownByFront } from './front-conditions.ts';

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
