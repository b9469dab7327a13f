import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { expect, it } from 'vitest';
import { diagnoseFront, diagnoseKernel, type ObservedFront, type ObservedKernel } from './diagnose-front.ts';

const plan = { unit: 'web.service', front: 'rollcall-front-web.service' } as FrontPlan;
const healthy: ObservedFront = {
  plan,
  server: { ActiveState: 'active' },
  front: { ActiveState: 'active', LimitMEMLOCK: '16777216', FragmentPath: '/etc/front.service' },
  localRanges: [],
  listeners: new Map(),
  pathFault: undefined,
  trialFailure: undefined,
};
const kernel: ObservedKernel = { release: '5.11.0', hasTcpTimestamps: true, firewalls: ['iptables'] };
const down = { ActiveState: 'inactive' };
const refused = { ...down, AssertResult: 'no', AssertTimestampMonotonic: '9', DropInPaths: '/x/rollcall-front.conf' };
const filter = { IPAddressDeny: '0.0.0.0/0' };
const onEthernet = { RestrictNetworkInterfaces: 'eth0' };
const onDevice = { address: '::', isOwn: true, options: { reusesAddress: true, hasDevice: true, takesBoth: true } };
const diagnose = (change: Partial<ObservedFront>, ofKernel: Partial<ObservedKernel> = {}): string[] =>
  diagnoseFront({ ...healthy, ...change }, { ...kernel, ...ofKernel }).map(({ code, remedy }) => `${code}: ${remedy}`);

it.for<[string, Partial<ObservedFront>, RegExp]>([
  ['a stopped front', { front: down }, /^front_stopped: systemctl restart rollcall-front-web/],
  ['a server that a failed front keeps down', { front: down, server: refused }, /^front_blocks_server: systemctl res/],
  ['a server that stayed down', { server: refused }, /^front_blocks_server: systemctl start web/],
  ['a filter that the front lacks', { server: filter }, /^front_outdated: systemctl restart rollcall-agent/],
  ['a server on one interface', { listeners: new Map([[80, [onDevice]]]) }, /^front_outdated: rollcall service remove/],
  ['a firewall', { pathFault: 'a firewall drops it' }, /^front_path_broken: for t in iptables/],
  [
    'a filter without loopback',
    { pathFault: 'a firewall drops it', server: filter, front: { ...healthy.front, ...filter } },
    /^front_path_broken: .*IPAddressAllow=localhost/,
  ],
  [
    'a list of interfaces without loopback',
    { pathFault: 'a firewall drops it', server: onEthernet, front: { ...healthy.front, ...onEthernet } },
    /^front_path_broken: systemctl edit web/,
  ],
])('diagnoses %s', ([, change, expected]) => {
  expect(diagnose(change)).toEqual([expect.stringMatching(expected)]);
});

it('finds nothing for a healthy front, or for a front on demand between restarts', () => {
  expect([diagnose({}), diagnose({ plan: { ...plan, isOnDemand: true }, front: down })]).toEqual([[], []]);
});

it('reports a locked-memory limit only before Linux 5.11', () => {
  const old = { release: '5.10.0-28-amd64' };
  expect(diagnose({}, old)).toEqual([expect.stringMatching(/^front_memory_limit: sed .* \/etc\/front.service/)]);
  expect(diagnose({ front: { ...healthy.front, LimitMEMLOCK: 'infinity' } }, old)).toEqual([]);
  expect(diagnose({}, { release: '6.1.0' })).toEqual([]);
});

it('reports that TCP timestamps are off', () => {
  const codes = [true, false].map((is) => diagnoseKernel({ ...kernel, hasTcpTimestamps: is }).map(({ code }) => code));
  expect(codes).toEqual([[], ['tcp_timestamps_off']]);
});
