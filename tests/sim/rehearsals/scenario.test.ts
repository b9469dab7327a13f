/** For more: `npm run sim -- --scenario rehearsals --seeds 500 --counts`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it('refuses no request during rehearsals, and finds the forgotten job', () => {
  const args = [join(import.meta.dirname, '../dist/main.js'), '--scenario', 'rehearsals', '--seeds', '6', '--counts'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({
    status: 0,
    output: expect.stringContaining('a rehearsal ended: completed'),
  });
});
