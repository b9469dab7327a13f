/** A real agent searches what `scan_paths` means, or the scan and the rotation name what it left out. */

import { mkdirSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { RotationStatus, ScanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';
import { whileBlocked } from './harness/wait-until.ts';

const TOKEN = `v=${'scan-coverage/0123456789'.repeat(170)}`;
const fleet = useFleet();

it('searches lists and globs, and a missing path is unverified until it exists', async () => {
  const at = fleet();
  const run = async (...args: readonly string[]) => expect(await at.rollcall(...args)).toMatchObject({ code: 0 });
  const scan = (...flags: readonly string[]) => at.rollcall('secret', 'scan', 'fleet', ...flags);
  const status = () => at.ask<RotationStatus>('GET', '/v1/rotations/fleet');
  const gaps = async () => (await status()).unverified?.filter(({ who }) => who === 'web-1');
  const missing = { code: 'path_missing', place: `${at.dir}/later` };
  mkdirSync(`${at.dir}/apps/billing/bin`, { recursive: true });
  await run('secret', 'import', 'fleet', '--file', at.write('token', TOKEN), '--used-by', 'all');
  const paths = `${at.dir}/searched, ${at.dir}/apps/*/bin, ${missing.place}`;
  at.startAgent('web-1', '--join', at.write('join', await at.addHost('web-1')), '--scan-paths', paths);
  await at.waitUntil('web-1 has joined', async () => (await at.host('web-1')).proven['master'] !== undefined);

  const incomplete = await scan();
  expect(incomplete).toMatchObject({ code: 3, stdout: expect.stringContaining(missing.place) });
  expect(incomplete.stdout).not.toContain('No copies');
  await run('rotation', 'start', 'fleet');
  await at.waitUntil(
    'the rotation observes',
    async () => {
      const { rotation, blockers } = await status();
      if (rotation.phase === 'observe') return (await gaps())?.length === 1;
      if (blockers.length === 0) await at.ask('POST', '/v1/rotations/fleet/advance', {});
      return false;
    },
    whileBlocked,
  );
  expect(await gaps()).toMatchObject([missing]);

  mkdirSync(missing.place);
  expect(await scan()).toMatchObject({ code: 0, stdout: expect.stringContaining('No copies') });
  expect(await gaps()).toEqual([]);

  const job = at.write('apps/billing/bin/job.gz', gzipSync(`Basic ${btoa(`node:${TOKEN}`)}`));
  expect((await scan('--json')).json<ScanAnswer>().hosts).toMatchObject([
    { copies: [{ place: job }], isComplete: true },
  ]);
  expect((await scan('--repo', `${at.dir}/apps`, '--json')).json()).toMatchObject({ copies: [{ path: job }] });
});
