import { hostOf } from '@rollcall/core/internal/fixes';
import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { callersAt, groupsOf } from './group-blockers.ts';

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

it('does not repeat a blocking caller as an unverified item', () => {
  const job = { who: 'web-1/api', address: '10.0.0.7', userAgent: 'job/1', code: 'caller_not_switched' };
  const status = {
    blockers: [{ ...job, code: 'old_version_used' }],
    unverified: [job, { ...job, userAgent: 'other/1' }],
  };
  expect(groupsOf(status as RotationStatus, 'unverified')).toMatchObject({
    groups: [{ userAgent: 'other/1' }],
    total: 1,
  });
});
