import { expect, it } from 'vitest';
import { SecretBytes } from '../keys/secret-bytes.ts';
import { type Assignment, NOTHING, narrowAssignment } from './assignment.ts';

const entries = (versions: readonly number[]) =>
  versions.map((version) => ({ version, value: new SecretBytes('token', Uint8Array.of(version)) }));

/** Sends the first of `accept`. */
function assignment(revision: number, accept: readonly number[], refuse: readonly number[] = []): Assignment {
  const disabled = refuse.length === 0 ? {} : { refuse: entries(refuse) };
  return {
    secret: 'api',
    epoch: 1,
    revision,
    accept: entries(accept),
    send: accept[0] ?? NOTHING,
    ...disabled,
    issuedAt: '',
  };
}

it.each([
  ['a new version', assignment(1, [1]), assignment(2, [1, 2]), assignment(1, [1])],
  ['a switch', assignment(1, [1, 2]), assignment(2, [2, 1]), assignment(1, [1, 2])],
  ['a version that is enabled again', assignment(1, [2], [1]), assignment(2, [2, 1]), assignment(1, [2], [1])],
  ['a disabled version', assignment(1, [2, 1]), assignment(2, [2], [1]), assignment(1, [2], [1])],
  [
    'a disabled version that the host sends',
    assignment(1, [1, 2]),
    assignment(2, [3, 2], [1]),
    assignment(1, [2], [1]),
  ],
  ['a rollback', assignment(1, [3, 2], [1]), assignment(2, [2]), assignment(1, [2])],
  ['no common version', assignment(1, [2], [1]), assignment(2, [3], [2]), assignment(1, [])],
  ['a withdrawn token', assignment(1, [1, 2]), assignment(2, []), assignment(1, [])],
])('an unstored assignment with %s', (_what, stored, unstored, expected) => {
  expect(narrowAssignment(stored, unstored)).toStrictEqual(expected);
});
