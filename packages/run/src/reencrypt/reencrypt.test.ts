import { expect, it } from 'vitest';
import { type CommandRun, OrderedReencryption, reencrypt } from './reencrypt.ts';

/** `needs` lists the keys under which there is data. */
function createData(...needs: string[]) {
  const data = { needs, works: true, rewrites: 0 };
  const run = async ({ command, keys }: CommandRun) => {
    if (command === 'verify') return data.needs.every((needed) => needed === keys);
    data.rewrites += 1;
    if (data.works) data.needs = data.needs.map(() => 'staying');
    return data.works;
  };
  return { data, run };
}

it.each([
  [['retiring', 'staying'], 'passed', 1],
  [['staying'], 'passed', 0],
  [[], 'unproven', 1],
])('with data under %j, ends as %s after %i rewrites', async (needs, state, rewrites) => {
  const { data, run } = createData(...needs);
  expect([await reencrypt(run), data.rewrites]).toEqual([state, rewrites]);
});

it('retries a failure after a pause, and only while it has the order', async () => {
  const { data, run } = createData('retiring');
  let nowMs = 0;
  const ordered = new OrderedReencryption(run, () => nowMs);
  const follow = async (atMs: number, order: number | undefined, hasTwoKeys = true) => {
    nowMs = atMs;
    await ordered.follow(order, hasTwoKeys);
    return `${ordered.report.order} ${ordered.report.state} ${data.rewrites}`;
  };
  data.works = false;
  expect([await follow(0, undefined), await follow(0, 7)]).toEqual(['0 idle 0', '7 failed 1']);
  data.works = true;
  expect([await follow(59_000, 7), await follow(60_000, undefined)]).toEqual(['7 failed 1', '7 failed 1']);
  expect([await follow(60_000, 7), await follow(1e9, 7, false)]).toEqual(['7 passed 2', '0 idle 2']);
});

it('does not take a control that was killed for one that failed', async () => {
  const ordered = new OrderedReencryption(
    ({ keys }) => (keys === 'retiring' ? Promise.reject(new Error('killed')) : Promise.resolve(true)),
    () => 0,
  );
  await ordered.follow(7, true);
  expect(ordered.report.state).toBe('failed');
});
