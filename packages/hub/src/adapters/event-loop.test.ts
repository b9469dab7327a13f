import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createAfterReads, createGroupRunner, yieldAfterPages } from './event-loop.ts';

it.each([
  [undefined, 'a1 b1 c1 a2 b2 c2'],
  [2, 'a1 b1 a2 b2 c1 c2'],
])('with groups of %s, runs the steps of requests in the order %s', async (groupSize, order) => {
  const afterReads = createAfterReads(groupSize);
  const steps: string[] = [];
  const handle = async (name: string) => {
    await afterReads();
    steps.push(`${name}1`);
    await Promise.resolve();
    steps.push(`${name}2`);
  };
  await Promise.all(['a', 'b', 'c'].map(handle));
  expect(steps.splice(0).join(' ')).toBe(order);
  await Promise.all(['a', 'b', 'c'].map(handle));
  expect(steps.join(' ')).toBe(order);
});

it.each([
  [1, false],
  [50, true],
])('after small queries that took %i ms, lets other tasks run: %s', async (ms, yields) => {
  await turn();
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const other = vi.fn();
  setImmediate(other);
  const query = () => yieldAfterPages.transformResult({ result: { rows: [] }, queryId: { queryId: '' } });
  await query();
  now.mockReturnValue(ms);
  await query();
  expect(other.mock.calls.length > 0).toBe(yields);
});

it.each(['ends', 'fails', 'takes too long', 'is followed by a full group'])(
  'starts the waiting tasks together when the running one %s',
  async (event) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const run = createGroupRunner(3, 20);
    const first = Promise.withResolvers<string>();
    const outcome = run(() => first.promise).catch((error: unknown) => (error as Error).message);
    const task = vi.fn(async () => 'later');
    await turn();
    const later = [run(task)];
    await turn();
    later.push(run(task));
    await turn();
    vi.advanceTimersByTime(19);
    await turn();
    expect(task).not.toHaveBeenCalled();

    if (event === 'ends') first.resolve('first');
    else if (event === 'fails') first.reject(new Error('first'));
    else if (event === 'takes too long') vi.advanceTimersByTime(1);
    else later.push(run(task));
    expect(await later[0]).toBe('later');
    expect(task).toHaveBeenCalledTimes(later.length);

    first.resolve('first');
    expect(await outcome).toBe('first');
    expect(await run(task)).toBe('later');
    expect(vi.getTimerCount()).toBe(0);
  },
);
