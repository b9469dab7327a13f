/** One agent keeps a token in Vault, moto, a stand-in for Google, and two commands, while callers read it there. */
import { execSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus, SecretRow } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Child } from './harness/child.ts';
import { exchange } from './harness/exchange.ts';
import { createFleet, type Fleet, freePort } from './harness/fleet.ts';
import { ACCESS_TOKEN, type GoogleSecretManager, startGoogleSecretManager } from './harness/google-secret-manager.ts';
import { hasMoto, type Moto, startMoto } from './harness/moto.ts';
import { createRecorder } from './harness/recorder.ts';
import { acceptNoService } from './harness/token-fleet.ts';
import { hasVault, startVault, type Vault } from './harness/vault.ts';
import { NotYet, sleep, whileBlocked } from './harness/wait-until.ts';
import { whileCalling } from './harness/while-calling.ts';

const FIRST = 'what-the-fleet-has-always-had';
const POLICY = /```hcl\n(.*?)```/s.exec(
  readFileSync(new URL('../../docs/reference/vault.md', import.meta.url), 'utf8'),
)?.[1];

// Skipped without Vault or moto.
describe.skipIf(!hasVault || !hasMoto)('secret stores (needs vault and moto_server on the PATH)', () => {
  let vault: Vault;
  let moto: Moto;
  let google: GoogleSecretManager;
  let fleet: Fleet;
  let writer: Child;
  let verifier: Child;
  let port: number;
  /** Agents read it when they start. */
  const env: Record<string, string> = {};

  const inVault = async (version = 0) =>
    (await vault.call<{ data: { data: { token: string } } }>('GET', `secret/data/ci/fleet?version=${version}`)).data
      .data.token;
  const inAws = (input = { VersionStage: 'AWSCURRENT' }) =>
    moto.call<{ SecretString: string; VersionId: string }>('secretsmanager', 'GetSecretValue', {
      SecretId: 'prod/app',
      ...input,
    });
  const inFile = (name: string) => readFileSync(join(fleet.dir, name), 'utf8');
  const googleStates = () =>
    google.secrets
      .get('fleet')
      ?.map(({ state }) => state)
      .join();
  const readers: Record<string, () => Promise<string>> = {
    vault: inVault,
    aws: async () => JSON.parse((await inAws()).SecretString).API_TOKEN,
    google: async () => atob(google.secrets.get('fleet')?.at(-1)?.payload?.data ?? ''),
    checked: async () => inFile('checked').replace('NODE_TOKEN=', ''),
    unread: async () => inFile('unread'),
  };
  const stored = async () => [...new Set(await Promise.all(Object.values(readers).map((read) => read())))];
  const stores = async () => (await fleet.ask<SecretRow>('GET', '/v1/secrets/fleet')).stores ?? [];
  const rotation = () => fleet.ask<RotationStatus>('GET', '/v1/rotations/fleet');
  const untilStoresHold = (version: number, count = 5) =>
    fleet.waitUntil(
      `${count} stores hold version ${version}`,
      async () => {
        expect((await stores()).filter((store) => store.version === version)).toHaveLength(count);
        return true;
      },
      { refusals: ['AssertionError'] },
    );
  const advanceTo = (phase: string) =>
    fleet.waitUntil(
      `the rotation is in ${phase}`,
      async () => {
        const status = await rotation();
        if (status.rotation.phase === phase) return true;
        if (status.blockers.length > 0) throw new NotYet(JSON.stringify(status.blockers));
        await fleet.ask('POST', '/v1/rotations/fleet/advance', { from: status.rotation.phase });
        return false;
      },
      { ...whileBlocked, withinMs: 90_000 },
    );
  const untilBlockedBy = (problem: string) =>
    fleet.waitUntil(`${problem} blocks`, async () =>
      (await rotation()).blockers.find((one) => one.problem === problem),
    );
  const call = async (token: string) =>
    (
      await exchange(
        { port },
        { method: 'GET', path: '/v1/echo', headers: [['X-Node-Token', token]] },
        createRecorder(),
      )
    ).status;
  const printed = async (...args: string[]) => (await fleet.rollcall(...args)).stdout.replaceAll(/\s+/g, ' ');
  const startWriter = (...flags: string[]) =>
    fleet.startAgent('writer', '--config', join(fleet.dir, 'writer.yaml'), ...flags);

  /** Callers fetch the token from each store for every request. */
  async function underTraffic(action: (untilSwitched: () => Promise<unknown>) => Promise<void>): Promise<void> {
    const done = new AbortController();
    const switched = new Set<string>();
    const callers = Object.entries(readers).map(async ([name, read]) => {
      const results = new Set<unknown>();
      while (!done.signal.aborted) {
        const token = await read().catch(String);
        results.add(await call(token).catch(String));
        if (token !== FIRST) switched.add(name);
        await sleep(100);
      }
      return [name, ...results];
    });
    const untilSwitched = () => fleet.waitUntil('all have sent the new token', () => switched.size === callers.length);
    await action(untilSwitched).finally(() => done.abort());
    expect(await Promise.all(callers)).toEqual(Object.keys(readers).map((name) => [name, 200]));
  }

  beforeAll(async () => {
    [vault, moto, google, port] = await Promise.all([
      startVault(),
      startMoto(),
      startGoogleSecretManager(),
      freePort(),
    ]);
    Object.assign(env, vault.env, moto.env, {
      CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER: `${google.url}/`,
      CLOUDSDK_AUTH_ACCESS_TOKEN: ACCESS_TOKEN,
      METADATA_SERVER_DETECTION: 'none',
    });
    fleet = await createFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '2s'], env });
    await vault.call('POST', 'secret/data/ci/fleet', { data: { token: FIRST } });
    await moto.call('secretsmanager', 'CreateSecret', {
      Name: 'prod/app',
      SecretString: `{"API_TOKEN":"${FIRST}","id":12345678901234567890}`,
    });
    await vault.call('PUT', 'sys/policies/acl/writer', { policy: POLICY });
    await vault.call('POST', 'sys/auth/approle', { type: 'approle' });
    await vault.call('POST', 'auth/approle/role/writer', { role_id: 'writer', token_policies: 'writer' });
    await vault.call('POST', 'auth/approle/role/writer/custom-secret-id', { secret_id: 'dummy-secret-id' });
    // Unlike the commands, the agent logs in to Vault, and finds its cloud credentials through the libraries.
    const federation = {
      type: 'external_account',
      audience: 'test',
      subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
      token_url: `${google.url}/token`,
      credential_source: { file: fleet.write('jwt', 'dummy') },
    };
    Object.assign(env, {
      VAULT_TOKEN: '',
      VAULT_ROLE_ID: 'writer',
      VAULT_SECRET_ID_FILE: fleet.write('secret-id', 'dummy-secret-id\n'),
      AWS_ACCESS_KEY_ID: '',
      AWS_SHARED_CREDENTIALS_FILE: fleet.write(
        'aws',
        '[default]\naws_access_key_id=dummy\naws_secret_access_key=dummy\n',
      ),
      CLOUDSDK_AUTH_ACCESS_TOKEN: '',
      GOOGLE_APPLICATION_CREDENTIALS: fleet.write('google.json', JSON.stringify(federation)),
    });
    const save = (name: string) => ['/bin/sh', '-c', 'cat >"$0.new" && mv "$0.new" "$0"', fleet.write(name, '')];
    const items = [
      { name: 'vault', store: 'vault://secret/ci/fleet' },
      { name: 'aws', store: 'aws-sm://prod/app', content: { API_TOKEN: 'send' } },
      { name: 'google', store: 'gcp-sm://projects/shop/secrets/fleet' },
      {
        name: 'checked',
        store: 'command',
        content: 'env',
        store_command: save('checked'),
        store_read_command: ['/bin/cat', join(fleet.dir, 'checked')],
      },
      { name: 'unread', store: 'command', store_command: save('unread') },
    ];
    fleet.write('writer.yaml', JSON.stringify({ token_files: items.map((item) => ({ ...item, secret: 'fleet' })) }));
    writer = startWriter('--join', fleet.write('writer.token', await fleet.addHost('writer')));
    verifier = fleet.startAgent(
      'web',
      '--listen',
      `127.0.0.1:${port}`,
      '--join',
      fleet.write('web.token', await fleet.addHost('web')),
    );
  }, 180_000);

  afterAll(async () => {
    for (const server of [vault, moto, google]) server?.stop();
    await fleet?.close();
  });

  it('imports the token, adopts the stores that have it, and fills the others', async () => {
    const ambiguous = await fleet.rollcall('secret', 'import', 'fleet', '--store', 'aws-sm://prod/app');
    expect(ambiguous).toMatchObject({ code: 2, stderr: expect.stringContaining('--key with one of: API_TOKEN, id') });
    const wrongEngine = await fleet.rollcall('secret', 'import', 'fleet', '--store', 'vault://cubbyhole/fleet');
    expect(wrongEngine).toMatchObject({ code: 2, stderr: expect.stringContaining('KV engine') });
    google.throttled = 2;
    expect(await fleet.rollcall('secret', 'import', 'fleet', '--store', 'vault://secret/ci/fleet')).toMatchObject({
      code: 0,
    });
    await untilStoresHold(1);
    expect(await stored()).toEqual([FIRST]);
    expect((await stores()).map(({ storeVersion }) => storeVersion)).toEqual([
      (await inAws()).VersionId,
      undefined,
      undefined,
      '1',
      '1',
    ]);
    await acceptNoService(fleet, 'fleet');
    await fleet.waitUntil('the verifier accepts the token', async () => (await call(FIRST)) === 200);
  });

  it('lets doctor try each store, and name a permission that only a rotation would miss', async () => {
    const doctor = ['doctor', '--state', fleet.stateOf('writer')];
    const healthy = await fleet.rollcall(...doctor);
    expect(healthy).toMatchObject({ code: 0, stdout: expect.stringContaining('not checked: write') });
    expect(healthy.stdout.match(/passed: read/g)).toHaveLength(4);
    const policy = `${POLICY}\npath "secret/destroy/ci/fleet" { capabilities = ["deny"] }`;
    await vault.call('PUT', 'sys/policies/acl/writer', { policy });
    const text = await printed(...doctor);
    await vault.call('PUT', 'sys/policies/acl/writer', { policy: POLICY });
    expect(text).toMatch(/1 finding store_denied \S+ Missing permission: update on secret\/destroy\/ci\/fleet/);
  });

  it('gives no store the new token while a verifier lacks it', async () => {
    await verifier.kill('SIGTERM');
    await fleet.ask('POST', '/v1/rotations', { secret: 'fleet' });
    await fleet.waitUntil('only the verifier blocks', async () =>
      (await rotation()).blockers.every(({ who }) => who === 'web'),
    );
    expect((await fleet.askRaw('POST', '/v1/rotations/fleet/advance', {})).status).toBe(409);
    expect(await stored()).toEqual([FIRST]);
    expect((await rotation()).unverified).toContainEqual(
      expect.objectContaining({ who: 'writer/unread', code: 'store_unread' }),
    );
    verifier = fleet.startAgent('web', '--listen', `127.0.0.1:${port}`);
    await fleet.waitUntil('the verifier is back', async () => (await call(FIRST)) === 200);
  });

  it('follows a rollback under traffic, and disables the withdrawn version', async () => {
    await underTraffic(async (untilSwitched) => {
      await advanceTo('observe');
      await untilSwitched();
      expect(await stored()).toEqual([expect.not.stringContaining(FIRST)]);
      await fleet.ask('POST', '/v1/rotations/fleet/rollback', { reason: 'test' });
      await advanceTo('rolled_back');
    });
    expect(await stored()).toEqual([FIRST]);
    await expect(inVault(2)).rejects.toThrow('404');
    expect(await inVault(1)).toBe(FIRST);
    expect(googleStates()).toMatch(/^ENABLED,D\w+,ENABLED$/);
  });

  it('rotates under traffic, across a kill of the agent, and keeps the keys of others', async () => {
    await underTraffic(async (untilSwitched) => {
      await fleet.ask('POST', '/v1/rotations', { secret: 'fleet' });
      await advanceTo('observe');
      await untilSwitched();
      expect((await inAws({ VersionStage: 'AWSPREVIOUS' })).SecretString).toContain(FIRST);
      expect(writer.stderr()).not.toContain(await inVault());
      await writer.kill('SIGKILL');
      writer = startWriter();
      await advanceTo('done');
    });
    expect(await call(FIRST)).toBe(401);
    expect((await inAws()).SecretString).toBe(`{"API_TOKEN":"${await inVault()}","id":12345678901234567890}`);
    await expect(inAws({ VersionStage: 'AWSPREVIOUS' })).rejects.toThrow('ResourceNotFound');
    for (const version of [1, 3]) await expect(inVault(version)).rejects.toThrow('"destroyed":false');
    expect(googleStates()).toMatch(/^DISABLED,D\w+,DISABLED,ENABLED$/);
  });

  it('shows the version to pin, and finds references to other versions', async () => {
    const shown = await fleet.rollcall('secret', 'show', 'fleet');
    expect(shown.stdout).toContain('vault://secret/ci/fleet (vault on writer)\n  version 3, store version 4');
    const status = await fleet.rollcall('agent', 'status', '--state', fleet.stateOf('writer'));
    expect(status.stdout).toMatch(/vault:\/\/secret\/ci\/fleet,\s+store\s+version\s+4/);
    mkdirSync(join(fleet.dir, 'repo'));
    for (const version of ['3', '4', 'latest'])
      fleet.write(`repo/${version}`, `projects/shop/secrets/fleet/versions/${version}`);
    const scan = await fleet.rollcall(
      'secret',
      'scan',
      'fleet',
      '--repo',
      join(fleet.dir, 'repo'),
      '--no-history',
      '--json',
    );
    expect(scan.code).toBe(3);
    expect(
      scan
        .json<{ references: { version: string }[] }>()
        .references.map(({ version }) => version)
        .sort(),
    ).toEqual(['3', 'latest']);

    const again = ['secret', 'scan', 'fleet', '--repo', join(fleet.dir, 'repo'), '--no-history'];
    expect(await printed(...again)).toMatch(/Pin the store version from `?rollcall secret show fleet/);
    const pinned = Number(/gcp-sm:.*?store version (\d+)/s.exec(shown.stdout)?.[1]);
    for (const file of ['3', 'latest']) fleet.write(`repo/${file}`, `projects/shop/secrets/fleet/versions/${pinned}`);
    expect(await fleet.rollcall(...again)).toMatchObject({ code: 0 });
    expect(await call(atob(google.secrets.get('fleet')?.[pinned - 1]?.payload?.data ?? ''))).toBe(200);
  });

  it('enables and destroys the versions of a store with their token', async () => {
    await fleet.ask('POST', '/v1/secrets/fleet/enable', { version: 1, forMs: 3_600_000 });
    await fleet.waitUntil(
      'both are enabled',
      async () => (await inVault(1)) === FIRST && googleStates()?.startsWith('ENABLED'),
      { refusals: ['Vault answered 404'] },
    );
    await fleet.ask('POST', '/v1/secrets/fleet/disable', { version: 1 });
    await fleet.ask('POST', '/v1/secrets/fleet/destroy', { version: 1 });
    await fleet.waitUntil('Vault has destroyed it', async () =>
      (await inVault(3).catch(String)).includes('"destroyed":true'),
    );
    await fleet.waitUntil('Google has destroyed it', () =>
      /^DESTROYED,D\w+,DESTROYED,ENABLED$/.test(googleStates() ?? ''),
    );
  });

  it('has a clean scan once the reader of a copy uses the key of the agent', async () => {
    const token = await inVault();
    await vault.call('POST', 'secret/data/ci/fleet', { data: { token, legacy: token } });
    expect(await printed('secret', 'scan', 'fleet')).toMatch(/ci\/fleet#legacy .*at a key that an agent writes/);
    await underTraffic(async () => {
      await vault.call('POST', 'secret/data/ci/fleet', { data: { token } });
      expect(await printed('secret', 'scan', 'fleet')).toMatch(/No copies of fleet(?!.*LOCATION)/s);
    });
  });

  it('blocks on a write by someone else, until the operator hands the store back', async () => {
    await vault.call('POST', 'secret/data/ci/fleet', { data: { token: 'from-someone-else' } });
    await fleet.ask('POST', '/v1/rotations', { secret: 'fleet' });
    await advanceTo('observe');
    expect(await untilBlockedBy('store_modified')).toMatchObject({ tokenFile: 'vault', verdict: 'blocked' });
    expect(await inVault()).toBe('from-someone-else');
    const value = /set the value to `?(rollcall-\$\(openssl .*?\))/.exec(
      await printed('rotation', 'status', 'fleet'),
    )?.[1];
    expect(value).toBeDefined();
    await vault.call('POST', 'secret/data/ci/fleet', { data: { token: execSync(`printf %s ${value}`).toString() } });
    await untilStoresHold(4);
    expect(await stored()).toHaveLength(1);
    await advanceTo('done');
  });

  it('blocks with the cause while one store refuses, and updates the others', async () => {
    await vault.call('PUT', 'sys/policies/acl/writer', { policy: 'path "secret/*" { capabilities = ["read"] }' });
    await fleet.ask('POST', '/v1/rotations', { secret: 'fleet' });
    await advanceTo('observe');
    await untilStoresHold(5, 4);
    await untilBlockedBy('store_denied');
    expect((await fleet.rollcall('rotation', 'status', 'fleet')).stdout).toMatch(
      /Vault\s+answered\s+403:.*permission\s+denied.*platform-credentials\.md/s,
    );
    expect(await call(await inVault())).toBe(200);
    await underTraffic(async () => {
      await vault.call('PUT', 'sys/policies/acl/writer', { policy: POLICY });
      await untilStoresHold(5);
    });
  });

  it('verifies the store of a command once the operator follows the advice', async () => {
    const advice = await printed('rotation', 'status', 'fleet');
    const [, key = '', command = ''] = /Set `?(store_\w+)`?, and run `?rollcall (\w+ \w+)/.exec(advice) ?? [];
    const config = JSON.parse(inFile('writer.yaml'));
    config.token_files.at(-1)[key] = ['/bin/cat', join(fleet.dir, 'unread')];
    fleet.write('writer.yaml', JSON.stringify(config));
    await underTraffic(async () => {
      expect(await printed(...command.split(' '), '--state', fleet.stateOf('writer')), advice).toContain('Reloaded');
      await fleet.waitUntil('it is verified', async () => !JSON.stringify(await rotation()).includes('store_unread'));
      await untilStoresHold(5);
    });
  });

  it('leaves the last token in every store, as docs/guides/leave-rollcall.md says', async () => {
    await advanceTo('done');
    const last = await inVault();
    expect(await call(last)).toBe(200);
    const results = await whileCalling(
      () => stored().then(String),
      async () => {
        await Promise.all([writer.kill('SIGTERM'), verifier.kill('SIGTERM')]);
        await fleet.hub().kill('SIGTERM');
        await vault.call('DELETE', 'auth/approle/role/writer');
        await vault.call('DELETE', 'sys/policies/acl/writer');
      },
    );
    expect(results).toEqual([last]);
    expect(googleStates()).toMatch(/,ENABLED$/);
    await vault.call('POST', 'secret/data/ci/fleet', { data: { token: 'our-own' } });
    // Not in moto: after UpdateSecretVersionStage, its next write leaves AWSCURRENT on two versions.
    expect(await inVault()).toBe('our-own');
  });
});
