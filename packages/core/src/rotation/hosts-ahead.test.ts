import { expect, it } from 'vitest';
import { assertMayOverwrite, isAheadOf } from './hosts-ahead.ts';

it.each([
  [1, 9, false],
  [2, 4, false],
  [2, 5, false],
  [2, 6, true],
  [3, 1, true],
])('a host with revision %i.%i is ahead of 2.5: %s', (epoch, revision, expected) => {
  expect(isAheadOf({ epoch, revision }, { epoch: 2, revision: 5 })).toBe(expected);
});

it.each([
  [[], 'planned', false, true],
  [['web-1'], 'planned', false, false],
  [['web-1'], 'rehearsal', false, false],
  [['web-1'], 'planned', true, true],
  [['web-1'], 'leak', false, true],
] as const)(
  'with %j ahead, the reason %s and overwrite %s, the step is allowed: %s',
  (ahead, reason, overwrite, isAllowed) => {
    const step = () => assertMayOverwrite(ahead, { reason, overwrite });
    if (isAllowed) expect(step).not.toThrow();
    else expect(step).toThrow(expect.objectContaining({ code: 'hosts_ahead', details: { hosts: ahead } }));
  },
);
