/** For more seeds: `npm run sim -- --scenario audit-log --seeds 300`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it('every host notices a log that was rewritten, truncated or withheld', () => {
  const main = join(import.meta.dirname, '../dist/main.js');
  const args = [main, '--scenario', 'audit-log', '--seeds', '3', '--workers', '1'];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stdout + stderr).toContain('; 0 failed');
});
