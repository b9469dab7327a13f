/** Restores only a backup, and changes a shared token before the agents are back. */
import { readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { succeed } from './harness/operations.ts';
import { acceptedBy, refusedOf, startCallers } from './harness/token-callers.ts';
import { createTokenFleet, hosts, type TokenFleet } from './harness/token-fleet.ts';

async function rotate(world: TokenFleet): Promise<void> {
  await world.start({ batch: hosts.length });
  for (const phase of ['accept', 'switch', 'observe'] as const) {
    await world.waitForPhase(phase);
    await world.waitUntilUnblocked();
    await world.advance();
  }
  await world.waitForPhase('done');
}

/** Loses the second of two rotations, and leaves all agents stopped. */
async function restoreFleet(): Promise<TokenFleet> {
  const world = await createTokenFleet('1s');
  const { fleet } = world;
  onTestFinished(() => fleet.close());
  const dir = dirname(fleet.files.database);
  const backup = join(fleet.dir, 'night.backup');
  await rotate(world);
  await succeed(fleet, 'hub', 'backup', backup, '--dir', dir);
  await rotate(world);
  await Promise.all(hosts.map((host) => world.agent(host).kill('SIGTERM')));
  await fleet.hub().kill('SIGKILL');
  for (const suffix of ['', '-wal', '-shm']) rmSync(`${fleet.files.database}${suffix}`, { force: true });
  for (const suffix of ['', '.checkpoint']) rmSync(join(dir, `trust-record.json${suffix}`), { force: true });
  await succeed(fleet, 'hub', 'restore', backup, '--dir', dir);
  await fleet.startHub();
  await succeed(fleet, 'hub', 'accept-restore', '--yes');
  return world;
}

async function expectRefusal({ fleet }: TokenFleet, command: string): Promise<void> {
  expect(await fleet.rollcall(...command.split(' '))).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('hosts_unreported'),
  });
}

it('moves no host back before it has reported, and rotates after an adoption', { timeout: 180_000 }, async () => {
  const world = await restoreFleet();
  const { fleet } = world;
  const fileOf = (host: string, name: string) => join(fleet.dir, 'for-callers', host, name);
  // Programs that check the `accept` file keep running while their agent is down.
  const programs = hosts.map((name) => ({
    name,
    ask: async (token: string) =>
      readFileSync(fileOf(name, 'accept'), 'utf8').split('\n').includes(token) ? 200 : 401,
  }));
  const callers = startCallers(
    Object.fromEntries(hosts.map((host) => [host, () => world.tokenToSend(host)])),
    programs,
  );
  onTestFinished(async () => void (await callers.stop()));

  await fleet.addHost('d');
  await expectRefusal(world, 'rotation start fleet --auto all');
  await expectRefusal(world, 'rotation rehearse fleet');
  await expectRefusal(world, 'secret enable fleet --version 1 --for 1h');
  await expectRefusal(world, 'secret assign fleet d');
  await succeed(fleet, 'secret', 'destroy', 'fleet', '--version', '1', '--yes');
  expect((await fleet.rollcall('secret', 'show', 'fleet')).stdout).toContain('was restored: a, b, c');

  const before = world.tokenToSend('a');
  world.startAgent('a');
  world.startAgent('b');
  const adopt = () =>
    fleet.rollcall(
      'secret',
      'adopt',
      'fleet',
      '--file',
      fleet.write('tokens.json', readFileSync(fileOf('a', 'tokens.json'), 'utf8')),
      '--yes',
    );
  const waitsForReport = async () => (await adopt()).stderr.includes('hosts_unreported');
  await fleet.waitUntil('most hosts confirm the token', waitsForReport, { withinMs: 90_000 });
  world.startAgent('c');
  await fleet.waitUntil('the hub adopts the token', async () => (await adopt()).code === 0, { withinMs: 90_000 });
  await rotate(world);
  expect(world.tokenToSend('a')).not.toBe(before);
  const calls = await callers.stop();
  expect(refusedOf(calls)).toEqual([]);
  for (const host of hosts) expect(acceptedBy(calls, host)).toBeGreaterThan(10);
});
