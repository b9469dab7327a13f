import { expect, it } from 'vitest';
import type { Rotation } from '../rotation/model/phases.ts';
import { type AgeFacts, evaluateAge } from './age.ts';

const versions = [
  { state: 'current', createdAtMs: 100 },
  { state: 'destroyed', createdAtMs: 900 },
];

function during(phase: Rotation['phase'], reason: Rotation['reason'] = 'planned'): Partial<AgeFacts> {
  return { periodMs: 500, rotation: { phase, reason } as Rotation };
}

it.each<readonly [string, Partial<AgeFacts>, boolean]>([
  ['without a policy', {}, false],
  ['at the end of its period', { periodMs: 900 }, false],
  ['after its period', { periodMs: 899 }, true],
  ['whose cron schedule is late', { isRunLate: true }, true],
  ['that a rotation is replacing', during('observe'), false],
  ['whose rotation is late', { ...during('accept'), isRunLate: true }, true],
  ['during a rehearsal', during('observe', 'rehearsal'), true],
  ['during a rollback', during('reverting'), true],
  ['after a rollback', during('rolled_back'), true],
])('judges a version %s', (_what, facts, isOverdue) => {
  expect(evaluateAge({ versions, ...facts }, 1_000)).toEqual({ sinceMs: 100, ageMs: 900, isOverdue });
});

it('gives no age without a current version, and no negative one', () => {
  expect(evaluateAge({ versions: versions.slice(1) }, 1_000)).toBeUndefined();
  expect(evaluateAge({ versions }, 0)?.ageMs).toBe(0);
});
