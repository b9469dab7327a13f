import { spawn } from 'node:child_process';
import { MARK_VARIABLE } from '@rollcall/run/internal/credentials';
import { expect, it, onTestFinished } from 'vitest';
import { createSystemRuns } from './system-runs.ts';

it('looks for marks only in the processes that `scan_processes` selects', async () => {
  const pids = [1, 2].map(() => {
    const child = spawn('/bin/sleep', ['100'], { env: { [MARK_VARIABLE]: 'mark' } });
    onTestFinished(() => void child.kill());
    return Number(child.pid);
  });
  const find = async (scope: number | 'none'): Promise<number[]> =>
    (await createSystemRuns(() => scope).findMarked(new Map([['mark', 1]]))).map(({ id }) => id);
  await expect.poll(() => find(process.pid), { timeout: 20_000 }).toEqual(pids);
  expect(await find(Number(pids[0]))).toEqual([pids[0]]);
  expect(await find('none')).toEqual([]);
});
