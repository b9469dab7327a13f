/** Replaces the key-encryption key under a running fleet, as docs/operations/hub-keys.md describes. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { rotateHubKek } from '@rollcall/hub';
import { openStorage, readBackupFile } from '@rollcall/hub/parts';
import type { HubStatusAnswer, OperatorToken, RestoreAnswer } from '@rollcall/protocol';
import pg from 'pg';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { mainFile, root } from './harness/child.ts';
import { createFleet, type Fleet } from './harness/fleet.ts';
import { expectAccepted, rotateMaster, succeed } from './harness/operations.ts';
import { type Postgres, startPostgres } from './harness/postgres.ts';
import { createReplicas } from './harness/replicas.ts';
import { hasStrace } from './harness/strace.ts';
import { sweepsAll } from './harness/sweep.ts';

const postgres = (await startPostgres()) as Postgres;
afterAll(() => void postgres?.process.stdin?.end());

const dirOf = (at: Fleet) => dirname(at.files.database);
const newKeyOf = (at: Fleet) => `${at.files.kek}.new`;
const problemOf = async (at: Fleet) => (await at.ask<RestoreAnswer>('GET', '/v1/restore')).problem;
const rotate = (at: Fleet, ...flags: readonly string[]) =>
  at.rollcall('hub', 'rotate-kek', '--dir', dirOf(at), '--new-kek-file', newKeyOf(at), ...flags);

it('keeps hosts and tokens working, and backups under both keys restore', async () => {
  const at = await createFleet({ hubFlags: ['--heartbeat', '200ms', '--operators', '127.0.0.1:0'] });
  onTestFinished(at.close);
  const dir = dirOf(at);
  const oldKey = `${at.files.kek}.old`;
  await at.joinAgent('web-1');
  await (await at.joinAgent('bad')).kill();
  const joinToken = at.write('web-2.token', await at.addHost('web-2'));
  const added = await at.rollcall('operator', 'add', 'ada', '--role', 'admin', '--json');
  const token = at.write('ada.token', added.json<OperatorToken>().token);
  await succeed(at, 'hub', 'backup', join(at.dir, 'old.backup'), '--dir', dir);
  await succeed(at, 'host', 'evict', 'bad', '--yes');
  expect((await rotate(at)).stderr).toContain('database_in_use');
  await at.hub().kill('SIGKILL');

  const page = readFileSync(join(root, 'docs/operations/hub-keys.md'), 'utf8');
  const [, command = ''] = /^ +rollcall (hub rotate-kek .*)/m.exec(page) ?? [];
  const here = command
    .replace('--config /etc/rollcall/hub.yaml', `--dir ${dir}`)
    .replace('/etc/rollcall/kek', at.files.kek);
  expect((await at.rollcall(...here.split(' '))).stdout).toMatch(/^Verified \d+ rows/);
  expect((await at.rollcall('hub', 'start', '--dir', dir)).stderr).toContain('kek_wrong');
  renameSync(at.files.kek, oldKey);
  renameSync(newKeyOf(at), at.files.kek);
  await at.startHub();
  expect(await problemOf(at)).toBeNull();
  await expectAccepted(at, ['web-1']);
  const { operatorsAddress } = await at.ask<HubStatusAnswer>('GET', '/v1/status');
  const remote = ['--hub', `https://${operatorsAddress}`, '--hub-root-file', at.files.hubRoot];
  expect(await succeed(at, 'audit', 'list', ...remote, '--operator-token-file', token)).toContain('hub.kek_rotated');
  at.startAgent('web-2', '--join', joinToken);
  await at.waitUntil('web-2 has joined', async () => (await at.host('web-2')).proven['master']);
  await succeed(at, 'hub', 'backup', join(at.dir, 'new.backup'), '--dir', dir);

  const restore = async (name: string, ...flags: readonly string[]) => {
    await at.hub().kill('SIGTERM');
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${at.files.database}${suffix}`, { force: true });
    await succeed(at, 'hub', 'restore', join(at.dir, name), '--dir', dir, ...flags);
  };
  const accept = async () => {
    await at.startHub();
    expect(await problemOf(at)).toBe('behind');
    await succeed(at, 'hub', 'accept-restore', '--yes');
    expect((await at.host('bad')).status).toBe('evicted');
    await expectAccepted(at, ['web-1']);
  };
  await restore('new.backup');
  await accept();
  await restore('old.backup', '--backup-only', '--kek-file', oldKey);
  const toCurrentKey = ['hub', 'rotate-kek', '--dir', dir, '--kek-file', oldKey, '--new-kek-file', at.files.kek];
  expect((await at.rollcall(...toCurrentKey)).stderr).toContain('confirmation_required');
  expect((await at.rollcall(...toCurrentKey, '--yes')).stdout).toMatch(/^Used the existing key.*\nVerified/);
  await accept();
  for (const host of ['bad', 'web-2']) await succeed(at, 'host', 'remove', host, '--yes');
  await rotateMaster(at, ['web-1']);
});

// Skipped where strace is not installed.
it.skipIf(!hasStrace)('completes after a kill before any sync or rename', { timeout: 600_000 }, async () => {
  const at = await createFleet();
  onTestFinished(at.close);
  const dir = dirOf(at);
  const newKey = newKeyOf(at);
  await at.joinAgent('web-1');
  await at.hub().kill('SIGTERM');
  cpSync(dir, `${dir}.original`, { recursive: true });
  const command = [process.execPath, mainFile, 'hub', 'rotate-kek', '--dir', dir, '--new-kek-file', newKey];
  const wasCommitted = new Set<boolean>();
  for (const calls of ['fsync,fdatasync', '/^rename']) {
    for (let count = 1, isKilled = true; isKilled; count += sweepsAll || calls.includes('rename') ? 1 : 5) {
      for (const path of [dir, newKey]) rmSync(path, { recursive: true, force: true });
      cpSync(`${dir}.original`, dir, { recursive: true });
      const fault = [
        '-f',
        '-o',
        '/dev/null',
        '-e',
        `trace=${calls}`,
        '-e',
        `inject=${calls}:signal=KILL:when=${count}`,
      ];
      const env = { ...process.env, UV_THREADPOOL_SIZE: '1' };
      const { status, signal } = spawnSync('strace', [...fault, ...command], { env });
      isKilled = signal === 'SIGKILL';
      expect(isKilled || status === 0).toBe(true);
      const { rows } = await rotateHubKek(newKey, { dir });
      if (isKilled) wasCommitted.add(rows === null);
      // A third key is accepted only if every row and the trust record have the second.
      await readBackupFile(join(dir, 'trust-record.json.checkpoint'), openStorage({ dir, kekFile: newKey }));
      rmSync(`${newKey}er`, { force: true });
      expect((await rotateHubKek(`${newKey}er`, { dir, kekFile: newKey })).rows).toBeGreaterThan(0);
    }
  }
  expect(wasCommitted).toEqual(new Set([false, true]));
  renameSync(`${newKey}er`, at.files.kek);
  await at.startHub();
  expect(await problemOf(at)).toBeNull();
  await expectAccepted(at, ['web-1']);
});

// Skipped where PostgreSQL is not installed.
it.skipIf(postgres === undefined)('converts each replica, and stops one that has missed the change', async () => {
  const { a, b, close } = await createReplicas(postgres);
  onTestFinished(close);
  const url = `postgres://postgres@127.0.0.1:${postgres.port}/${a.database}`;
  const flags = ['--database', url, '--database-password-file', postgres.passwordFile];
  await Promise.all([a.joinAgent('web-1'), b.joinAgent('web-2')]);
  await a.hub().kill('SIGTERM');
  expect((await rotate(a, ...flags)).stderr).toContain('database_in_use');

  const client = new pg.Client(url.replace('@', `:${encodeURIComponent(postgres.password)}@`));
  await client.connect();
  onTestFinished(() => client.end());
  const setFingerprint = (value: string) =>
    client.query(`update meta set value = ${value} where key = 'kek_fingerprint'`);
  await setFingerprint('reverse(value)');
  expect((await b.rollcall('host', 'add', 'web-3')).stderr).toContain('kek_wrong');
  await setFingerprint('reverse(value)');
  await succeed(b, 'host', 'add', 'web-3');
  await succeed(b, 'host', 'remove', 'web-3', '--yes');
  await b.hub().kill('SIGTERM');

  expect((await rotate(a, ...flags)).stdout).toContain('On every other replica');
  expect((await rotate(b, ...flags)).stderr).toContain('kek_wrong');
  copyFileSync(newKeyOf(a), newKeyOf(b));
  expect((await rotate(b, ...flags)).stdout).toContain('The database already has the new key.');
  expect(readFileSync(newKeyOf(b))).toEqual(readFileSync(newKeyOf(a)));
  await client.query('VACUUM (FULL, ANALYZE)');
  for (const at of [a, b]) {
    renameSync(newKeyOf(at), at.files.kek);
    await at.startHub();
    expect(await problemOf(at)).toBeNull();
  }
  await expectAccepted(a, ['web-1']);
  await expectAccepted(b, ['web-2']);
  await rotateMaster(a, ['web-1', 'web-2']);
});
