/** Unverified items only warn for the secrets of releases before 0.3.0. The recorded secret `api` has no probed service. */
import { rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import type { HubStatusAnswer, RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { releases } from '../harness/previous-release.ts';
import { agentHosts } from './archive.ts';
import { Unpacked } from './unpack.ts';

const unpack = (release: string): Unpacked => new Unpacked(releases.find(({ name }) => name === release)?.commit ?? '');
const warned = async (at: Unpacked) => (await at.ask<HubStatusAnswer>('/v1/status')).unverifiedWarns?.secrets ?? [];

it('the scripts of 0.2.0 keep working, until the hub is set to stop', async () => {
  const at = unpack('0.2.0');
  const hub = await at.startHub();
  for (const host of agentHosts) await at.startAgent(host);
  const status = () => at.ask<RotationStatus>('/v1/rotations/api');
  const reach = (phase: string) => at.waitUntil(phase, async () => (await at.rotation('api')).phase === phase);
  await at.finishRotation('api');
  await at.run('rotation', 'start', 'api');
  await at.waitUntil('nothing blocks', async () => {
    const { rotation, blockers } = await status();
    return rotation.phase === 'accept' && blockers.length === 0;
  });
  expect(await at.run('rotation', 'status', 'api')).toMatch(/only a warning:.*No service.*`unverified: stop`/s);
  await at.run('rotation', 'advance', 'api');
  await at.finishRotation('api');
  expect(await at.run('rotation', 'rehearse', 'api')).toMatch(/passed.*only a warning/s);
  await at.run('rotation', 'start', 'api', '--auto', 'all');
  await reach('observe');
  await at.finishRotation('api');
  expect(await at.run('audit', 'export')).toMatch(/warned[\\":[]+no_service api/);
  const shown = at.start(['hub', 'status', '--dir', at.path('hub')]);
  await shown.ended;
  expect(shown.stdout()).toMatch(/only warn for.*api.*`unverified: stop`/s);

  await hub.kill('SIGTERM');
  await at.startHub('--unverified', 'stop');
  expect(await warned(at)).toEqual([]);
  await at.waitUntil('the hosts report', async () =>
    (await at.run('rotation', 'plan', 'api')).includes('stop for confirmation'),
  );
  const started = at.start([
    'rotation',
    'start',
    'api',
    '--auto',
    'all',
    '--hub',
    `unix:${at.path('hub/operator.sock')}`,
  ]);
  expect((await started.ended).code).toBe(0);
  expect(started.stderr()).toMatch(/will stop in the accept phase.*no_service/s);
});

it('the secrets of a backup warn on a new machine', async () => {
  const at = unpack('0.2.0');
  rmSync(at.path('hub'), { recursive: true });
  await at.run('hub', 'restore', at.path('hub.backup'), '--dir', at.path('hub'));
  await at.startHub();
  expect(await warned(at)).toContain('api');
});

it('a database of 0.3.0 stays strict, even if it is edited to look older', async () => {
  const at = unpack('0.3.0');
  const old = new DatabaseSync(unpack('0.2.0').path('hub/hub.db'));
  const db = new DatabaseSync(at.path('hub/hub.db'));
  const objects = (of: DatabaseSync) =>
    of
      .prepare("select type || ' if exists ' || name as object from sqlite_master where sql is not null")
      .all()
      .map(({ object }) => String(object));
  for (const object of objects(db).filter((one) => !objects(old).includes(one))) db.exec(`drop ${object}`);
  db.exec('update schema_version set version = 6');
  for (const one of [db, old]) one.close();
  expect((await at.startHub()).stderr()).toContain('no checkpoint confirms');
  expect(await warned(at)).toEqual([]);
});
