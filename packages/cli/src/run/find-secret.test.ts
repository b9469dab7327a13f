import type { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import type { Context } from '../verb.ts';
import { findSecret } from './find-secret.ts';
import { readGrant } from './read-options.ts';

it.each([
  ['www-data', 'www-data'],
  ['uid:61234', '61234'],
  ['ada@example.com', '61234'],
  ['EXAMPLE\\ada', '61234'],
])('prints a grant for the user %s that `--grant` takes', async (user, owner) => {
  const missing = () => Promise.reject(Object.assign(new Error('missing'), { code: 'ENOENT' }));
  let nowMs = 0;
  const clock = {
    monotonic: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  const io = { user, env: {}, clock, files: { stat: missing }, configFiles: { uid: 61_234 } };
  const found = findSecret(
    { io } as unknown as Context,
    { state: '/state' },
    { secret: 'fleet', variable: undefined },
    () => [],
  );
  const { details } = await found.then(
    () => expect.fail('the user has access'),
    (error: unknown) => error as RollcallError,
  );
  expect(readGrant(/--grant (\S+)/.exec(details['hint'] as string)?.[1] ?? '')).toEqual({ owner });
});
