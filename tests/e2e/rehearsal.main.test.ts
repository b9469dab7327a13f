/** Rehearsals with real processes, while every host calls every verifier. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { RehearsalReport } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { refusedOf, startCallers } from './harness/token-callers.ts';
import { createTokenFleet, hosts, verifierNames } from './harness/token-fleet.ts';

it('finds a program that does not reload, then a forgotten cron job, and refuses no request', {
  timeout: 180_000,
}, async () => {
  const world = await createTokenFleet('1s');
  const { fleet, first } = world;
  onTestFinished(fleet.close);
  const rehearse = async (...flags: readonly string[]) => {
    const ran = await fleet.rollcall('rotation', 'rehearse', 'fleet', '--json', ...flags);
    expect(ran.code, ran.stderr).toBe(3);
    return ran.json<RehearsalReport>();
  };

  // The program on host c fails to reload while this file exists.
  const broken = fleet.write('broken', '');
  const path = join(fleet.dir, 'for-callers', 'c');
  const tokenFile = { name: 'callers', path, secret: 'fleet', reload_command: ['/usr/bin/test', '!', '-e', broken] };
  fleet.write('c.yaml', JSON.stringify({ token_files: [tokenFile] }));
  await world.agent('c').kill('SIGTERM');
  world.startAgent('c');
  await fleet.waitUntil('c is back', async () => (await fleet.agentStatus('c')).lastAnswerAt !== null);

  const targets = (userAgent: string) =>
    verifierNames.map((name) => ({ name, ask: (token: string) => world.ask(name, token, { userAgent }) }));
  const tokens = Object.fromEntries(hosts.map((host) => [host, () => world.tokenToSend(host)]));
  const valid = startCallers(tokens, targets('host'), 200);
  const cron = startCallers({ cron: () => first }, targets('cron-job').slice(-1), 200);

  const blocked = await rehearse('--phase-timeout', '3s');
  expect(blocked).toMatchObject({ outcome: 'blocked', rotation: { phase: 'rolled_back' } });
  expect(blocked.findings).toContainEqual(
    expect.objectContaining({ phase: 'accept', who: 'c', code: 'token_file_not_reloaded', tokenFile: 'callers' }),
  );

  rmSync(broken);
  const completed = await rehearse('--observe', '2s');
  expect(completed).toMatchObject({ outcome: 'completed', rotation: { phase: 'rolled_back' } });
  expect(completed.findings).toMatchObject([{ who: 'b', code: 'old_version_used', userAgent: 'cron-job' }]);

  expect(hosts.map(world.tokenToSend)).toEqual([first, first, first]);
  expect([refusedOf(await valid.stop()), refusedOf(await cron.stop())]).toEqual([[], []]);
  const { stdout } = await fleet.rollcall('rotation', 'rehearsals');
  expect(stdout).toMatch(
    new RegExp(`${completed.rotation.id} +fleet +1 finding.*\n${blocked.rotation.id} +fleet +blocked`),
  );
});
