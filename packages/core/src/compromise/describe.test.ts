import { expect, it } from 'vitest';
import type { Compromise, Facts, SecretItem } from './compromise.ts';
import { describeItem } from './describe.ts';

function adviceFor(state: Pick<SecretItem, 'refusal' | 'wasStarted'>, hasNoDeadline: boolean): string | undefined {
  const item: SecretItem = { kind: 'secret', name: 'data-key', upTo: 1, ...state };
  const compromise: Compromise = {
    host: 'web-1',
    incarnation: 1,
    reportedAtMs: 0,
    sinceMs: 0,
    windowMs: 7_200_000,
    ways: [],
    items: [item],
  };
  const facts: Facts = {
    nowMs: 0,
    heartbeatMs: 10_000,
    secrets: new Map([['data-key', { highest: 1, valid: [1], unconfirmed: [], hasNoDeadline }]]),
    poolTokens: new Map(),
    orphanedStores: new Set(),
    firstUseHosts: [],
    isRestoredRootReplaced: false,
    isHostActive: false,
    evicted: new Map(),
  };
  return describeItem(compromise, item, facts).next;
}

it.each([
  ['refused', { refusal: 'key_commands_missing' }],
  ['canceled', { wasStarted: true }],
])('suggests no deadline for an encryption key whose rotation was %s', (_name, state) => {
  expect(adviceFor(state, true)).toContain('`rollcall rotation start data-key --reason leak`');
  expect(adviceFor(state, false)).toContain('`rollcall rotation start data-key --reason leak --deadline 120m`');
});
