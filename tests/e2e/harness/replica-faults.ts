/** Faults that the short and the long tests of replicas share. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { exchange } from './exchange.ts';
import { replicasAt, rotationAt, statusOf, type Traffic, tokenPhases } from './replica-traffic.ts';
import type { Replica } from './replicas.ts';

const preload = (file: string) => ['--import', new URL(file, import.meta.url).href];

/** Node arguments that turn a hub into version 99.0.0, which has one more migration. */
export const nextVersion: readonly string[] = [
  ...preload('other-version.mjs?99.0.0'),
  ...preload('next-migration.mjs'),
];

export function shiftClock(minutes: number): { hubNodeArgs: string[]; hubEnv: Record<string, string> } {
  const dir = mkdtempSync(join(tmpdir(), 'rc-clock-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'shift'), String(minutes * 60_000));
  return { hubNodeArgs: preload('shifted-clock.mjs'), hubEnv: { CLOCK_SHIFT: join(dir, 'shift') } };
}

export function findLeader({ a, b, until }: Traffic): Promise<Replica> {
  return until('a replica leads', async () => {
    if ((await replicasAt(a))[0]?.leader) return a;
    return (await replicasAt(b))[0]?.leader && b;
  });
}

/** Rotates the shared token. */
export async function killLeaderInEachPhase(traffic: Traffic): Promise<void> {
  const { b, advanceTo } = traffic;
  await b.ask('POST', '/v1/rotations', { secret: 'fleet' });
  for (const phase of tokenPhases) {
    const leader = await findLeader(traffic);
    await advanceTo(leader, 'fleet', phase);
    await leader.hub().kill('SIGKILL');
    await leader.startHub();
  }
  await advanceTo(b, 'fleet', 'done');
}

/** Rotates the shared token while hosts can reach the leader, but the leader cannot reach the database. */
export async function cutOffLeader(traffic: Traffic, meanwhile: (other: Replica) => Promise<unknown>): Promise<void> {
  const { a, b, until, advanceTo, token } = traffic;
  const old = token();
  const leader = await findLeader(traffic);
  const other = leader === a ? b : a;
  const readiness = async () =>
    (await exchange({ port: leader.port }, { method: 'GET', path: '/readyz' }, leader.recorder)).status;
  await until('the leader is ready', async () => (await readiness()) === 200);
  leader.link.cut();
  await until('the rotation starts', () => other.ask('POST', '/v1/rotations', { secret: 'fleet' }));
  await until('the rotation waits for the former leader', async () =>
    (await rotationAt(other, 'fleet')).blockers.some(({ who }) => who.startsWith('replica:')),
  );
  await Promise.all([advanceTo(other, 'fleet', 'done'), meanwhile(other)]);
  expect(await Promise.all([readiness(), statusOf(leader, old), statusOf(leader, token())])).toEqual([503, 503, 503]);

  leader.link.reconnect();
  await until('the former leader is ready', async () => (await readiness()) === 200);
}
