import { expect, it } from 'vitest';
import { findFileRefusal } from '../find/user-files.ts';
import { assertNothingAdded, assertUserUnitFlags } from './guard-user-unit.ts';

const UNIT = 'user:sam:api.service';
const unsupported = expect.objectContaining({ code: 'unit_unsupported' });

it.each([{ listen: [':80'] }, { hold: [':80'] }, { reencrypt: 'true', verify: 'true' }])(
  'refuses %j only for a user unit',
  (options) => {
    expect(() => assertUserUnitFlags(UNIT, [], options)).toThrow(unsupported);
    expect(() => assertUserUnitFlags('api.service', [], options)).not.toThrow();
    expect(() => assertUserUnitFlags(UNIT, [], { check: 'true' })).not.toThrow();
  },
);

it.each([
  { path: '/a', secrets: ['api', 'db'] },
  { path: '/b', secrets: ['api'] },
])('refuses a user unit that has gained %j since its plan', (later) => {
  const first = [{ path: '/a', secrets: ['api'] }];
  expect(() => assertNothingAdded(UNIT, first, [later])).toThrow(unsupported);
  expect(() => assertNothingAdded(UNIT, first, first)).not.toThrow();
  expect(() => assertNothingAdded('api.service', first, [later])).not.toThrow();
});

it("gives a user unit its user's files, and a readable file of another user only if root names its real path", () => {
  const sam = { name: 'sam', uid: 1_000, gid: 1_000, home: '/home/sam' };
  const isAllowed = (uid: number | undefined, named: string): boolean =>
    findFileRefusal(UNIT, sam, uid === undefined ? undefined : { path: '/etc/a', uid }, [named]) === undefined;
  expect([isAllowed(1_000, '/home/sam/link'), isAllowed(0, '/etc/a')]).toEqual([true, true]);
  expect([isAllowed(0, '/home/sam/link'), isAllowed(undefined, '/etc/a')]).toEqual([false, false]);
});
