/** From one hub on SQLite to two replicas on PostgreSQL, while a host keeps running. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { addHubReplica, backUpHub, migrateHubDatabase } from '@rollcall/hub';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { startChild } from './harness/child.ts';
import { readHubRootFile } from './harness/fleet.ts';
import { expectAccepted, succeed } from './harness/operations.ts';
import { startPostgres } from './harness/postgres.ts';
import { useFleet } from './harness/use-fleet.ts';

const postgres = await startPostgres();
afterAll(() => void postgres?.process.stdin?.end());

// Skipped where PostgreSQL is not installed.
describe.skipIf(postgres === undefined)('a hub on SQLite', () => {
  const { url: database = '', passwordFile: databasePasswordFile = '' } = postgres ?? {};
  const flags = ['--database', database, '--database-password-file', databasePasswordFile];
  const fleet = useFleet();
  const storageOf = (name: string) => ({
    dir: join(fleet().dir, name),
    kekFile: fleet().files.kek,
    database,
    databasePasswordFile,
  });

  it('moves to PostgreSQL during a rotation, and keeps its join tokens', async () => {
    const at = fleet();
    const storage = storageOf('hub');
    const { dir } = storage;
    await at.joinAgent('web-1');
    await expect(migrateHubDatabase(storage)).rejects.toMatchObject({ code: 'database_in_use' });
    await succeed(at, 'rotation', 'start', 'master');
    const token = at.write('web-2.token', await at.addHost('web-2'));
    // Leaves the last commits in the WAL.
    await at.hub().kill('SIGKILL');

    await succeed(at, 'hub', 'migrate-database', '--dir', dir, ...flags);
    await expect(backUpHub(join(dir, 'backup'), { dir })).rejects.toMatchObject({ code: 'database_migrated' });
    await at.startHub(...flags);
    at.startAgent('web-2', '--join', token);
    for (const host of ['web-1', 'web-2'])
      await at.waitUntil(`${host} has version 2`, async () => (await at.host(host)).proven['master']?.version === 2);
  });

  it('gets a second replica, which takes over', async () => {
    const at = fleet();
    await expect(addHubReplica(storageOf('hub'))).rejects.toMatchObject({ code: 'hub_exists' });
    const { dir, kekFile } = storageOf('second');
    const where = ['--dir', dir, '--kek-file', kekFile, ...flags];
    await succeed(at, 'hub', 'add-replica', ...where);
    await at.hub().kill('SIGTERM');

    const args = ['hub', 'start', ...where, '--metrics', '127.0.0.1:0', '--heartbeat', '200ms'];
    const second = startChild({ name: 'second', args, recorder: at.recorder });
    onTestFinished(async () => void (await second.kill()));
    const hubRoot = join(dir, 'hub-root.json');
    await at.waitUntil('it has started', async () => existsSync(hubRoot) && second.stderr().includes('is listening'));
    expect(readHubRootFile({ ...at, files: { ...at.files, hubRoot } })).toEqual(readHubRootFile(at));
    await succeed(at, 'host', 'suspend', 'web-2', '--hub', `unix:${dir}/operator.sock`);
    await expectAccepted(at, ['web-1']);
  });
});
