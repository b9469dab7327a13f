import { expect, it } from 'vitest';
import type { UsageCursor, Use } from '../../issuer.ts';
import { createCommandIssuer } from './driver.ts';

const KEY = 'key-0123456789-0123456789';
const counted = (counters: unknown, epoch: unknown = 'first'): object => ({ coverage: 'all', epoch, counters });
const open = (answer: object, isStrict = false) =>
  createCommandIssuer(
    'vendor',
    async () => ({ status: 0, output: Buffer.from(JSON.stringify({ delaySeconds: 0, accepted: true, ...answer })) }),
    isStrict,
  );

async function observe(issuer: ReturnType<typeof open>, cursor: UsageCursor = {}) {
  const uses: Use[] = [];
  cursor.hasMissed = false;
  const { gaps } = await issuer.usage([{ version: 1, value: KEY }], cursor, (use) => void uses.push(use));
  return { uses, gaps: gaps.map(({ code }) => code), hasMissed: cursor.hasMissed };
}

it.each([
  ['all', true, [], 0],
  ['open', false, ['logins_unseen'], 0],
  [undefined, false, [], 1],
  [undefined, true, ['logins_unseen'], 0],
])('coverage %s, required: %s', async (coverage, isStrict, gaps, warnings) => {
  const issuer = open({ coverage, uses: [] }, isStrict);
  expect(await issuer.warn?.(KEY, {})).toHaveLength(warnings);
  expect(await observe(issuer)).toMatchObject({ gaps });
  expect(await issuer.warn?.(KEY, {})).toHaveLength(warnings);
});

it('follows counters across restarts of the agent, and subtracts its own tests', async () => {
  const cursor = {};
  const address = '192.0.2.7';
  const next = (counter: object, epoch?: string) => observe(open(counted([{ address, ...counter }], epoch)), cursor);
  expect(await next({ count: 4 })).toMatchObject({ uses: [], hasMissed: true });
  expect(await next({ count: 5 })).toMatchObject({ uses: [{ address }], hasMissed: false });
  const testing = open({ ...counted([{ address, count: 6 }]), countedAs: { address } });
  await testing.test(KEY);
  expect(await observe(testing, cursor)).toMatchObject({ uses: [], hasMissed: false });
  expect(await next({ count: 6, open: 1, refused: 2 })).toMatchObject({ uses: [{ open: 1 }, { refused: 2 }] });
  expect(await next({ count: 9 }, 'second')).toMatchObject({ hasMissed: true });
});

it.each([
  [{ uses: [], coverage: 'full' }, '"all" or "open"'],
  [{ counters: [], epoch: '' }, '"all" or "open"'],
  [counted([], 7), '"epoch"'],
  [counted([null]), 'needs "count"'],
  [counted([{ count: '3' }]), 'integers'],
  [counted([{ count: 1 }, { count: 2 }]), 'the same'],
])('refuses %j', async (answer, cause) => {
  await expect(observe(open(answer))).rejects.toThrow(cause);
});
