/** Today's hub and agent continue a fleet of an earlier release. `record-connected.ts` says what the archives contain. */
import { globSync, readdirSync, rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { releasesSince } from '../harness/previous-release.ts';
import { proxyNames } from '../harness/proxies.ts';
import { hasVault, startVault, type Vault } from '../harness/vault.ts';
import { owner } from './archive.ts';
import {
  type ConnectedFacts,
  choosePorts,
  connectedArchiveOf,
  FIRST_KEY,
  hasProxies,
  type Ports,
  startProxies,
} from './connected.ts';
import { sampleReleases } from './sample-releases.ts';
import { Unpacked } from './unpack.ts';

const recorded = releasesSince('0.3.0');
const PATIENTLY = { timeout: 90_000, interval: 300 };

describe.each(sampleReleases(recorded))('a connected fleet of $name', ({ commit }) => {
  // Skipped where Vault, nginx, HAProxy or Caddy is not installed.
  it.skipIf(!hasVault || !hasProxies)('opens whole, and finishes its rotations', { timeout: 480_000 }, async () => {
    const at = new Unpacked(commit, connectedArchiveOf(commit));
    const facts: ConnectedFacts = JSON.parse(at.read('facts.json'));
    const vault = await restoreVault(facts);
    const ports = await relocate(at, facts);
    Object.assign(at.env, vault.env);
    onTestFinished(await startProxies(at.dir, ports));
    const [second = '', first = ''] = at.read('web-1.d/tokens/nginx/accept').split('\n');
    const newKey = at.read('vendor/send').trim();
    expect(new Set(readdirSync(at.path('keys')))).toEqual(new Set([FIRST_KEY, newKey]));
    await expectProxies(ports, [first, second, 'wrong'], ['version 1', 'version 2', 401]);

    at.write('shift', String(facts.dueAtMs + 1_000 - Date.now()));
    await at.startHub('--kek-file', at.path('wrapped.kek'));
    await expectSameAnswers(at, facts);
    for (const secret of ['api', 'vendor'])
      expect(await at.rotation(secret)).toMatchObject({ phase: 'observe', to: 2 });
    const storedBefore = at.read('stored');
    at.start(['agent', 'start', '--config', at.path('web-1.yaml'), '--hub', at.hubUrl]);
    await Promise.all([at.finishRotation('api'), at.finishRotation('vendor')]);
    expect(readdirSync(at.path('keys'))).toEqual([newKey]);
    await expectProxies(ports, [first, second, 'wrong'], [401, 'version 2', 401]);
    // Only the agent's old state says which version in Vault has the disabled token.
    await expect
      .poll(() => vault.call('GET', 'secret/data/ci?version=1').catch(String), PATIENTLY)
      .toContain('answered 404');

    // The schedule fell due while no hub ran.
    await expect.poll(() => at.rotation('due'), PATIENTLY).toMatchObject({ to: 2 });
    await at.finishRotation('due');
    expect(at.read('stored')).toMatch(/^rc\w_/);
    expect(at.read('stored')).not.toBe(storedBefore);

    // The old proxy files must also work with a token that today's agent writes.
    await at.ask('/v1/rotations', { secret: 'api' });
    await at.finishRotation('api');
    const third = at.read('web-1.d/tokens/nginx/send').trim();
    await expectProxies(ports, [second, third], [401, 'version 3']);
    expect(await vault.call('GET', 'secret/data/ci')).toMatchObject({
      data: { data: { token: third }, metadata: { version: 3 } },
    });
    expect(await at.host('web-1')).toMatchObject({ incarnation: 1, pool: 'web', flags: [] });

    await joinWithOldToken(at);
    await continueAuditArchive(at);
  });

  it('restores its backup with the recovery key, without the KMS', async () => {
    const at = new Unpacked(commit, connectedArchiveOf(commit));
    for (const name of ['wrapped.kek', 'hub/hub.db', 'hub/hub.db-wal']) rmSync(at.path(name), { force: true });
    const keys = ['--recovery-key-file', at.path('recovery-key'), '--new-kek-file', at.path('hub.kek')];
    await at.run('hub', 'recover-kek', at.path('hub.backup'), ...keys);
    await at.run('hub', 'restore', at.path('hub.backup'), '--dir', at.path('hub'));
    await at.startHub();
    await at.run('hub', 'accept-restore', '--yes');
    await expectSameAnswers(at, JSON.parse(at.read('facts.json')));
  });
});

async function restoreVault(facts: ConnectedFacts): Promise<Vault> {
  const vault = await startVault();
  onTestFinished(() => vault.stop());
  await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
  await vault.call('POST', 'transit/restore/kek', { backup: facts.vault.keyBackup });
  for (const data of facts.vault.versions) await vault.call('POST', 'secret/data/ci', { data });
  return vault;
}

/** Changes only the directory, the ports and the owner. Token files stay as they are, because the agent has their digests. */
async function relocate(at: Unpacked, { place }: ConnectedFacts): Promise<Ports> {
  const ports = await choosePorts();
  const moved = new Map(Object.entries(ports).map(([name, port]) => [String(place.ports[name as keyof Ports]), port]));
  for (const file of globSync(['*.{conf,yaml}', 'web-1.d/*.yaml', 'web-1.d/proxy/**/*.*', 'web-1/tokenFiles.json'], {
    cwd: at.dir,
  })) {
    const text = at.read(file).replaceAll(place.dir, at.dir).replaceAll(`:${place.owner}`, `:${owner}`);
    at.write(
      file,
      text.replaceAll(/(?<=127\.0\.0\.1:)\d+/g, (port) => String(moved.get(port) ?? port)),
    );
  }
  return ports;
}

async function expectSameAnswers(at: Unpacked, { answers }: ConnectedFacts): Promise<void> {
  for (const [path, answer] of Object.entries(answers)) {
    const today = await at.ask<{ rotations?: { secret: string }[] }>(path);
    const rotations = today.rotations?.filter(({ secret }) => secret !== 'due');
    // These come from the agent's latest heartbeat.
    const stored = JSON.stringify(answer, (key, value) => {
      if (key === 'dependents') return value.map((row: object) => ({ ...row, health: undefined, problem: undefined }));
      return ['silent', 'stores', 'reportedAt'].includes(key) ? undefined : value;
    });
    expect({ ...today, rotations }, path).toMatchObject(JSON.parse(stored));
  }
}

async function expectProxies(
  ports: Ports,
  tokens: readonly string[],
  expected: readonly (string | number)[],
): Promise<void> {
  for (const name of proxyNames) {
    const send = async (token: string): Promise<string | number> => {
      const response = await fetch(`http://127.0.0.1:${ports[name]}/`, {
        headers: { 'x-node-token': token, connection: 'close' },
      });
      const body = await response.text();
      return response.ok ? `version ${body}` : response.status;
    };
    // In order, because a caller whose last request had the old token blocks the rotation.
    await expect.poll(() => Array.fromAsync(tokens, send), { ...PATIENTLY, message: name }).toEqual(expected);
  }
}

async function joinWithOldToken(at: Unpacked): Promise<void> {
  const tokenFiles = [{ name: 'api', secret: 'api', path: at.path('joined') }];
  const config = {
    state: at.path('web-2'),
    join: at.path('web.token'),
    host: 'web-2',
    scan_paths: [at.path('searched')],
    token_files: tokenFiles,
  };
  at.start(['agent', 'start', '--config', at.write('web-2.yaml', JSON.stringify(config)), '--hub', at.hubUrl]);
  expect(await at.waitUntil('a new host has the token of its pool', () => at.read('joined/send'))).toBe(
    at.read('web-1.d/tokens/nginx/send'),
  );
}

async function continueAuditArchive(at: Unpacked): Promise<void> {
  await at.run('audit', 'archive', at.path('next.jsonl'), '--before', '0s');
  const live = at.write('live.jsonl', await at.run('audit', 'export'));
  await at.run(
    'audit',
    'verify',
    live,
    '--hub-root-file',
    at.path('hub/hub-root.json'),
    '--archive',
    at.path('archive.jsonl'),
    at.path('next.jsonl'),
  );
  expect((await at.failedChecks()).filter(({ name }) => /trust|audit|kms/.test(name))).toEqual([]);
}
