import { expect, it } from 'vitest';
import type { Rotation } from '../model/phases.ts';
import { restMs } from './rest.ts';

it.each([
  ['in a quiet window', 10_000, {}, 60_000],
  ['at the end of the window', 0, {}, 10_000],
  ['in an old phase', 10_000, { phaseStartedAtMs: -700_000 }, 0],
  ['in an old switch phase', 0, { phase: 'switch', phaseStartedAtMs: -700_000 }, 0],
  ['in a rehearsal', 0, { reason: 'rehearsal' }, 60_000],
  ['long before a deadline', 10_000, { terms: { deadlineMs: 3_600_000 } }, 60_000],
  ['near a deadline', 0, { terms: { deadlineMs: 300_000 } }, 60_000],
])('%s, a rotation rests for %i ms', (_, expected, changes, untilMs) => {
  const rotation = { phase: 'observe', phaseStartedAtMs: 0, terms: { deadlineMs: null }, ...changes } as Rotation;
  const blockers = [{ who: 'hub', code: 'quiet_window', sinceMs: 0, untilMs }] as const;
  expect(restMs({ rotation, blockers }, 0, 10_000)).toBe(expected);
});
