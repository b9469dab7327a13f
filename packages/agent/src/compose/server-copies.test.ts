import { digestOf } from '@rollcall/core/internal/managed-files';
import { expect, it } from 'vitest';
import { findServerCopies } from './server-copies.ts';

const [FORGOTTEN, OLD, NEW, ROOT] = ['0a', '1b', '2c', '3d'].map((pair) => pair.repeat(16)) as [
  string,
  string,
  string,
  string,
];
const file = {
  secret: 'blog-db',
  values: new Map([OLD, NEW].map((secret, at) => [at + 2, { secret, user: 'wp' }])),
  earlier: [{ bytes: FORGOTTEN.length, digest: digestOf(FORGOTTEN), user: 'wp' }],
};

it.each<[string, string, (number | undefined)[], boolean]>([
  ['the version of the file', OLD, [2], false],
  ['a replaced version', OLD, [3], true],
  ['the version of a rotation that was rolled back', NEW, [2], true],
  ['a version that the host has forgotten', FORGOTTEN, [3], true],
  ['a version that one of two files still has', OLD, [3, 2], false],
  ['a version of a file that is not managed yet', OLD, [undefined], false],
])('finds %s in a server, and tells whether it is stale', (_title, password, holdings, isStale) => {
  const variables = new Map(Object.entries({ MYSQL_PASSWORD: password, MYSQL_ROOT_PASSWORD: ROOT }));
  const files = holdings.map((holding) => ({ ...file, holding }));
  expect(findServerCopies([{ unit: 'compose:blog/db', variables }], files)).toEqual([
    { unit: 'compose:blog/db', variable: 'MYSQL_PASSWORD', secret: 'blog-db', isStale },
  ]);
});
