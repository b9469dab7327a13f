/** Loses the database and the trust record under traffic, and follows the documented way forward. */

import { readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { SecretRow } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { succeed } from './harness/operations.ts';
import { firstOf } from './harness/sweep.ts';
import { acceptedBy, refusedOf, startCallers } from './harness/token-callers.ts';
import { createTokenFleet, hosts, listening, type TokenFleet, type VerifierName } from './harness/token-fleet.ts';

async function rotate(world: TokenFleet): Promise<void> {
  await world.start({ auto: 'to_disable' });
  await world.waitForPhase('observe');
  await world.waitUntilUnblocked();
  await world.advance();
  await world.waitForPhase('done');
}

/** Leaves the hosts with two different tokens: `c` is stopped before its turn. */
async function switchSomeHosts(world: TokenFleet): Promise<void> {
  await rotate(world);
  await world.start();
  await world.waitUntilUnblocked();
  await world.agent('c').kill('SIGTERM');
  await world.advance();
  await world.fleet.waitUntil('a has switched', async () => world.tokenToSend('a') === world.newest('a'));
}

async function backUpDuringRotation(world: TokenFleet, backUp: () => Promise<unknown>): Promise<void> {
  await world.start();
  await world.waitUntilUnblocked();
  await backUp();
  await world.advance();
  for (const phase of ['switch', 'observe'] as const) {
    await world.waitForPhase(phase);
    await world.waitUntilUnblocked();
    await world.advance();
  }
  await world.waitForPhase('done');
}

/** Only a backup with these rows makes the restored hub require certificates. The hub writes them with a delay. */
function countMtlsHosts(file: string): unknown {
  const database = new DatabaseSync(file, { readOnly: true });
  try {
    return database.prepare('select count(certificate_expires_at) as hosts from liveness').get()?.['hosts'];
  } finally {
    database.close();
  }
}

it.each(
  firstOf([
    { lost: 'one and a half rotations', act: switchSomeHosts, highest: 3, isSwitching: true },
    { lost: 'a whole rotation', act: rotate, highest: 2, isSwitching: false },
    { lost: 'a rotation and all certificates', act: rotate, highest: 2, isSwitching: false, losesCertificates: true },
    { lost: 'a rotation, but not the trust record', act: rotate, highest: 2, isSwitching: false, keepsRecord: true },
    { lost: 'the end of a rotation', act: backUpDuringRotation, highest: 2, isSwitching: false },
  ]),
)('rejects no valid request after the hub has lost $lost', { timeout: 180_000 }, async (row) => {
  const world = await createTokenFleet('1s');
  const { fleet } = world;
  onTestFinished(() => fleet.close());
  const dir = dirname(fleet.files.database);
  const backup = join(fleet.dir, 'night.backup');
  const backUp = () => {
    rmSync(backup, { force: true });
    return succeed(fleet, 'hub', 'backup', backup, '--dir', dir);
  };
  const callAll = (verifiers: readonly VerifierName[]) => {
    const tokens = Object.fromEntries(hosts.map((host) => [host, () => world.tokenToSend(host)]));
    const targets = verifiers.map((name) => ({ name, ask: (token: string) => world.ask(name, token) }));
    const callers = startCallers(tokens, targets, 200);
    onTestFinished(async () => void (await callers.stop()));
    return callers;
  };
  const show = () => fleet.ask<SecretRow>('GET', '/v1/secrets/fleet');
  const ahead = async () => (await show()).ahead ?? [];

  await fleet.waitUntil('all hosts have used mTLS', async () => countMtlsHosts(fleet.files.database) === hosts.length);
  await backUp();
  await row.act(world, backUp);
  const toHosts = callAll(listening);
  await fleet.hub().kill('SIGKILL');
  for (const suffix of ['', '-wal', '-shm']) rmSync(`${fleet.files.database}${suffix}`, { force: true });
  rmSync(join(dir, 'trust-record.json.checkpoint'), { force: true });
  if (row.keepsRecord !== true) rmSync(join(dir, 'trust-record.json'));
  await succeed(fleet, 'hub', 'restore', backup, '--dir', dir);
  if (row.losesCertificates === true) {
    // As if the hosts had renewed their certificates since the backup.
    const database = new DatabaseSync(fleet.files.database);
    expect(database.prepare("delete from certificates where use = 'client'").run().changes).toBeGreaterThan(0);
    database.close();
  }
  await fleet.startHub();
  if (row.isSwitching) world.startAgent('c');
  await fleet.waitUntil('all hosts are ahead', async () => (await ahead()).length === 3, { withinMs: 60_000 });
  await succeed(fleet, 'hub', 'accept-restore', '--yes');
  expect(world.tokenToSend('c') !== world.tokenToSend('a')).toBe(row.isSwitching);
  expect((await fleet.rollcall('hub', 'status')).stdout).toContain('hosts_ahead');
  expect((await fleet.rollcall('secret', 'show', 'fleet')).stdout).toContain('a, b, c');
  expect(await fleet.metrics()).toContain('rollcall_hosts_ahead{secret="fleet"} 3');

  await fleet.waitUntil('the hub suggests adopting', async () => (await show()).isMajorityAhead === true);
  const tokensOfA = readFileSync(join(fleet.dir, 'for-callers', 'a', 'tokens.json'), 'utf8');
  const wrong = fleet.write(
    'wrong.json',
    tokensOfA.replace(world.tokenToSend('a'), 'a-token-that-no-host-has-ever-had'),
  );
  expect((await fleet.rollcall('secret', 'adopt', 'fleet', '--file', wrong)).stderr).toContain(
    row.act === backUpDuringRotation ? 'tokens_mismatch' : 'tokens_unconfirmed',
  );
  await succeed(fleet, 'secret', 'adopt', 'fleet', '--file', fleet.write('tokens.json', tokensOfA), '--yes');
  const toHub = callAll(['hub']);
  await fleet.waitUntil('all hosts send one token', async () => new Set(hosts.map(world.tokenToSend)).size === 1);
  expect([await ahead(), await world.ask('hub', world.first)]).toEqual([[], 401]);
  if (row.isSwitching) await succeed(fleet, 'secret', 'disable', 'fleet', '--version', '2', '--yes');

  await rotate(world);
  const { from, to } = (await world.rotation()).rotation;
  expect(from).toBe(row.highest);
  expect(to).toBeGreaterThan(row.highest);
  const calls = [...(await toHosts.stop()), ...(await toHub.stop())];
  expect(refusedOf(calls)).toEqual([]);
  for (const verifier of ['hub', ...listening]) expect(acceptedBy(calls, verifier)).toBeGreaterThan(10);
});
