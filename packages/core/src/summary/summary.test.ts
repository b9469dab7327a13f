import { expect, it } from 'vitest';
import { evaluateKeptPlan } from './kept-plans.ts';
import { evaluatePlan } from './summary.ts';

const waiting = { blockers: [{ code: 'report_missing' }] };
const blocked = { blockers: [{ code: 'host_offline' }] };
const item = { code: 'no_verifier' };

it.each([
  ['ready', { blockers: [], unverified: [{ ...item, accepted: {} }] }],
  ['warnings', { blockers: [], issuer: { warnings: ['superuser'] } }],
  ['waiting', waiting],
  ['unverified', { ...waiting, unverified: [item] }],
  ['blocked', { ...blocked, unverified: [item] }],
  ['refused', { ...blocked, refusal: {} }],
])('judges a plan as %s', (readiness, plan) => {
  expect(evaluatePlan(plan)).toBe(readiness);
});

it.each([
  ['ready', 'same', 59_999, 'current'],
  ['ready', 'same', 60_000, 'renew'],
  ['ready', 'same', 300_000, 'void'],
  ['ready', 'changed', 0, 'outdated'],
  ['blocked', 'changed', 0, 'outdated'],
  ['ready', 'changed', 300_000, 'void'],
] as const)('a kept plan that was %s, with the %s state after %d ms: %s', (readiness, stamp, ageMs, expected) => {
  expect(evaluateKeptPlan({ readiness, stamp: 'same', monotonicMs: 0 }, stamp, ageMs)).toBe(expected);
});
