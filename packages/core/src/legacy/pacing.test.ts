import { expect, it } from 'vitest';
import type { Rotation } from '../rotation/model/phases.ts';
import { mayPostponeReissue, roundPauseMs } from './pacing.ts';

it.each([
  ['early in a blocked phase', true, {}, ['web-1']],
  ['without blockers', false, {}, []],
  ['after a minute', false, { phaseStartedAtMs: -60_000 }, ['web-1']],
  ['after the clock was set back', false, { phaseStartedAtMs: 60_000 }, ['web-1']],
  ['with a deadline', false, { terms: { deadlineMs: 1 } }, ['web-1']],
  ['in a rehearsal', false, { reason: 'rehearsal' }, ['web-1']],
])('%s: %s', (_, expected, changes, blockers) => {
  const rotation = { phaseStartedAtMs: 0, terms: { deadlineMs: null }, ...changes } as Rotation;
  expect(mayPostponeReissue(rotation, blockers, 0)).toBe(expected);
});

it.each([
  [1_000, 500, 500],
  [10_000, 1_000, 5_000],
  [30_000, 3_000, 5_000],
  [100_000, 10_000, 10_000],
  [1_000_000, 30_000, 30_000],
])('%i hosts: %i ms, and %i ms while they queue for wake-ups', (hosts, usualMs, wakingMs) => {
  expect([roundPauseMs(hosts, false), roundPauseMs(hosts, true)]).toEqual([usualMs, wakingMs]);
});
