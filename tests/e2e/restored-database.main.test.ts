/** A host that was evicted after a backup stays locked out when that backup is restored. */
import { copyFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms'] });

it('keeps serving the other hosts, and changes no trust until an operator accepts the restore', async () => {
  const at = fleet();
  const { database } = at.files;
  await at.joinAgent('good');
  await at.joinAgent('bad');
  await at.hub().kill('SIGTERM');
  copyFileSync(database, `${database}.yesterday`);
  await at.startHub();
  expect((await at.rollcall('host', 'evict', 'bad', '--yes')).code).toBe(0);

  await at.hub().kill('SIGTERM');
  for (const journal of ['-wal', '-shm']) rmSync(`${database}${journal}`, { force: true });
  copyFileSync(`${database}.yesterday`, database);
  await at.startHub();
  const startedMs = Date.parse((await at.ask<{ time: string }>('GET', '/v1/status')).time);
  const lastSeenMs = async (host: string) => Date.parse((await at.host(host)).lastSeenAt ?? '');
  await at.waitUntil('the good host sends a heartbeat', async () => (await lastSeenMs('good')) > startedMs);
  await at.waitUntil('the evicted host is refused', async () => (await at.agentStatus('bad')).problems.length > 0);
  expect(await lastSeenMs('bad')).toBeLessThan(startedMs);

  const refused = await at.rollcall('host', 'add', 'new');
  expect([refused.code, refused.stderr]).toEqual([3, expect.stringContaining('rollcall hub accept-restore')]);
  expect((await at.rollcall('hub', 'readiness')).stdout).toContain('rollcall hub accept-restore');
  expect((await at.rollcall('doctor', '--dir', dirname(database))).stdout).toContain('rollcall hub accept-restore');

  const accepted = await at.rollcall('hub', 'accept-restore', '--yes');
  expect([accepted.code, accepted.stdout]).toEqual([
    0,
    expect.stringContaining('evict bad: it is active in the database'),
  ]);
  expect((await at.rollcall('host', 'add', 'new')).code).toBe(0);
  expect((await at.host('bad')).status).toBe('evicted');
});
