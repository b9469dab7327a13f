/** Configuration management overwrites a token file, and a rebuilt machine sends the old token, with real processes. */
import { chmodSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SecretRow } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { exchange } from './harness/exchange.ts';
import { createRecorder } from './harness/recorder.ts';
import { createTokenFleet } from './harness/token-fleet.ts';

it('reports reverted hosts with their owner until they are repaired', { timeout: 180_000 }, async () => {
  const world = await createTokenFleet('1s');
  const { fleet, first } = world;
  onTestFinished(() => fleet.close());
  const reverted = async () => (await fleet.ask<SecretRow>('GET', '/v1/secrets/fleet')).reverted ?? [];
  const claim = async (token: string) => {
    const headers = [
      ['X-Node-Token', token],
      ['X-Rollcall-Host', 'a'],
    ] as const;
    return (await exchange({ port: fleet.port }, { method: 'GET', path: '/v1/whoami', headers }, createRecorder()))
      .status;
  };
  // An agent inspects its token files when it starts, and then only once a minute.
  const restartAgent = async () => {
    await world.agent('c').kill('SIGTERM');
    world.startAgent('c');
  };

  await fleet.rollcall('secret', 'owner', 'fleet', 'site.yml\u001b[2J', '--kind', 'config-management');
  await world.start({ auto: 'to_disable' });
  await world.waitForPhase('observe');
  await world.waitUntilUnblocked();
  await world.advance();
  await world.waitForPhase('done');
  expect(await reverted()).toEqual([]);

  expect(await claim(first)).toBe(401);
  await fleet.hub().kill('SIGTERM');
  await fleet.startHub();
  const link = join(fleet.dir, 'for-callers', 'c');
  chmodSync(join(link, 'send'), 0o600);
  writeFileSync(join(link, 'send'), first);
  await restartAgent();
  await fleet.waitUntil('both hosts are reported', async () => (await reverted()).length === 2);
  expect(await reverted()).toMatchObject([
    { host: 'a', version: 1, had: 2, verified: false },
    { host: 'c', version: 1, had: 2, verified: true, tokenFile: 'callers' },
  ]);
  for (const command of ['secret show fleet', 'host show c', 'rotation status fleet', 'status']) {
    const { stdout } = await fleet.rollcall(...command.split(' '));
    expect(stdout.replaceAll(/\s+/g, ' ')).toContain('The value comes from config-management: site.yml<1b>[2J.');
  }

  expect(await claim(world.tokenToSend('a'))).toBe(200);
  rmSync(link);
  await restartAgent();
  await fleet.waitUntil('both reports have ended', async () => (await reverted()).length === 0);
});
