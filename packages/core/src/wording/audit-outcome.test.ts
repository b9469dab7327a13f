import { expect, it } from 'vitest';
import { describeOutcome } from './audit-outcome.ts';

it.each([
  ['host.cloned', 'refused', 'detected; still has access'],
  ['pin.frozen', 'refused', 'detected; still has access'],
  ['host.join_token_reused', 'refused', 'refused'],
  ['host.added', 'done', 'done'],
])('%s with the outcome %s reads "%s"', (action, outcome, text) => {
  expect(describeOutcome({ action, outcome })).toBe(text);
});
