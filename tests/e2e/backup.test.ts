/** Restores last night's backup under a running fleet, on SQLite and on PostgreSQL. */

import { chownSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { openStorage, readBackupFile } from '@rollcall/hub/parts';
import type { RotationStatus } from '@rollcall/protocol';
import pg from 'pg';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Child } from './harness/child.ts';
import { createFleet, type Fleet, freePort } from './harness/fleet.ts';
import { expectAccepted, rotateMaster, succeed } from './harness/operations.ts';
import { startPostgres } from './harness/postgres.ts';
import { firstOf } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';
import { whileBlocked } from './harness/wait-until.ts';

const postgres = await startPostgres();
afterAll(() => void postgres?.process.stdin?.end());

const onPostgres = ['--database', postgres?.url ?? '', '--database-password-file', postgres?.passwordFile ?? ''];

async function emptyPostgres(): Promise<void> {
  const client = new pg.Client(postgres?.url.replace('@', `:${encodeURIComponent(postgres.password)}@`));
  await client.connect();
  await client.query('drop schema public cascade; create schema public');
  await client.end();
}

/** A fleet and its backup. */
async function setUp(hosts: readonly string[], databaseFlags: readonly string[] = []) {
  const at = await createFleet({ databaseFlags, hubFlags: ['--heartbeat', '500ms', '--quiet-window', '1s'] });
  onTestFinished(at.close);
  const agents = await Promise.all(hosts.map(at.joinAgent));
  const kill = (host: string) => (agents[hosts.indexOf(host)] as Child).kill();
  return { ...(await withBackup(at, databaseFlags)), kill };
}

async function withBackup(at: Fleet, databaseFlags: readonly string[] = []) {
  const dir = dirname(at.files.database);
  const args = [join(at.dir, 'night.backup'), '--dir', dir, ...databaseFlags];
  const backUp = async () => {
    rmSync(join(at.dir, 'night.backup'), { force: true });
    await succeed(at, 'hub', 'backup', ...args);
  };
  await backUp();
  const loseDatabase = async () => {
    await at.hub().kill('SIGKILL');
    if (databaseFlags.length > 0) await emptyPostgres();
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${at.files.database}${suffix}`, { force: true });
  };
  return { at, dir, args, backUp, loseDatabase, checkpoint: join(dir, 'trust-record.json.checkpoint') };
}

async function expectRejected(at: Fleet, host: string): Promise<void> {
  const agent = at.startAgent(host);
  await at.waitUntil(`${host} is rejected`, async () => (await at.agentStatus(host)).heartbeats['unauthenticated']);
  await agent.kill();
}

describe.each(
  firstOf([
    ...(postgres === undefined ? [] : [{ name: 'PostgreSQL', flags: onPostgres }]),
    // The tests below also use SQLite.
    { name: 'SQLite', flags: [] },
  ]),
)('on $name', ({ flags }) => {
  it('rejects no valid heartbeat after a join and a rotation, and keeps an evicted host out', async () => {
    const { at, args, loseDatabase, checkpoint, kill } = await setUp(['old', 'bad'], flags);
    await at.joinAgent('new');
    await rotateMaster(at, ['old', 'new', 'bad']);
    const keys = openStorage({ dir: dirname(checkpoint) });
    const { found } = await at.ask<{ found: number }>('GET', '/v1/restore');
    const isCurrent = async () => (await readBackupFile(checkpoint, keys)).position.changes >= found;
    await at.waitUntil('the checkpoint has the rotation', isCurrent, { withinMs: 60_000 });
    // The kill usually comes before the next checkpoint. Then only the trust record has the eviction.
    await kill('bad');
    await at.ask('POST', '/v1/hosts/bad/evict', {});
    await loseDatabase();

    expect(await succeed(at, 'hub', 'restore', ...args)).toMatch(/host\.added +new\n.*rotation\.started/s);
    await at.startHub();
    await expectAccepted(at, ['old', 'new']);
    await expectRejected(at, 'bad');
    expect((await at.rollcall('host', 'add', 'next')).stderr).toContain('rollcall hub accept-restore');

    await succeed(at, 'hub', 'accept-restore', '--yes');
    expect((await at.host('bad')).status).toBe('evicted');
    await succeed(at, 'host', 'remove', 'bad', '--yes');
    await rotateMaster(at, ['old', 'new']);
    await expectAccepted(at, ['old', 'new']);
  });
});

it('without the checkpoint, keeps an evicted host out, and names and survives the loss of a host or a master key', async () => {
  const { at, args, backUp, loseDatabase, checkpoint, kill } = await setUp(['old', 'bad']);
  await Promise.all([(await at.joinAgent('new')).kill(), kill('bad')]);
  await succeed(at, 'host', 'evict', 'bad', '--yes');
  await loseDatabase();
  const before = readFileSync(checkpoint);

  expect(await succeed(at, 'hub', 'restore', ...args, '--backup-only')).toContain(
    'Some changes made after the backup are lost',
  );
  await at.startHub();
  await expectAccepted(at, ['old']);
  await Promise.all([expectRejected(at, 'bad'), expectRejected(at, 'new'), sleep(2 * limits.checkpointMs)]);
  expect(readFileSync(checkpoint), 'the operator can still use the checkpoint').toEqual(before);
  await succeed(at, 'hub', 'accept-restore', '--yes');
  const joined = await at.joinAgent('new');

  await backUp();
  await rotateMaster(at, ['old', 'new']);
  await Promise.all([loseDatabase(), joined.kill()]);
  expect(await succeed(at, 'hub', 'restore', ...args, '--backup-only')).toContain('lost secrets: master version 2');
  await at.startHub();
  await succeed(at, 'hub', 'accept-restore', '--yes');
  await succeed(at, 'rotation', 'start', 'master', '--reason', 'leak', '--deadline', '1h');
  at.startAgent('new');
  await at.waitUntil('the host is accepted', async () => (await at.agentStatus('new')).heartbeats['ok']);
});

it('keeps a newer shared token with and without the checkpoint, and rotates it again', {
  timeout: 360_000,
}, async () => {
  const { at, args, backUp, loseDatabase } = await setUp(['old']);
  await at.ask('POST', '/v1/secrets', { name: 'api', usedBy: ['all'] });
  const path = join(at.dir, 'api-token');
  const listen = `127.0.0.1:${await freePort()}`;
  const service = { listen, probe_url: `http://${listen}/v1/check`, socket: join(at.dir, 'api.sock') };
  const config = at.write(
    'web.yaml',
    JSON.stringify({ token_files: [{ name: 'api', secret: 'api', path, ...service }] }),
  );
  at.startAgent('web', '--config', config, '--join', at.write('web.join', await at.addHost('web')));
  const sent = () => readFileSync(join(path, 'send'), 'utf8').trim();
  const rotate = async (...more: readonly string[]) => {
    await succeed(at, 'rotation', 'start', 'api', '--auto=all', ...more);
    const isDone = async () => {
      await (await fetch(service.probe_url, { headers: { 'x-node-token': sent() } })).text();
      const { phase } = (await at.ask<RotationStatus>('GET', '/v1/rotations/api')).rotation;
      // The service's evidence is self-reported, so only an operator can disable the old token.
      if (phase !== 'done') await at.ask('POST', '/v1/rotations/api/advance', {});
      return phase === 'done';
    };
    await at.waitUntil('the token is rotated', isDone, { ...whileBlocked, withinMs: 60_000, everyMs: 200 });
    return sent();
  };
  const restore = async (...flags: readonly string[]) => {
    await at.hub().kill('SIGTERM');
    await loseDatabase();
    const report = await succeed(at, 'hub', 'restore', ...args, ...flags);
    await at.startHub();
    await succeed(at, 'hub', 'accept-restore', '--yes');
    for (let round = 0; round < 3; round += 1) await expectAccepted(at, ['old', 'web']);
    return report;
  };
  const rotateAgain = async (disabled: string, current: string, ...flags: readonly string[]) => {
    expect(sent()).toBe(current);
    const seen = new Set<string>();
    const watch = setInterval(() => seen.add(sent()), 20);
    const next = await rotate(...flags).finally(() => clearInterval(watch));
    expect([disabled, current]).not.toContain(next);
    expect([...seen], 'the disabled token never returns').not.toContain(disabled);
    await expectAccepted(at, ['old', 'web']);
    return next;
  };
  const first = await at.waitUntil('the token file exists', sent);
  await backUp();
  const second = await rotate();
  expect(await restore()).toContain('rotation.started');

  await backUp();
  const third = await rotateAgain(first, second);
  expect(await restore('--backup-only')).toContain('lost secrets: api version 3');
  expect((await at.rollcall('rotation', 'start', 'api')).stderr).toContain('hosts_ahead');
  await rotateAgain(second, third, '--overwrite');
});

it('restores a SQLite backup on a new machine, into PostgreSQL if available', async () => {
  const { at, dir, args } = await setUp(['old']);
  expect((await at.rollcall('hub', 'backup', ...args)).stderr).toContain('it already exists');
  const hubRoot = readFileSync(at.files.hubRoot);
  await at.hub().kill('SIGKILL');
  rmSync(dir, { recursive: true });
  const flags = postgres === undefined ? [] : onPostgres;
  if (postgres !== undefined) await emptyPostgres();

  expect(await succeed(at, 'hub', 'restore', ...args, ...flags)).toMatch(
    /The trust record, which preserves evictions across a restore, is missing or\s+unreadable/,
  );
  expect(readFileSync(at.files.hubRoot)).toEqual(hubRoot);
  await at.startHub(...flags);
  await expectAccepted(at, ['old']);
  expect((await at.rollcall('host', 'add', 'next')).code).toBe(3);
  await succeed(at, 'hub', 'accept-restore', '--yes');
  await at.joinAgent('next');
});

describe('a hub without agents', () => {
  const fleet = useFleet();

  it('reports a checkpoint that cannot be written in doctor and in the metrics', async () => {
    const at = fleet();
    const dir = dirname(at.files.database);
    const checkpoint = join(dir, 'trust-record.json.checkpoint');
    const checkIs = (value: number) => async () =>
      (await at.metrics()).includes(`rollcall_check_ok{check="checkpoint"} ${value}`);
    await at.waitUntil(
      'a directory blocks the file',
      () => mkdirSync(`${checkpoint}.partial/blocked`, { recursive: true }),
      { refusals: ['ENOTDIR', 'EEXIST'] },
    );
    await at.addHost('new');
    await at.waitUntil('the check fails', checkIs(0), { withinMs: 70_000, everyMs: 500 });
    expect((await at.rollcall('doctor', '--dir', dir)).stdout).toContain('cannot write the checkpoint');
    rmSync(`${checkpoint}.partial`, { recursive: true });
    await at.waitUntil('the check passes', checkIs(1), { withinMs: 70_000, everyMs: 500 });
  });

  // Skipped for other users than root, who cannot give files away.
  it.skipIf(process.getuid?.() !== 0)('as root, gives the restored files to the owner of the directory', async () => {
    const { at, dir, args, loseDatabase } = await withBackup(fleet());
    await loseDatabase();
    chownSync(dir, 4242, 4242);
    await succeed(at, 'hub', 'restore', ...args);
    for (const name of ['hub.db', 'hub.db.lock', 'trust-record.json']) {
      expect(statSync(join(dir, name))).toMatchObject({ uid: 4242, mode: 0o100600 });
    }
  });
});
