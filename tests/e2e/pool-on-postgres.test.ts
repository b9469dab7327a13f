/** The life of an ephemeral host, with a real agent and PostgreSQL. */
import type { PoolRow, PoolTokenAnswer } from '@rollcall/protocol';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { createFleet } from './harness/fleet.ts';
import { startPostgres } from './harness/postgres.ts';

const postgres = await startPostgres();
afterAll(() => void postgres?.process.stdin?.end());

// Skipped without PostgreSQL.
it.skipIf(postgres === undefined)(
  'a host joins, expires, returns by its key, and leaves at SIGTERM',
  { timeout: 200_000 },
  async () => {
    const fleet = await createFleet({
      databaseFlags: ['--database', postgres?.url ?? '', '--database-password-file', postgres?.passwordFile ?? ''],
    });
    onTestFinished(fleet.close);
    const members = async () => (await fleet.ask<PoolRow>('GET', '/v1/pools/ci')).members;
    const isOnline = async () => (await fleet.host('runner')).authMethod === 'mtls';
    await fleet.ask('POST', '/v1/pools', { name: 'ci', expireAfterMs: 600_000 });
    const { token } = await fleet.ask<PoolTokenAnswer>('POST', '/v1/pools/ci/token', {});
    const agent = fleet.startAgent(
      'runner',
      '--host',
      'runner',
      '--join',
      fleet.write('token', token),
      '--leave-on-stop',
      'true',
    );
    await fleet.waitUntil('the host is online', isOnline);

    process.kill(agent.pid, 'SIGSTOP');
    await fleet.waitUntil(
      'the host has expired',
      async () => (await fleet.ask<{ expired: string[] }>('POST', '/v1/pools/ci/expire')).expired.includes('runner'),
      { everyMs: 500 },
    );
    expect(await members()).toBe(0);
    process.kill(agent.pid, 'SIGCONT');
    await fleet.waitUntil('the host has returned', isOnline);

    expect((await agent.kill('SIGTERM')).code).toBe(0);
    expect(await members()).toBe(0);
    expect(agent.stderr()).toContain('the host has left the fleet');
    expect(fleet.hub().stderr()).not.toContain('a job failed');
    await fleet.ask('POST', '/v1/pools/ci/remove');
  },
);
