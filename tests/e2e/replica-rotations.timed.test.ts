/**
 * Rotations while a load balancer moves the agents between two replicas that differ in clock or version. The balancer
 * closes each connection after 1.5 seconds, so a certificate request that takes longer on a busy machine never succeeds.
 */

import { type HubKeysAnswer, version } from '@rollcall/protocol';
import { afterAll, describe, expect, it } from 'vitest';
import { readHubRootFile } from './harness/fleet.ts';
import { rotateMaster, succeed } from './harness/operations.ts';
import { type Postgres, startPostgres } from './harness/postgres.ts';
import { nextVersion, shiftClock } from './harness/replica-faults.ts';
import { expectRotated, hosts, replicasAt, startTraffic, type Traffic } from './harness/replica-traffic.ts';
import { sweepsAll } from './harness/sweep.ts';

const postgres = (await startPostgres()) as Postgres;
afterAll(() => void postgres?.process.stdin?.end());

/** Consecutive steps go to different replicas. */
async function rotateEverything(traffic: Traffic): Promise<void> {
  const { a, b, until, advanceTo } = traffic;
  const old = traffic.token();
  await a.ask('POST', '/v1/rotations', { secret: 'fleet' });
  await advanceTo(b, 'fleet', 'observe');
  await advanceTo(a, 'fleet', 'done');
  await rotateMaster(b, hosts);

  const request = a.write('request.pem', await succeed(a, 'authority', 'request'));
  const chain = await succeed(a, 'authority', 'sign', request, '--root', `${a.files.offlineKey}.ca.pem`);
  await succeed(b, 'authority', 'rotate', b.write('chain.pem', chain));
  await advanceTo(a, 'authority', 'done');

  const [publicKey = ''] = /\w{64}(?=\n$)/.exec(await succeed(a, 'hub-key', 'request')) ?? [];
  const signature = await succeed(
    a,
    'hub-key',
    'sign',
    publicKey,
    '--root-key-file',
    a.files.offlineKey,
    '--serial',
    '2',
  );
  await until('all know the next key', async () => {
    // Until `b` has loaded the pending keys, it lists no blockers either.
    const { pending, blockers } = await b.ask<HubKeysAnswer>('GET', '/v1/hub-keys');
    return pending !== null && blockers.length === 0;
  });
  await succeed(b, 'hub-key', 'rotate', signature.trim());
  await until('both replicas use the key', () => [a, b].every((at) => readHubRootFile(at).serial === 2));
  await rotateMaster(a, hosts);
  await expectRotated(traffic, old);
}

// Skipped where PostgreSQL is not installed.
describe.skipIf(postgres === undefined)('balanced replicas refuse no valid request', { timeout: 300_000 }, () => {
  it.each(sweepsAll ? [-2, 0, 2] : [-2])(
    'when one runs the next version and its clock is off by %i minutes',
    async (minutes) => {
      const { hubNodeArgs, hubEnv } = shiftClock(minutes);
      const traffic = await startTraffic(postgres, {
        isBalanced: true,
        b: { hubNodeArgs: [...hubNodeArgs, ...nextVersion], hubEnv },
      });
      const { a } = traffic;
      expect(await replicasAt(a)).toMatchObject([{ version }, { version: '99.0.0' }]);
      await postgres.query('select region from updates', a.database);
      await rotateEverything(traffic);
      await a.hub().kill('SIGTERM');
      await a.startHub();
      await traffic.expectServed();
    },
  );
});
