import { expect, it } from 'vitest';
import { findOutlook } from './verdict.ts';

const rotation = { reason: 'planned', pausedBecause: null };
const policy = { heldUntil: '2026-11-29T12:00:00Z' };

it.each([
  ['paused', { rotation: { ...rotation, pausedBecause: { reason: 'lunch' } }, blockers: [{ code: 'host_offline' }] }],
  ['blocked', { blockers: [{ code: 'host_offline' }], policy }],
  ['blocked', { blockers: [{ code: 'of_a_newer_hub' }] }],
  ['waiting', { blockers: [{ code: 'of_a_newer_hub', verdict: 'waiting' }] }],
  ['held', { blockers: [{ code: 'switch_pending' }], policy }],
  ['automatic', { advancesAutomatically: true, unverified: [{ code: 'no_service' }] }],
  ['automatic', { rotation: { ...rotation, reason: 'rehearsal' } }],
  ['unverified', { unverified: [{ code: 'no_service' }] }],
  ['awaiting', { unverified: [{ code: 'caller_ambiguous', until: 'later' }] }],
  ['unverified', { unverified: [{ code: 'caller_ambiguous', until: 'later' }, { code: 'caller_not_switched' }] }],
  ['publishing', { unverified: [{ code: 'jwt_key_recent', accepted: {} }] }],
  ['ready', { unverified: [{ code: 'no_service', accepted: {} }] }],
])('has the outlook %s with %j', (outlook, facts) => {
  expect(findOutlook({ rotation, blockers: [], ...facts })).toBe(outlook);
});
