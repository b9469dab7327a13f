import { limits } from '@rollcall/core/limits';
import { expect, it } from 'vitest';
import { createTestHub } from '../hub.fixture.ts';
import { createSelfChecks } from './self-checks.ts';

it.each([
  [
    limits.hubDiskFreeBytes - 1,
    [{ code: 'disk_space', isWarning: true, hint: expect.stringContaining('/data has 255 MiB left') }],
  ],
  [limits.hubDiskFreeBytes, []],
  [null, []],
])('warns before the disk is full: %s bytes are free', async (bytes, failed) => {
  const certificate = { hasEnded: false, isLate: false };
  const observed = { areJobsAlive: () => true, certificate, disk: { dir: '/data', freeBytes: () => bytes } };
  const checks = await createSelfChecks(await createTestHub(), observed)();
  expect(checks.filter(({ ok }) => !ok)).toMatchObject(failed);
});
