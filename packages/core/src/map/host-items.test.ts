import { expect, it } from 'vitest';
import { type Dependent, HEALTHY } from '../dependents/dependent.ts';
import type { HostScan } from '../rotation/model/participant.ts';
import type { IssuerEvidence } from '../secret-kinds/issued-login/dated-report.ts';
import { holderItem, issuerItem, type MappedHost, scanItems, serviceItem } from './host-items.ts';

const host: MappedHost = {
  id: 'web-1',
  pool: null,
  silence: undefined,
  wanted: { send: 2, accept: [1, 2] },
  isDue: true,
};
const file: Dependent = { secret: 'fleet', kind: 'program', name: 'api', host: 'web-1', pool: null, ...HEALTHY };

it.each<[Partial<Dependent>, string, string]>([
  [{ version: 2 }, 'ordinary', 'ordinary'],
  [{ version: 1 }, 'ordinary', 'late'],
  [{}, 'ordinary', 'unseen'],
  [{ health: 'pending', problem: 'unreloaded' }, 'ordinary', 'late'],
  [{ health: 'failing', problem: 'drifted' }, 'bad', 'bad'],
  [{ kind: 'store', health: 'orphaned', problem: 'store_orphaned' }, 'warn', 'warn'],
])('a token file with %j is %s at first, and then %s', (changes, ...states) => {
  expect([false, true].map((isDue) => holderItem({ ...file, ...changes }, { ...host, isDue }).state)).toEqual(states);
});

it('marks a service that has no probe, or rejects an assigned version', () => {
  const probe = { accepts: [1], refuses: [2], randomRefused: true };
  expect(serviceItem(file, host, { probe, reportsUsage: true })).toMatchObject({
    note: 'Rejects v2',
    hidesCallers: false,
  });
  expect(serviceItem({ ...file, health: 'unknown', problem: 'probe_missing' }, host, undefined)).toMatchObject({
    state: 'unseen',
    versions: [],
    hidesCallers: true,
  });
});

it.each<[Partial<HostScan>, string[]]>([
  [{}, []],
  [{ isComplete: false }, ['unseen']],
  [{ more: 3 }, ['unseen']],
  [{ more: 3, moreOf: [] }, []],
  [{ copies: [{ version: 2, place: '/etc/job' }] }, ['warn']],
  [{ copies: [1, 2].map((version) => ({ version, place: 'api', pid: version })) }, ['warn', 'ordinary']],
])('a scan with %j shows %j', (changes, states) => {
  const scan = { askedAtMs: 1, copies: [], more: 0, unread: 0, skipped: [], isComplete: true, ...changes };
  expect(scanItems(host, scan, undefined).map(({ state }) => state)).toEqual(states);
});

it.each<[Partial<IssuerEvidence>, number | undefined, number[]]>([
  [{ accepts: [3] }, 2, [2, 3]],
  [{ accepts: [3], refuses: [2] }, 2, [3]],
  [{ accepts: [2] }, 2, [2]],
  [{ accepts: [3] }, undefined, [3]],
  [{}, 2, []],
])('an issuer with %j and the retiring version %s shows %j', (evidence, retiring, versions) => {
  expect(issuerItem(file, evidence as IssuerEvidence, retiring).versions).toEqual(versions);
});
