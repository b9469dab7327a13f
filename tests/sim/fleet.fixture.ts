/** For tests: runs the built simulator with the default scenario. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'vitest';

export function expectSeedsToPass(first: number, seeds: number, ...flags: readonly string[]): void {
  const main = join(import.meta.dirname, 'dist/main.js');
  const args = ['--first', String(first), '--seeds', String(seeds), ...flags];
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' });
  expect(`${stdout}${stderr}`, `npm run sim -- ${args.join(' ')}`).toMatch(/ 0 failed\n$/);
  expect(status).toBe(0);
}
