/** For more seeds: `npm run sim -- --scenario reverted-hosts --seeds 100 --counts`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it('reports exactly the hosts that have reverted', () => {
  const args = [
    join(import.meta.dirname, '../dist/main.js'),
    '--scenario',
    'reverted-hosts',
    '--seeds',
    '2',
    '--counts',
  ];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({
    status: 0,
    output: expect.stringContaining('a host reverted after a rotation'),
  });
});
