/**
 * Usage: node tests/e2e/release-data/record.ts COMMIT
 *
 * Runs a hub and agents of that commit, stops them in the middle of several rotations, and archives what they wrote.
 * For e74c039, first run `npm install --prefix node_modules/.cache/releases better-sqlite3@12.11.1` with Node 20.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HostRow, RotationStatus } from '@rollcall/protocol';
import { type Child, startChild } from '../harness/child.ts';
import { createFleet, freePort } from '../harness/fleet.ts';
import { buildRelease, onNode20, releases } from '../harness/previous-release.ts';
import {
  agentConfig,
  agentHosts,
  archiveOf,
  type Facts,
  isFirstRelease,
  owner,
  placeholders,
  recordOf,
  shiftedClock,
  whileAdvancing,
} from './archive.ts';

const commit = execFileSync('git', ['rev-parse', '--verify', process.argv[2] ?? ''], { encoding: 'utf8' }).trim();
const isFirst = isFirstRelease(commit);
const word = (first: string, later: string): string => (isFirst ? first : later);
const built = await buildRelease(commit);
const main = isFirst ? onNode20(built) : built;

// A date long ago, so that a test which forgets to shift its clock fails at once.
// The first release checks its own certificate, which lasts a year, by the real clock.
const shiftMs = isFirst ? -300 * 86_400_000 : Date.parse('2025-01-15T12:00:00Z') - Date.now();
const scratch = mkdtempSync(join(tmpdir(), 'rc-record-'));
writeFileSync(join(scratch, 'shift'), String(shiftMs));
const env = shiftedClock(join(scratch, 'shift'));
const at = await createFleet({ main, env, hubFlags: [word('--beat', '--heartbeat'), '500ms', '--quiet-window', '1s'] });
const agents = new Map<string, Child>();

try {
  mkdirSync(join(at.dir, 'tokens'), { mode: 0o755 });
  for (const host of agentHosts) await joinAgent(host);
  await rotateSecrets();
  const tokens = await addOthers();
  await agents.get('a')?.kill('SIGTERM');
  archive({ ...tokens, ...(await describeHub()), stoppedAtMs: Date.now() + shiftMs });
} finally {
  for (const agent of agents.values()) await agent.kill();
  await at.close();
  rmSync(scratch, { recursive: true });
}

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await at.rollcall(...args);
  if (code !== 0) throw new Error(`${args.join(' ')}: ${stderr}`);
  return stdout;
}

function startAgent(host: string, ...flags: readonly string[]): void {
  const args = ['agent', 'start', '--config', at.write(`${host}.yaml`, agentConfig(commit, at.dir, host)), ...flags];
  const scan = isFirst ? {} : { ROLLCALL_SCAN_PATHS: join(at.dir, 'searched') };
  agents.set(host, startChild({ name: host, main, args, env: { ...env, ...scan }, recorder: at.recorder }));
}

async function joinAgent(host: string): Promise<void> {
  at.write(`${host}.token`, await at.addHost(host));
  startAgent(host, ...(host === 'a' || isFirst ? ['--listen', `127.0.0.1:${await freePort()}`] : []));
  const story = () => agents.get(host)?.stderr() ?? '';
  await at.waitUntil(`${host} has joined`, async () => (await at.host(host)).proven['master'], { story });
}

async function advanceTo(secret: string, goal: string): Promise<void> {
  const advance = async (): Promise<boolean> => {
    const { phase } = (await at.ask<RotationStatus>('GET', `/v1/rotations/${secret}`)).rotation;
    if (phase !== goal) await at.ask('POST', `/v1/rotations/${secret}/advance`, { from: phase });
    return phase === goal;
  };
  await at.waitUntil(`${secret} is in the phase ${goal}`, advance, whileAdvancing);
}

async function switchMaster(hosts: readonly string[], version: number): Promise<void> {
  for (const host of hosts) {
    await at.waitUntil(`${host} has switched`, async () => (await at.host(host)).proven['master']?.version === version);
  }
}

async function rotateSecrets(): Promise<void> {
  await at.ask('POST', '/v1/rotations', { secret: 'master' });
  await switchMaster(agentHosts, 2);
  await at.waitUntil(
    'version 1 is retired',
    async () => (await at.rollcall('rotation', 'retire', 'master', '--now', '--yes')).code === 0,
  );
  await advanceTo('master', 'done');
  for (const secret of ['api', 'closing', 'finished', 'paused', 'undone']) {
    await run('secret', 'create', secret, word('--holders', '--used-by'), ...agentHosts);
    await at.waitUntil(
      `${secret} is rotating`,
      async () => (await at.askRaw('POST', '/v1/rotations', { secret })).status === 200,
    );
  }
  await at.ask('POST', '/v1/rotations/paused/pause', { reason: 'change freeze' });
  await at.ask('POST', '/v1/rotations/undone/rollback', { reason: 'wrong day' });
  await Promise.all([
    advanceTo('api', word('proving', 'observe')),
    advanceTo('closing', word('proving', 'observe')),
    advanceTo('finished', 'done'),
    advanceTo('undone', 'rolled_back'),
  ]);
  const status = () => at.askRaw('GET', '/v1/rotations/closing');
  await at.waitUntil('closing can advance', async () => (await status()).body.includes('"blockers":[]'));
  // Host b crashes, so it misses that disable phase and the second rotation of the master key.
  // The phase waits for b only in the first release, where b has a listener.
  await agents.get('b')?.kill();
  await advanceTo('closing', word('narrowing', 'done'));
  await at.waitUntil('b is offline', async () => !(await at.host('b')).fresh);
  await at.ask('POST', '/v1/rotations', { secret: 'master' });
  await switchMaster(['a'], 3);
}

async function addOthers(): Promise<Pick<Facts, 'operatorToken' | 'hostToken'>> {
  await joinAgent('rekeyed');
  await agents.get('rekeyed')?.kill('SIGTERM');
  await run('agent', word('reset-wrap-key', 'reset-host-key'), '--state', at.stateOf('rekeyed'), '--yes');
  startAgent('rekeyed');
  await at.waitUntil('the new key is pending', async () => (await at.host('rekeyed')).pending);
  await agents.get('rekeyed')?.kill('SIGTERM');
  const rejoin = await at.ask<{ token: string }>('POST', `/v1/hosts/rekeyed/${word('reenrol', 'rejoin')}`, {});
  at.write('rekeyed.token', rejoin.token);
  at.write('invited.token', await at.addHost('invited'));
  for (const host of ['approved', 'banned', 'removed', 'suspended']) await at.addHost(host, { existing: true });
  await run('pin', 'approve', 'approved', '--fingerprint', 'ab'.repeat(32), '--yes');
  await run('host', 'evict', 'banned', '--ban', '--yes');
  await run('host', 'remove', 'removed', '--yes');
  await run('host', 'suspend', 'suspended');
  const deny = word('rung refuse fleet-token', 'auth-method deny shared-token').split(' ');
  await run(...deny, '--host', 'a', '--reason', 'has an agent');
  const hostToken = /rc[a-z]_[\w-]+/.exec(await run('host', 'add', 'printer', '--token', '--json'))?.[0] ?? '';
  const { token } = await at.ask<{ token: string }>('POST', '/v1/operators', { name: 'ci', role: 'viewer' });
  return { operatorToken: token, hostToken };
}

async function describeHub(): Promise<Pick<Facts, 'schema' | 'hosts' | 'rotations' | 'audit'>> {
  if (!isFirst) await run('hub', 'backup', join(at.dir, 'hub.backup'), '--dir', join(at.dir, 'hub'));
  if (/^ +export/m.test(await run('audit', '--help'))) at.write('audit.jsonl', await run('audit', 'export'));
  const { hosts } = await at.ask<{ hosts: HostRow[] }>('GET', '/v1/hosts');
  const { rotations } = await at.ask<Pick<Facts, 'rotations'>>('GET', '/v1/rotations');
  const { records } = await at.ask<{ records: Facts['audit'] }>('GET', '/v1/audit?limit=500');
  await at.hub().kill('SIGTERM');
  return {
    schema: at.store().rows<{ version: number }>('select version from schema_version')[0]?.version ?? 0,
    hosts: hosts.map(({ id, status, pending, pin }) => ({
      id,
      status,
      pending,
      fingerprint: pin?.fingerprint ?? null,
    })),
    rotations: rotations.map(({ id, secret, from, to }) => ({ id, secret, from, to })),
    audit: records.map(({ seq, at: time, action, target, details }) => ({ seq, at: time, action, target, details })),
  };
}

function archive(facts: Facts): void {
  at.write('facts.json', JSON.stringify(facts));
  for (const host of agentHosts) {
    const file = recordOf(commit, at.stateOf(host));
    const text = readFileSync(file, 'utf8').replaceAll(at.dir, placeholders.dir);
    writeFileSync(file, text.replaceAll(`:${owner}`, `:${placeholders.owner}`));
  }
  // A commit that is no release stands only for its schema.
  const unneeded = releases.some((release) => release.commit === commit)
    ? []
    : ['state-*', 'tokens', '*.token', '*.checkpoint'];
  const omitted = [...unneeded, '*.yaml', '*.sock', '*-shm', 'state-rekeyed', 'searched'].map(
    (name) => `--exclude=${name}`,
  );
  execFileSync('tar', ['-czf', archiveOf(commit), '--owner=0', '--group=0', ...omitted, '-C', at.dir, '.']);
}
