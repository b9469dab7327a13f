import { setImmediate as settle } from 'node:timers/promises';
import { utf8 } from '@rollcall/core/bytes';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { SecretBytes } from '@rollcall/core/keys';
import { expect, it } from 'vitest';
import { createLoginTests } from './login-tests.ts';

function start(...users: string[]) {
  const admitted = new Set(users);
  const tried: string[] = [];
  const sleepers: (() => void)[] = [];
  const accept = ['old', 'new'].map((user, index) => ({
    version: index + 1,
    value: new SecretBytes('token', utf8(parseCredential(`mysql://${user}:a-long-enough-password@db.invalid/shop`))),
  }));
  const tests = createLoginTests(
    {
      clock: { sleep: () => new Promise<void>((resolve) => void sleepers.push(resolve)) },
      random: (length) => new Uint8Array(length),
      log: { info: () => undefined, warn: () => undefined },
      assignments: () => [{ secret: 'db', epoch: 1, revision: 2, accept, send: 1, issuedAt: '' }],
      async tryLogin({ user, password }) {
        tried.push(user);
        if (!admitted.has(user)) throw new Error(`no ${user}\nwith ${password}`);
      },
    },
    new AbortController().signal,
  );
  const round = async (isAsked = true) => {
    tests.update(isAsked ? { secrets: ['db'], withinMs: 0 } : undefined);
    for (const wake of sleepers.splice(0)) wake();
    await settle();
    return tests.reports.take().logins?.[0];
  };
  return { admitted, tried, round };
}

it('tries only the new login, once, when the hub asks', async () => {
  const { round, tried } = start('old', 'new');
  expect([await round(false), tried]).toEqual([{ secret: 'db', version: 2, result: 'pending' }, []]);
  await round();
  expect([(await round())?.result, tried]).toEqual(['accepted', ['new']]);
});

it('reports a refusal without the password, uses the old login once, and reports success after a fix', async () => {
  const { round, tried, admitted } = start('old');
  await round();
  expect(await round()).toMatchObject({ result: 'refused', cause: 'no new?with [redacted]' });
  admitted.add('new');
  expect([(await round())?.result, tried]).toEqual(['accepted', ['new', 'old', 'new', 'new']]);
});

it('reports no refusal if both logins fail, and stops when the hub no longer asks', async () => {
  const { round, tried } = start();
  expect((await round())?.result).toBe('untestable');
  await round(false);
  expect(tried).toEqual(['new', 'old']);
});
