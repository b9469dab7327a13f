import { expect, it } from 'vitest';
import { createFetchedLog } from './fetched-log.ts';
import type { PostgresCursor } from './log-source.ts';

/** The marker of minute N is `mN`, and every other word is a caller. The log has shown `m1`. */
async function start() {
  let piece: string | Error = '';
  let cursor: PostgresCursor = {};
  const open = () =>
    createFetchedLog('db:1', 'log_command', async () => {
      if (piece instanceof Error) throw piece;
      return piece.split(' ').map((name) => `LOG:  connection authorized: user=app application_name=${name}`);
    });
  let log = open();
  const pass = async (minute: number, next: string | Error) => {
    [piece, cursor] = [next, JSON.parse(JSON.stringify({ ...cursor, hasMissed: false }))];
    const names: string[] = [];
    const marker = { name: `m${minute}`, atMs: minute * 60_000 };
    const { delayMs, cause } = await log.read(cursor, marker, ({ application }) => void names.push(application));
    return {
      uses: names.filter((name) => !/^m\d/.test(name)),
      minutes: delayMs / 60_000,
      cause,
      hasMissed: cursor.hasMissed,
    };
  };
  expect((await pass(0, 'earlier')).cause).toContain('does not show');
  expect(await pass(1, 'earlier m0 m1')).toEqual({ uses: [], minutes: 0, hasMissed: true });
  const restart = (): void => {
    log = open();
  };
  return { pass, restart };
}

it('reports how late the log is, and counts each login once, also across a restart', async () => {
  const { pass, restart } = await start();
  expect(await pass(2, 'earlier m1 a')).toEqual({ uses: [], minutes: 1, hasMissed: false });
  expect(await pass(5, 'earlier m1 a m2 b')).toEqual({ uses: ['a'], minutes: 3, hasMissed: false });
  restart();
  expect(await pass(6, 'm1 a m2 b m5 m6')).toEqual({ uses: ['b'], minutes: 0, hasMissed: false });
});

it.each([
  ['is newest first', 'm3 b m2 a m1', ['a', 'b'], false],
  ['has a late line', 'earlier late m1 m2 m3', ['late'], false],
  ['does not overlap', 'a m2 b m3', ['a', 'b'], true],
  ['has a hole', 'm1 a m3', ['a'], true],
])('reads a piece that %s', async (_name, piece, uses, hasMissed) => {
  const { pass } = await start();
  await pass(2, '');
  expect(await pass(3, piece)).toEqual({ uses, minutes: 0, hasMissed });
});

it('is no evidence once it stalls or keeps failing', async () => {
  const { pass } = await start();
  const error = new Error('throttled');
  await pass(2, error);
  expect(await pass(3, error)).toMatchObject({ minutes: 2, cause: undefined });
  expect((await pass(4, error)).cause).toBe('log_command failed: throttled');
  expect((await pass(21, 'm1')).cause).toBeUndefined();
  expect((await pass(22, 'm1')).cause).toContain('does not show');
});
