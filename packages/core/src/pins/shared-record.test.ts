import { expect, it } from 'vitest';
import { adoptRecord, mayAccept, reportRecord } from './shared-record.ts';
import { emptyTrustRecord, type RecordedVersion, type TrustRecord } from './trust-record.ts';

type Fields = Partial<TrustRecord>;
const of = (fields: Fields): TrustRecord => ({ ...emptyTrustRecord, ...fields });
const evicted = (lowest: number): Fields => ({ lowestIncarnations: new Map([['h', lowest]]), suspended: new Set() });
const suspended = (lowest: number): Fields => ({ ...evicted(lowest), suspended: new Set(['h']) });
const token = (state: 'valid' | 'revoked'): Fields => ({ operatorTokens: new Map([['t', state]]) });
const version = (refused: RecordedVersion['refused']): Fields => ({
  versions: new Map([['d', { secret: 's', version: 1, refused }]]),
});
const waitsFor = (openReport: string): Fields => ({ isBehind: true, openReport });

it.each<[string, Fields, Fields]>([
  ['a suspension', {}, suspended(2)],
  ['an eviction after a suspension', suspended(2), evicted(2)],
  ['a later suspension', evicted(2), suspended(3)],
  ['a revoked token', token('valid'), token('revoked')],
  ['a disabled version', version(null), version('disabled')],
  ['a destroyed version', version('disabled'), version('destroyed')],
  ['a later hub key', {}, { hubKeySerial: 2 }],
])('keeps %s, whichever record has it', (_what, weaker, stricter) => {
  expect(adoptRecord(of(weaker), of({ ...stricter, reports: ['x'] }))).toMatchObject(stricter);
  expect(adoptRecord(of(stricter), of({ ...weaker, reports: ['x'] }))).toMatchObject(stricter);
});

it.each<[string, Fields, Fields, Fields | undefined]>([
  ['waits for an open report', {}, { isBehind: true }, waitsFor('x')],
  ['continues when its report is accepted', waitsFor('x'), {}, { changes: 7, reports: ['x'] }],
  ['keeps waiting when another report is accepted', waitsFor('y'), {}, waitsFor('y')],
  ['settles a report that it missed', { reports: ['w'] }, {}, { changes: 7, reports: ['w', 'x'] }],
  ['ignores a settled report', { reports: ['x'] }, { isBehind: true }, undefined],
])('a replica %s', (_what, own, shared, expected) => {
  const adopted = adoptRecord(of(own), of({ ...shared, changes: 7, reports: ['x'] }));
  expect(adopted).toEqual(expected && of({ ...expected, hubKeySerial: 1 }));
});

it.each<[string, Fields, Fields, Fields | undefined]>([
  ['is not made without a loss', {}, {}, undefined],
  ['is made once', waitsFor('x'), {}, undefined],
  [
    'extends an open one',
    { ...waitsFor('y'), ...evicted(2) },
    { isBehind: true, ...token('revoked') },
    { ...evicted(2), ...token('revoked') },
  ],
  ['replaces an accepted one', waitsFor('y'), suspended(2), {}],
])('a report %s', (_what, own, shared, expected) => {
  const reported = reportRecord(of(own), of({ ...shared, reports: ['x'] }));
  expect(reported).toEqual(expected && of({ ...expected, isBehind: true, reports: ['x', 'y'], hubKeySerial: 1 }));
});

it('a replica adopts the deadlines and removals that only another one has seen', () => {
  const version = { secret: 'fleet', version: 1, refused: null };
  const ends = { ...version, expiresAtMs: 10, plannedDeadlineMs: 20 };
  const own = { ...emptyTrustRecord, versions: new Map([['aa', version]]), removedGrants: ['a'] };
  const other = { ...own, versions: new Map([['aa', ends]]), removedGrants: ['b'], isBehind: true, reports: ['x'] };
  expect(adoptRecord(own, other)).toMatchObject({ versions: other.versions, removedGrants: ['a', 'b'] });
});

it.each<[string, Fields, boolean]>([
  ['all reports were repeated', { isBehind: true, reports: ['x'] }, true],
  ['another report has arrived', { isBehind: true, reports: ['x', 'y'] }, false],
  ['the reports are already accepted', { reports: ['x'] }, false],
])('decides on a confirmation if %s', (_what, shared, isAccepted) => {
  expect(mayAccept(of(shared), ['x'])).toBe(isAccepted);
});
