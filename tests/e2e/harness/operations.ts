/** Steps that the tests of backups and upgrades share. */
import { expect } from 'vitest';
import type { Fleet } from './fleet.ts';

/** Runs a command that must succeed, and returns its output. */
export async function succeed(at: Fleet, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await at.rollcall(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

/** Waits for another accepted heartbeat of each host, and checks that the hub has never rejected one. */
export async function expectAccepted(at: Fleet, hosts: readonly string[]): Promise<void> {
  for (const host of hosts) {
    const counts = async () => (await at.agentStatus(host)).heartbeats;
    const before = (await at.waitUntil(`${host} is running`, counts))['ok'] ?? 0;
    await at.waitUntil(`${host} is accepted`, async () => ((await counts())['ok'] ?? 0) > before, { withinMs: 60_000 });
    expect(Object.keys(await counts()).filter((result) => result !== 'unreachable')).toEqual(['ok']);
  }
}

/** Rotates the master key, and retires the old version. */
export async function rotateMaster(
  at: Fleet,
  hosts: readonly string[],
  exclude: readonly string[] = [],
): Promise<void> {
  const { rotation } = await at.ask<{ rotation: { to: number } }>('POST', '/v1/rotations', {
    secret: 'master',
    exclude,
  });
  for (const host of hosts) {
    await at.waitUntil(
      `${host} has switched`,
      async () => (await at.host(host)).proven['master']?.version === rotation.to,
    );
  }
  await at.waitUntil(
    'the rotation is done',
    async () => {
      const isDone = (await at.rotation()).rotation.phase === 'done';
      if (!isDone) await at.ask('POST', '/v1/rotations/master/retire', { now: true, exclude });
      return isDone;
    },
    { refusals: ['would_strand', 'no_previous_version'] },
  );
}
