/** The hub's keys in real Vault and in a stand-in for Google, as docs/operations/kms.md describes. */

import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { examineHub, initHub, rotateHubKek, signAuthority } from '@rollcall/hub';
import type { AuditRecord, AuthorityRequest, Examination, HubStatusAnswer, RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { root } from './harness/child.ts';
import { exchange } from './harness/exchange.ts';
import { createFleet, type Fleet } from './harness/fleet.ts';
import { startGoogleKms } from './harness/google-kms.ts';
import { expectAccepted, succeed } from './harness/operations.ts';
import { hasVault, startVault, type Vault } from './harness/vault.ts';

interface Keys {
  readonly env: Readonly<Record<string, string>>;
  readonly kek: string;
  readonly issuing: string;
  readonly destroy: () => unknown;
}

const LONG = { timeout: 240_000 };
const checkOf = async (at: Fleet) =>
  (await at.ask<HubStatusAnswer>('GET', '/v1/status')).checks.find(({ name }) => name === 'kms');
const phaseOf = async (at: Fleet, name: string) =>
  (await at.ask<RotationStatus>('GET', `/v1/rotations/${name}`)).rotation.phase;
const issuedTo = async (at: Fleet, host: string) =>
  (await at.ask<{ records: AuditRecord[] }>('GET', `/v1/audit?action=certificate.issued&target=${host}`)).records
    .length;

/** Resolves when `web-1` has renewed its certificate under the new intermediate. */
async function rotateAuthority(at: Fleet, request: string): Promise<void> {
  const before = await issuedTo(at, 'web-1');
  const { chain } = signAuthority(request, { file: readFileSync(`${at.files.offlineKey}.ca.pem`, 'utf8') });
  await at.ask('POST', '/v1/authority/rotate', { chain, auto: 'all' });
  await at.waitUntil('the host has renewed', async () => (await issuedTo(at, 'web-1')) > before);
  await at.waitUntil('the host uses the new certificate', async () => (await phaseOf(at, 'authority')) === 'observe');
}

async function surviveLoss(keys: Keys, meanwhile?: (at: Fleet) => Promise<void>): Promise<void> {
  const at = await createFleet({ env: keys.env, hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });
  onTestFinished(at.close);
  const dir = dirname(at.files.database);
  const backup = join(at.dir, 'night.backup');
  const newKey = join(at.dir, 'kek.new');
  const recovery = ['--recovery-key-file', join(at.dir, 'recovery-key')];
  await at.hub().kill('SIGTERM');
  await succeed(at, 'hub', 'rotate-kek', '--dir', dir, '--new-kek-file', newKey, '--kms', keys.kek, ...recovery);
  renameSync(newKey, at.files.kek);
  await at.startHub();
  await at.joinAgent('web-1');
  await at.waitUntil('the host has a certificate', async () => (await issuedTo(at, 'web-1')) > 0);
  await rotateAuthority(at, (await at.rollcall('authority', 'request', '--kms', keys.issuing)).stdout);
  // Otherwise the rotation would wait a day for the old certificate to expire.
  await at.ask('POST', '/v1/rotations/authority/exclude', { exclude: ['web-1'], reason: 'has renewed' });
  await at.waitUntil('only the KMS has a key', async () => (await phaseOf(at, 'authority')) === 'done');
  expect(await checkOf(at)).toMatchObject({ ok: true });
  const doctor = async () => {
    const { findings, examined } = JSON.parse((await at.rollcall('doctor', '--dir', dir, '--json')).stdout);
    return { ...examined[0], findings } as Examination;
  };
  const { platforms, findings } = await doctor();
  expect(platforms?.map(({ action, result }) => `${action} ${result}`)).toEqual(['decrypt passed', 'sign passed']);
  expect(findings.filter(({ code }) => /^(?:kek|kms|database)_/.test(code))).toEqual([]);
  await meanwhile?.(at);
  await succeed(at, 'hub', 'backup', backup, '--dir', dir);

  await keys.destroy();
  expect((await doctor()).findings.map(({ code }) => code)).toEqual(
    expect.arrayContaining(['kek_unreadable', 'kms_refused']),
  );
  await at.hub().kill('SIGTERM');
  const refused = await at.rollcall('hub', 'start', '--dir', dir);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('kms_refused')]);
  for (const path of [dir, at.files.kek]) rmSync(path, { recursive: true });
  await succeed(at, 'hub', 'recover-kek', backup, '--new-kek-file', at.files.kek, ...recovery);
  await succeed(at, 'hub', 'restore', backup, '--dir', dir);
  await at.startHub();
  await succeed(at, 'hub', 'accept-restore', '--yes');
  await expectAccepted(at, ['web-1']);
  expect(await checkOf(at)).toMatchObject({ ok: false, detail: expect.stringContaining('cannot sign') });
  const next = await at.ask<AuthorityRequest>('POST', '/v1/authority/request');
  expect(next.leavesKms).toBe(true);
  await rotateAuthority(at, next.request);
}

/** Creates a hub in this process, after an attempt before its key exists. */
async function initWithKey(env: Keys['env'], kms: string, createKey: () => Promise<unknown>) {
  const base = mkdtempSync(join(tmpdir(), 'rc-'));
  const umask = process.umask(0o077);
  onTestFinished(() => {
    process.umask(umask);
    vi.unstubAllEnvs();
    rmSync(base, { recursive: true });
  });
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  const dir = join(base, 'hub');
  await expect(initHub({ dir, kms })).rejects.toMatchObject({ code: 'kms_refused' });
  expect(readdirSync(base)).toEqual([]);
  await createKey();
  const { kekFile, recoveryKeyFile = '' } = await initHub({ dir, kms });
  const read = () =>
    [kekFile, recoveryKeyFile, join(dir, 'hub.db'), join(dir, 'trust-record.json')].map((file) =>
      readFileSync(file, 'hex'),
    );
  const before = read();
  const rotate = (to?: string) => rotateHubKek(`${kekFile}.new`, { dir, kms: to });
  const expectRefusal = async (code: string, reason: RegExp, to?: string) => {
    await expect(rotate(to)).rejects.toMatchObject({ code, details: { reason: expect.stringMatching(reason) } });
    expect([existsSync(`${kekFile}.new`), read()]).toEqual([false, before]);
  };
  return { dir, rotate, expectRefusal };
}

// Skipped where Vault is not installed.
describe.skipIf(!hasVault)('Vault transit', () => {
  let vault: Vault;
  beforeAll(async () => {
    vault = await startVault();
    await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
  }, LONG.timeout);
  afterAll(() => vault.stop());

  async function outlastOutage(at: Fleet): Promise<void> {
    // The hub must keep signing with the version that the root has certified.
    await vault.call('POST', 'transit/keys/rollcall-ca/rotate', {});
    vault.process.kill('SIGSTOP');
    onTestFinished(() => void vault.process.kill('SIGCONT'));
    const agent = await at.joinAgent('web-2');
    await at.waitUntil('the hub names the cause', async () => (await checkOf(at))?.detail.includes('ETIMEDOUT'));
    await at.ask('POST', '/v1/secrets', { name: 'token', usedBy: ['all'] });
    await at.ask('POST', '/v1/rotations', { secret: 'token', auto: 'to_disable' });
    await at.waitUntil('the hosts send the new token', async () => (await phaseOf(at, 'token')) === 'observe');
    expect(await at.metrics()).toContain('rollcall_kms_ok 0');
    expect((await exchange({ port: at.port }, { method: 'GET', path: '/readyz' }, at.recorder)).status).toBe(200);
    expect(await issuedTo(at, 'web-2')).toBe(0);
    await at.waitUntil('the agent logs the cause', () => agent.stderr().includes('kms_unavailable'));
    vault.process.kill('SIGCONT');
    await at.waitUntil('the new host gets its certificate', async () => (await issuedTo(at, 'web-2')) > 0, {
      withinMs: 120_000,
    });
  }

  it('works with the documented policy, through an outage and after the loss of both keys', LONG, async () => {
    await vault.call('POST', 'transit/keys/rollcall-kek', {});
    await vault.call('POST', 'transit/keys/rollcall-ca', { type: 'ecdsa-p256' });
    const policy = /```hcl\n([^`]+)/.exec(readFileSync(join(root, 'docs/operations/kms.md'), 'utf8'))?.[1];
    await vault.call('PUT', 'sys/policies/acl/hub', { policy });
    const { auth } = await vault.call<{ auth: { client_token: string } }>('POST', 'auth/token/create', {
      policies: ['hub'],
    });
    const destroy = async () => {
      for (const key of ['transit/keys/rollcall-kek', 'transit/keys/rollcall-ca']) {
        await vault.call('POST', `${key}/config`, { deletion_allowed: true });
        await vault.call('DELETE', key);
      }
    };
    const env = { ...vault.env, VAULT_TOKEN: auth.client_token };
    await surviveLoss(
      { env, kek: 'vault://transit/rollcall-kek', issuing: 'vault://transit/rollcall-ca', destroy },
      outlastOutage,
    );
  });

  it('tries the key of a stopped hub with the credentials of the shell, but spends no secret id', LONG, async () => {
    const { dir } = await initWithKey(vault.env, 'vault://transit/stopped', () =>
      vault.call('POST', 'transit/keys/stopped', {}),
    );
    const examineWith = (variables: Record<string, string>) => {
      // A process keeps one session for each environment object.
      const { env } = process;
      process.env = { ...env, ...variables };
      return examineHub({ dir }).finally(() => {
        process.env = env;
      });
    };
    expect((await examineWith({ VAULT_TOKEN: 'wrong' })).findings.map(({ code }) => code)).toContain('kek_unreadable');
    for (const [variables, reason] of [
      [{}, 'works with the credentials of this shell'],
      [{ VAULT_ROLE_ID: 'hub' }, 'could use up'],
    ] as const) {
      const { platforms, findings } = await examineWith(variables);
      expect(platforms?.[0]).toMatchObject({ result: 'unchecked', reason: expect.stringContaining(reason) });
      expect(findings.map(({ code }) => code)).toEqual(['offline_key_present', 'offline_key_present']);
    }
  });

  it('changes no file if the key is wrong, disabled, slow or throttled', LONG, async () => {
    const kms = 'vault://transit/second';
    const { rotate, expectRefusal } = await initWithKey(vault.env, kms, () =>
      vault.call('POST', 'transit/keys/second', {}),
    );
    await expectRefusal('kms_refused', /does not exist/, 'vault://transit/mistyped');
    await vault.call('POST', 'transit/keys/second/rotate', {});
    await vault.call('POST', 'transit/keys/second/config', { min_decryption_version: 2 });
    await expectRefusal('kms_refused', /too old/);
    await vault.call('POST', 'transit/keys/second/config', { min_decryption_version: 1 });
    vault.process.kill('SIGSTOP');
    await expectRefusal('kms_unavailable', /ETIMEDOUT/).finally(() => vault.process.kill('SIGCONT'));
    await vault.call('POST', 'sys/quotas/rate-limit/tight', { path: 'transit/', rate: 1, interval: '1h' });
    await expectRefusal('kms_unavailable', /rate limit/);
    await vault.call('DELETE', 'sys/quotas/rate-limit/tight');
    expect(await rotate()).toMatchObject({ kms });
  });
});

it('survives the loss of both keys in a stand-in for Google Cloud KMS', LONG, async () => {
  const google = await startGoogleKms();
  onTestFinished(() => google.stop());
  const keys = 'gcpkms://projects/example/locations/global/keyRings/rollcall/cryptoKeys';
  await surviveLoss({
    env: google.env,
    kek: `${keys}/kek`,
    issuing: `${keys}/ca/cryptoKeyVersions/1`,
    destroy: () => google.destroy(),
  });
});
