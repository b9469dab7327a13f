/** Recovery, host key rotation and copied disks, with real agents. */
import { cpSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { AuditRecord } from '@rollcall/protocol';
import { it, type TestContext } from 'vitest';
import { createFleet, type Fleet } from './harness/fleet.ts';
import { expectAccepted, rotateMaster, succeed } from './harness/operations.ts';

/** `web` has joined and is stopped. `copy` is a copy of its state. */
async function setUp({ onTestFinished }: TestContext, ...flags: readonly string[]): Promise<Fleet> {
  const at = await createFleet({ hubFlags: ['--heartbeat', '500ms', ...flags] });
  onTestFinished(at.close);
  await joinAndCopy(at, 'web', 'copy');
  return at;
}

async function joinAndCopy(at: Fleet, host: string, copy: string): Promise<void> {
  await (await at.joinAgent(host)).kill();
  cpSync(at.stateOf(host), at.stateOf(copy), { recursive: true, filter: (path) => !/sock$|lock-/.test(path) });
}

const recorded = async (at: Fleet, action: string) =>
  (await at.ask<{ records: AuditRecord[] }>('GET', `/v1/audit?action=${action}`)).records.length;

const hasProblem = (at: Fleet, state: string, wanted: string) =>
  at.waitUntil(wanted, async () => (await at.agentStatus(state)).problems.some(({ code }) => code === wanted));

const uses = (at: Fleet, version: number) =>
  at.waitUntil(`web uses version ${version}`, async () => (await at.host('web')).proven['master']?.version === version);

const hasRotated = (at: Fleet) =>
  at.waitUntil('the key is rotated', async () => (await recorded(at, 'pin.rotated')) > 0);

it.concurrent('a host that was offline for three versions and two hub keys recovers once, and a copy of it is detected', async (test) => {
  const at = await setUp(test);
  await at.joinAgent('awake');
  for (const _version of [2, 3, 4]) await rotateMaster(at, ['awake'], ['web']);
  for (const serial of ['2', '3']) {
    const [key = ''] = /\w{64}(?=\n$)/.exec(await succeed(at, 'hub-key', 'request')) ?? [];
    const signed = await succeed(
      at,
      'hub-key',
      'sign',
      key,
      '--root-key-file',
      at.files.offlineKey,
      '--serial',
      serial,
    );
    await succeed(at, 'hub-key', 'rotate', signed.trim(), '--now');
  }
  await succeed(at, 'auth-method', 'deny', 'host-token', '--host', 'web', '--reason', 'it must return with mTLS');
  at.startAgent('web');
  await uses(at, 4);
  test.expect(await at.host('web')).toMatchObject({ incarnation: 1, authMethod: 'mtls', flags: [] });

  const copy = at.startAgent('copy');
  await hasProblem(at, 'copy', 'recovery_needs_approval');
  await copy.kill();
  test.expect(await recorded(at, 'host.recovered')).toBe(1);
  test.expect(await succeed(at, 'pin', 'show', 'web')).toContain('rollcall pin rotate web --unfreeze');
  await succeed(at, 'pin', 'rotate', 'web', '--unfreeze');
  await hasRotated(at);
  test.expect(await at.host('web')).toMatchObject({ pending: false, flags: [] });
});

it.concurrent('with `recovery: operator` a host waits for approval, and a rejoin or a new key locks out a copy', {
  timeout: 360_000,
}, async (test) => {
  const at = await setUp(test, '--recovery', 'operator');
  await joinAndCopy(at, 'awake', 'stolen');
  at.startAgent('awake');
  await rotateMaster(at, ['awake'], ['web']);
  const web = at.startAgent('web');
  await hasProblem(at, 'web', 'recovery_needs_approval');
  test.expect((await at.rollcall('status')).stdout).toContain('recoveries');
  await succeed(at, 'host', 'recover', 'web');
  await uses(at, 2);

  await web.kill();
  const { token } = await at.ask<{ token: string }>('POST', '/v1/hosts/web/rejoin', {});
  at.startAgent('web', '--join', at.write('again', token));
  await at.waitUntil('web has rejoined', async () => (await at.host('web')).incarnation === 2);
  at.startAgent('copy');
  await hasProblem(at, 'copy', 'challenge_unopenable');

  // This copy is of a host that stayed online.
  at.startAgent('stolen');
  await at.waitUntil('the copy is reported', async () => (await at.host('awake')).flags.includes('copied_disk'));
  const shown = await succeed(at, 'pin', 'show', 'awake');
  test.expect(shown).toContain('rollcall host evict awake');
  test.expect(shown).not.toContain('rollcall host recover');
  await succeed(at, 'pin', 'rotate', 'awake');
  await hasRotated(at);
  await hasProblem(at, 'stolen', 'challenge_unopenable');
  test.expect(await at.host('awake')).toMatchObject({ authMethod: 'mtls', flags: [] });
});

it.concurrent('a host is never refused when a restore loses its key rotation, with or without the trust record', {
  timeout: 360_000,
}, async (test) => {
  const at = await setUp(test);
  const dir = dirname(at.files.database);
  const pinned = async () => (await at.host('web')).pin?.fingerprint;
  at.startAgent('web');
  for (const [trustRecord, rotationsAgain] of [
    ['kept', 0],
    ['lost', 1],
  ] as const) {
    const args = [join(at.dir, `${trustRecord}.backup`), '--dir', dir];
    const replaced = await pinned();
    const usesNewKey = () =>
      at.waitUntil('web uses a new, pinned key', async () => {
        const { fingerprint } = await at.agentStatus('web');
        return fingerprint !== replaced && fingerprint === (await pinned());
      });
    await succeed(at, 'hub', 'backup', ...args);
    await at.ask('POST', '/v1/pins/web/rotate', {});
    await usesNewKey();
    await at.hub().kill('SIGKILL');
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${at.files.database}${suffix}`, { force: true });
    if (trustRecord === 'lost') rmSync(join(dir, 'trust-record.json'));
    await succeed(at, 'hub', 'restore', ...args, '--backup-only');
    await at.startHub();
    test.expect(await recorded(at, 'pin.rotated')).toBe(0);
    test.expect((await pinned()) === replaced).toBe(trustRecord === 'lost');
    await at.ask('POST', '/v1/restore', {});
    await usesNewKey();
    await rotateMaster(at, ['web']);
    await expectAccepted(at, ['web']);
    test.expect(await recorded(at, 'pin.rotated')).toBe(rotationsAgain);
    test.expect(await at.host('web')).toMatchObject({ pending: false, flags: [] });
  }
});
