import { holdingOf } from '@rollcall/core/internal/run';
import { expect, it } from 'vitest';
import { chooseToken } from './choose-token.ts';

const choose = (versions: number[], preferred?: number, hasList = true) => {
  const accept = versions.map((version) => ({ version, token: `key-${version}` }));
  const chosen = chooseToken(
    { send: versions[0] ?? 0, accept, disabled: [], ...(hasList && { list: { format: 'comma' } }) },
    preferred,
  );
  return [chosen?.version, chosen?.other?.version];
};

it('gives the other version only to a program with a list', () => {
  expect([choose([2, 1]), choose([2, 1], undefined, false), choose([2])]).toEqual([
    [2, 1],
    [2, undefined],
    [2, undefined],
  ]);
});

it('goes back to exactly what a program had, while all of that is accepted', () => {
  expect([choose([2, 1], holdingOf(1, 2)), choose([1, 2], holdingOf(1))]).toEqual([
    [1, 2],
    [1, undefined],
  ]);
  expect([choose([2], holdingOf(2, 1)), choose([3, 1], holdingOf(1, 2))]).toEqual([
    [2, undefined],
    [3, 1],
  ]);
});

it('takes the large numbers of a mounted Secret as they are', () => {
  expect(choose([2 ** 40, 2 ** 41 + 5], 2 ** 41 + 5, false)).toEqual([2 ** 41 + 5, undefined]);
});
