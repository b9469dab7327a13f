/** Logins to a real Vault with a JWT, and an agent that `agent join` starts with one. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createVaultClient, type VaultClient } from '@rollcall/platforms/adapters/vault';
import type { RotationStatus, SecretRow } from '@rollcall/protocol';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createFleet, type Fleet } from './harness/fleet.ts';
import { acceptNoService } from './harness/token-fleet.ts';
import { hasVault, startVault, type Vault } from './harness/vault.ts';

const FIRST = 'what-the-fleet-has-always-had';

// Skipped without Vault.
describe.skipIf(!hasVault)('logging in to Vault with a JWT (needs vault on the PATH)', () => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const env: Record<string, string> = { VAULT_ROLE: 'agent', VAULT_AUTH_PATH: 'jwt' };
  let directory: string;
  let vault: Vault;
  let fleet: Fleet;

  function writeJwt(sub: string, aud = 'vault'): void {
    const parts = [{ alg: 'EdDSA' }, { sub, aud, nbf: 1, exp: Math.floor(Date.now() / 1000) + 3600 }];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    writeFileSync(
      join(directory, 'jwt'),
      `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}\n`,
    );
  }
  const lookUp = async (client: VaultClient) =>
    (await client.call<{ data: { id: string; display_name: string } }>('GET', 'auth/token/lookup-self')).data;
  const setTime = (ms: number) => vi.spyOn(performance, 'now').mockReturnValue(ms);

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-jwt-'));
    writeJwt('first');
    vault = await startVault();
    Object.assign(env, {
      VAULT_ADDR: vault.url,
      VAULT_JWT_FILE: join(directory, 'jwt'),
      ROLLCALL_SCAN_PATHS: directory,
    });
    fleet = await createFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '2s'], env });
    await vault.call('POST', 'sys/auth/jwt', { type: 'jwt' });
    await vault.call('POST', 'auth/jwt/config', {
      jwt_validation_pubkeys: [publicKey.export({ type: 'spki', format: 'pem' })],
      jwt_supported_algs: ['EdDSA'],
    });
    await vault.call('PUT', 'sys/policies/acl/agent', {
      policy: 'path "secret/*" { capabilities = ["read", "create", "update"] }',
    });
    await vault.call('POST', 'auth/jwt/role/agent', {
      role_type: 'jwt',
      bound_audiences: 'vault',
      user_claim: 'sub',
      token_policies: 'agent',
      token_ttl: 900,
    });
  }, 180_000);
  afterEach(() => vi.restoreAllMocks());
  afterAll(async () => {
    vault?.stop();
    await fleet?.close();
    rmSync(directory, { recursive: true });
  });

  it('logs in again with the new JWT after two thirds of the lifetime', async () => {
    const client = createVaultClient(env);
    setTime(0);
    const { id } = await lookUp(client);
    writeJwt('second');
    setTime(599_000);
    expect(await lookUp(client)).toMatchObject({ id, display_name: 'jwt-first' });
    setTime(601_000);
    expect(await lookUp(client)).toMatchObject({ display_name: 'jwt-second' });
  });

  it('replaces a revoked token once for concurrent requests, and keeps a new one that lacks a permission', async () => {
    const client = createVaultClient(env);
    setTime(0);
    await vault.call('POST', 'auth/token/revoke', { token: (await lookUp(client)).id });
    setTime(11_000);
    const [one, other] = await Promise.all([lookUp(client), lookUp(client)]);
    await expect(client.call('GET', 'sys/auth')).rejects.toMatchObject({ kind: 'denied' });
    expect([other.id, (await lookUp(client)).id]).toEqual([one.id, one.id]);
  });

  it('says that the login failed, and recovers', async () => {
    await expect(lookUp(createVaultClient({ ...env, VAULT_AUTH_PATH: '' }))).rejects.toThrow('auth/kubernetes/login');
    const client = createVaultClient(env);
    writeJwt('third', 'another-audience');
    await expect(lookUp(client)).rejects.toThrow(/auth\/jwt\/login.*audience/);
    writeJwt('third');
    expect(await lookUp(client)).toMatchObject({ display_name: 'jwt-third' });
  });

  it('blocks a rotation on the old token under another key, and in a store that is no longer configured', async () => {
    const state = fleet.stateOf('writer');
    const run = async (...args: string[]) => expect(await fleet.rollcall(...args)).toMatchObject({ code: 0 });
    onTestFinished(() => {
      const pidFile = join(state, 'agent.pid');
      if (existsSync(pidFile)) process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGKILL');
    });
    await vault.call('POST', 'secret/data/ci', { data: { value: FIRST } });
    await run('secret', 'import', 'fleet', '--store', 'vault://secret/ci');
    await run('agent', 'join', fleet.write('token', await fleet.addHost('writer')), '--state', state);
    const settings = readFileSync(`${state}.yaml`, 'utf8');
    const configure = async (...items: object[]) => {
      writeFileSync(`${state}.yaml`, `${settings}\ntoken_files: ${JSON.stringify(items)}\n`);
      await run('agent', 'reload', '--state', state);
    };
    const untilStoresHold = (...versions: string[]) =>
      fleet.waitUntil(
        `the store versions are ${versions}`,
        async () => {
          const { stores = [] } = await fleet.ask<SecretRow>('GET', '/v1/secrets/fleet');
          expect(stores.map(({ storeVersion }) => storeVersion)).toEqual(versions);
          return true;
        },
        { refusals: ['AssertionError'] },
      );
    const ci = { name: 'ci', secret: 'fleet', store: 'vault://secret/ci' };
    await configure(ci, { name: 'former', secret: 'fleet', store: 'vault://secret/former' });
    await untilStoresHold('2', '1');
    await configure(ci);
    await acceptNoService(fleet, 'fleet');
    await run('rotation', 'start', 'fleet', '--auto');
    const blockers = async () => (await fleet.ask<RotationStatus>('GET', '/v1/rotations/fleet')).blockers;
    await fleet.waitUntil('a copy blocks', async () =>
      (await blockers()).some(({ place }) => place?.startsWith('vault://')),
    );
    const { stdout } = await fleet.rollcall('secret', 'scan', 'fleet');
    expect(stdout.match(/(?<=\s)vault:\S+/g)?.sort()).toEqual([
      'vault://secret/ci#value',
      'vault://secret/former#token',
    ]);

    await configure({ ...ci, content: { value: 'send' } });
    await untilStoresHold('4');
    await vault.call('DELETE', 'secret/metadata/former');
    await run('secret', 'scan', 'fleet');
    await fleet.waitUntil('nothing blocks', async () => (await blockers()).length === 0);
  });
});
