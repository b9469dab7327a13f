/**
 * Rotates a shared token under faults. `replica-faults.test.ts` and `replica-rotations.timed.test.ts`
 * add the other keys.
 * `database-faults.test.ts` adds PgBouncer, a restart and a failover, and `bench/reconnect.ts` has 5,000 hosts.
 */
import { version } from '@rollcall/protocol';
import { afterAll, expect, it } from 'vitest';
import { type Postgres, startPostgres } from './harness/postgres.ts';
import { createRawHost } from './harness/raw-host.ts';
import { cutOffLeader, killLeaderInEachPhase, nextVersion, shiftClock } from './harness/replica-faults.ts';
import { expectRotated, replicasAt, startTraffic } from './harness/replica-traffic.ts';
import type { Replica } from './harness/replicas.ts';

const postgres = (await startPostgres()) as Postgres;
afterAll(() => void postgres?.process.stdin?.end());

const crowd = Array.from({ length: 100 }, (_, n) => `crowd-${n}`);

/** Each host opens its own TLS connection. */
async function expectCrowdServed(at: Replica, tokens: readonly string[]): Promise<void> {
  const answers = crowd.map((id, n) => createRawHost(at, id, new Uint8Array(), tokens[n]).heartbeat({ hostKey: null }));
  expect((await Promise.all(answers)).map(({ status }) => status)).toEqual(crowd.map(() => 200));
}

// Skipped where PostgreSQL is not installed.
it.skipIf(postgres === undefined)(
  'replicas with different versions and clocks refuse no valid request when one is killed or loses the database',
  { timeout: 300_000 },
  async () => {
    const { hubNodeArgs, hubEnv } = shiftClock(2);
    const traffic = await startTraffic(postgres, { b: { hubNodeArgs: [...hubNodeArgs, ...nextVersion], hubEnv } });
    const { a, b, token } = traffic;
    expect(await replicasAt(a)).toMatchObject([{ version }, { version: '99.0.0' }]);
    const first = token();
    await killLeaderInEachPhase(traffic);

    const second = token();
    const tokens: string[] = [];
    await cutOffLeader(traffic, async (other) => {
      for (const id of crowd) tokens.push(await other.addHost(id, { token: true }));
      await expectCrowdServed(other, tokens);
    });
    // One of the two has only just learned of these hosts.
    for (const at of [a, b]) await expectCrowdServed(at, tokens);
    await expectRotated(traffic, first, second);
  },
);
