import { expect, it } from 'vitest';
import { callersAt, hostOf } from './group-blockers.ts';

it.each([
  ['web-1', 'web-1'],
  ['web-1/api', 'web-1'],
  ['replica:local', undefined],
  ['10.0.0.7', undefined],
  ['api-token', undefined],
])('finds the host of %s', (who, host) => {
  expect(hostOf(who, 'api-token')).toBe(host);
});

it.each([
  ['h2/api', ['h2/api']],
  ['h2', ['h2', 'h2/api']],
  ['h3', []],
])('finds the callers that an exclusion of %s affects', (who, expected) => {
  const callers = ['h2', 'h2/api', 'h20/api'].map((verifier) => ({ verifier }));
  expect(callersAt([who], callers).map(({ verifier }) => verifier)).toEqual(expected);
});
