import type { FleetAnswer, HubStatusAnswer, SecretRow } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { findIssues } from './issues.ts';

const time = '2026-11-29T12:00:00Z';
const fleetWith = (attention: object) =>
  ({ time, hosts: [], totals: { attention, liveness: { fresh: 10 } } }) as unknown as FleetAnswer;
const hubWith = (ok: boolean) => ({ checks: [{ name: 'clock', ok, detail: '' }] }) as HubStatusAnswer;

it('finds nothing in a healthy fleet, and otherwise the most urgent first', () => {
  expect(findIssues(fleetWith({}), hubWith(true), [])).toEqual([]);
  const issues = findIssues(fleetWith({ any: 3, stale: 2, cloned: 1 }), hubWith(false), []);
  expect(issues.map(({ id, tone }) => `${tone} ${id}`)).toEqual(['bad clock', 'bad cloned', 'warn stale']);
});

it.each([
  [10, 'warn'],
  [11, 'bad'],
])('rates the severity of %i offline hosts beside 10 that are online', (stale, tone) => {
  expect(findIssues(fleetWith({ stale }), hubWith(true), [])).toMatchObject([{ id: 'stale', tone }]);
});

it.each([
  ['a minute ago', '2026-11-29T11:59:00Z', 'disabled', ['bad']],
  ['last night', '2026-11-29T02:00:00Z', 'disabled', ['warn']],
  ['two days ago', '2026-11-27T12:00:00Z', 'disabled', []],
  ['before its version was enabled again', '2026-11-29T11:59:00Z', 'enabled', []],
])('rates the severity of a caller that was refused %s', (_, lastAt, state, tones) => {
  const secret = { name: 'api', versions: [{ version: 1, state }], refusedCallers: [{ version: 1, lastAt }] };
  expect(findIssues(fleetWith({}), hubWith(true), [secret as SecretRow]).map(({ tone }) => tone)).toEqual(tones);
});
