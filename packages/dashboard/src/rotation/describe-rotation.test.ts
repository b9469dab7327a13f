import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { resultOf, stateOf } from './describe-rotation.ts';

it.each([
  [true, 'good'],
  [false, 'warn'],
] as const)('shows a finished rotation as good only if it is verified (%s)', (verified, tone) => {
  const status = { rotation: { phase: 'done' }, blockers: [], cutOff: [], verification: { verified, reasons: [] } };
  expect(stateOf(status as unknown as RotationStatus)).toEqual([tone, 'Done']);
});

it.each([
  [{ phase: 'done', verified: true }, ['good', 'Done, verified']],
  [{ phase: 'done', verified: false }, ['warn', 'Done, not verified']],
  [{ phase: 'done' }, ['neutral', 'Done']],
  [{ phase: 'rolled_back' }, ['neutral', 'Rolled back']],
] as const)('names the result of an earlier rotation: %j', (row, expected) => {
  expect(resultOf(row)).toEqual(expected);
});
