/** Rotates the hub key and the hub's TLS key under a running fleet. The tests run in order. */
import { readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { HubKeysAnswer, HubStatusAnswer, OperatorToken } from '@rollcall/protocol';
import { beforeAll, expect, it } from 'vitest';
import { readHubRootFile } from './harness/fleet.ts';
import { expectAccepted, rotateMaster, succeed } from './harness/operations.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--operators', '127.0.0.1:0', '--heartbeat', '200ms'] });
const old = { token: '', hubRootFile: '' };
const backupArgs = () => [join(fleet().dir, 'old.backup'), '--dir', dirname(fleet().files.database)];
const status = () => fleet().ask<HubStatusAnswer>('GET', '/v1/status');
const results = async (host: string) => Object.keys((await fleet().agentStatus(host)).heartbeats);

async function createAndSign(...flags: readonly string[]): Promise<string> {
  const at = fleet();
  const [publicKey = ''] = /\w{64}(?=\n$)/.exec(await succeed(at, 'hub-key', 'request')) ?? [];
  return (await succeed(at, 'hub-key', 'sign', publicKey, '--root-key-file', at.files.offlineKey, ...flags)).trim();
}

async function announce(serial: number): Promise<string> {
  const signature = await createAndSign('--serial', String(serial));
  await fleet().waitUntil(
    'the host knows the key',
    async () => !(await fleet().ask<HubKeysAnswer>('GET', '/v1/hub-keys')).blockers.includes('awake'),
  );
  return signature;
}

beforeAll(async () => {
  await fleet().joinAgent('awake');
  old.token = fleet().write('late.token', await fleet().addHost('late'));
  old.hubRootFile = fleet().write('old-hub-root.json', readFileSync(fleet().files.hubRoot));
});

it('a join token from before a rotation still works', async () => {
  const at = fleet();
  await succeed(at, 'hub-key', 'rotate', await announce(2));
  at.startAgent('late', '--join', old.token);
  await expectAccepted(at, ['awake', 'late']);
});

it('no request fails, and a host that slept through two rotations returns by itself', async () => {
  const at = fleet();
  await (await at.joinAgent('asleep')).kill('SIGKILL');
  // The stopped host counts as online for another 30 seconds.
  for (const serial of [3, 4]) await succeed(at, 'hub-key', 'rotate', await announce(serial), '--now');
  at.startAgent('asleep');
  await expectAccepted(at, ['asleep']);
  await rotateMaster(at, ['awake', 'late', 'asleep']);
  expect([await results('awake'), await results('asleep')]).toEqual([['ok'], ['ok']]);
  expect(readHubRootFile(at).serial).toBe(4);
});

it('a remote operator with the old hub-root file connects, unless the file rules out the signing key', async () => {
  const at = fleet();
  const { token } = await at.ask<OperatorToken>('POST', '/v1/operators', { name: 'ada', role: 'viewer' });
  const remote = [
    '--hub',
    `https://${(await status()).operatorsAddress}`,
    '--operator-token-file',
    at.write('ada', token),
  ];
  const run = (file: string) => at.rollcall('hub-key', 'show', ...remote, '--hub-root-file', file);
  expect(await run(old.hubRootFile)).toMatchObject({ code: 0, stderr: expect.stringContaining('old keys') });
  const newer = at.write(
    'newer.json',
    JSON.stringify({ ...JSON.parse(readFileSync(old.hubRootFile, 'utf8')), serial: 5 }),
  );
  expect(await run(newer)).toMatchObject({ code: 1, stderr: expect.stringContaining('did not prove') });
});

it('a restore keeps the new keys; without the trust record, hosts reject the old ones until the root signs others', async () => {
  const at = fleet();
  await succeed(at, 'hub', 'backup', ...backupArgs());
  await succeed(at, 'hub-key', 'rotate', await announce(5), '--now');
  for (const _ of ['in flight', 'with the new keys']) await expectAccepted(at, ['awake']);
  const restore = async (...lost: readonly string[]) => {
    await at.hub().kill('SIGKILL');
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${at.files.database}${suffix}`, { force: true });
    for (const file of lost) rmSync(file);
    await succeed(at, 'hub', 'restore', ...backupArgs(), '--backup-only');
    await at.startHub();
    await at.ask('POST', '/v1/restore');
  };
  await restore();
  await expectAccepted(at, ['awake']);

  await restore(`${at.dir}/hub/trust-record.json`);
  await at.waitUntil('the hub is rejected', async () => (await results('awake')).includes('hub_untrusted'));
  expect((await at.host('awake')).fresh).toBe(false);

  await succeed(at, 'hub-key', 'rotate', await createAndSign('--serial', '6'), '--now');
  await at.waitUntil('the host is back', async () => (await at.host('awake')).fresh, { withinMs: 70_000 });
  expect((await status()).checks.filter(({ ok }) => !ok)).toEqual([]);
}, 120_000);
