/** A hub that keeps everything in PostgreSQL: init, joining, rotations and restarts work as on SQLite. */
import { existsSync } from 'node:fs';
import type { Examination } from '@rollcall/protocol';
import { afterAll, describe, expect, it } from 'vitest';
import { startPostgres } from './harness/postgres.ts';
import { scanForSecrets } from './harness/secret-scan.ts';
import { useFleet } from './harness/use-fleet.ts';

const postgres = await startPostgres();
afterAll(() => void postgres?.process.stdin?.end());

// Skipped where PostgreSQL is not installed.
describe.skipIf(postgres === undefined)('a hub on PostgreSQL', () => {
  const { url = '', passwordFile = '', password = '' } = postgres ?? {};
  const databaseFlags = ['--database', url, '--database-password-file', passwordFile];
  const fleet = useFleet({ databaseFlags });

  it('lets an agent join, rotates the master key, and continues after a restart', async () => {
    const at = fleet();
    expect(existsSync(at.files.database)).toBe(false);
    await at.joinAgent('web-1');
    expect((await at.rollcall('rotation', 'start', 'master')).code).toBe(0);
    await at.waitUntil(
      'web-1 has proven version 2',
      async () => (await at.host('web-1')).proven['master']?.version === 2,
    );

    await at.hub().kill('SIGKILL');
    await at.startHub();
    expect((await at.host('web-1')).proven['master']?.version).toBe(2);
    const before = (await at.agentStatus('web-1')).heartbeats['ok'] ?? 0;
    await at.waitUntil(
      'the hub accepts heartbeats of web-1 again',
      async () => ((await at.agentStatus('web-1')).heartbeats['ok'] ?? 0) > before,
    );
  });

  it('can be checked by doctor while running or stopped', async () => {
    const at = fleet();
    const examine = async () => {
      const run = await at.rollcall('doctor', '--dir', `${at.dir}/hub`, ...databaseFlags, '--json');
      return run.json<{ findings: Examination['findings'] }>().findings.map(({ code }) => code);
    };
    expect(await examine()).toEqual(['offline_key_present']);
    await at.hub().kill('SIGTERM');
    expect(await examine()).toEqual(['offline_key_present']);
    await at.startHub();
  });

  it('is not created twice', async () => {
    const at = fleet();
    const other = ['--dir', `${at.dir}/other`, '--json'];
    const made = await at.rollcall('hub', 'init', ...other, ...databaseFlags);
    expect(made.json()).toMatchObject({ error: { code: 'hub_exists', details: { path: url } } });
    expect(existsSync(`${at.dir}/other.kek`)).toBe(false);
  });

  it('rejects a password in the URL without echoing it', async () => {
    const at = fleet();
    const init = (database: string) => at.rollcall('hub', 'init', '--dir', `${at.dir}/other`, '--database', database);
    for (const wrong of [
      'postgres://u:hunter2@h/d',
      'postgres://u:hunter/2@h/d',
      'postgres://u@h/d?password=hunter2',
    ]) {
      const run = await init(wrong);
      expect([run.code, run.stderr]).toEqual([2, expect.stringContaining('database_password_file')]);
      expect(run.stdout + run.stderr).not.toContain('hunter');
    }
    const refused = await init(url);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('database_unreadable')]);
    expect(scanForSecrets(at.recorder.all(), [{ name: 'password', bytes: Buffer.from(password) }])).toEqual([]);
  });
});
