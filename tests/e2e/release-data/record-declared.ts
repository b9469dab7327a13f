/**
 * Usage: node --conditions=rollcall-source tests/e2e/release-data/record-declared.ts COMMIT
 *
 * Runs a hub and agents of that commit with PostgreSQL and a Kubernetes API server, and archives what they wrote: the
 * setup of a fleet file, a store without an agent, an adopted Secret, the report of its rotation, and a database login
 * between the two legs of a rotation.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { type Child, startChild } from '../harness/child.ts';
import { createFleet } from '../harness/fleet.ts';
import { startCluster } from '../harness/kubernetes.ts';
import { findPostgres } from '../harness/postgres-server.ts';
import { buildRelease } from '../harness/previous-release.ts';
import { owner, shiftedClock } from './archive.ts';
import { type DeclaredFacts, declaredArchiveOf, FIRST_LOGIN, SECRETS, startDatabase, urlOf } from './declared.ts';

const FLEET_FILE = `version: 1
hosts: [ops, gone]
pools:
  web: {hosts: web-*, max_hosts: 7, expire_after: 10m}
secrets:
  api:
    generate: true
    used_by: [gone, pool:web]
    policy:
      owner: web-team
      every: 30d
      allowed_hours: [Mon-Thu 09:00-16:00, Fri 09:00-12:00]
      time_zone: Europe/Berlin
      unattended: true
    accepted_risks:
      - {code: log_truncated, for: 'pool:web', reason: logrotate uses copytruncate}
  app-db:
    issuer: ops
    used_by: [ops]
    policy: {owner: data-team, schedule: 0 9 1 * *, quiet_window: 2s}
  shop-api:
    adopt_from: [kubernetes://shop/api]
    used_by: [ops]
identities:
  /service/api: [pool:web]
operators:
  ci: {role: viewer}
  web-team: {role: operator, pools: [web], secrets: [api]}
# end
`;

const commit = execFileSync('git', ['rev-parse', '--verify', process.argv[2] ?? ''], { encoding: 'utf8' }).trim();
const main = await buildRelease(commit);
const cluster = await startCluster();
const database = await startDatabase();
const shiftMs = Date.parse('2025-01-15T12:00:00Z') - Date.now();
const scratch = mkdtempSync(join(tmpdir(), 'rc-record-'));
writeFileSync(join(scratch, 'shift'), String(shiftMs));
const env = { ...shiftedClock(join(scratch, 'shift')), KUBECONFIG: cluster.kubeconfig };
const at = await createFleet({ main, env, hubFlags: ['--heartbeat', '500ms', '--quiet-window', '1s'] });
const { dir } = at;
const agents: Child[] = [];
const story = (): string => agents.map((agent) => agent.stderr().slice(-3000)).join('\n');

try {
  await run(`apply --file ${at.write('fleet.yaml', FLEET_FILE)} --import app-db=${at.write('login', FIRST_LOGIN)}`);
  await orphanStore();
  const ops = await startOps();
  await rotateAdopted();
  await stopBetweenLegs(ops);
  archive(await describeAndStop(ops));
} finally {
  await Promise.all(agents.map((agent) => agent.kill()));
  await at.close();
  await Promise.all([cluster.close(), database.stop()]);
  rmSync(scratch, { recursive: true });
}

async function run(line: string): Promise<string> {
  const { code, stdout, stderr } = await at.rollcall(...line.split(' '));
  if (code !== 0) throw new Error(`${line}: ${stdout}${stderr}${story()}`);
  return stdout;
}

async function startAgent(host: string, config: string): Promise<Child> {
  await run(`host join-token --hosts ${host} --token-out ${dir}/${host}.token`);
  const args = ['agent', 'start', '--config', config, '--join', `${dir}/${host}.token`];
  const agent = startChild({ name: host, main, args, env, recorder: at.recorder });
  agents.push(agent);
  return agent;
}

function configure(host: string, settings: object): string {
  const common = { state: `${dir}/${host}`, host, scan_paths: [`${dir}/searched`] };
  return at.write(`${host}.yaml`, JSON.stringify({ ...common, ...settings }));
}

/** The host stays registered, as the fleet file says, but its agent no longer has the store. */
async function orphanStore(): Promise<void> {
  const stored = at.write('stored', '');
  const commands = { store_command: ['/usr/bin/tee', stored], store_read_command: ['/bin/cat', stored] };
  const store = { name: 'ci', secret: 'api', store: 'command', ...commands };
  const agent = await startAgent('gone', configure('gone', { token_files: [store] }));
  const shown = async (text: string) => (await at.askRaw('GET', '/v1/secrets/api')).body.includes(text);
  await at.waitUntil('the store has its token', async () => readFileSync(stored, 'utf8') !== '' && shown('"store"'), {
    story,
  });
  await agent.kill('SIGTERM');
  await run('host evict gone --yes');
  await at.waitUntil('the store has no agent', () => shown('orphaned'));
}

async function startOps(): Promise<Child> {
  const password = 'the-password-of-the-issuer';
  const issuer = {
    secret: 'app-db',
    postgres: urlOf('rollcall'),
    password_file: at.write('issuer-password', password),
    owner: 'app',
    logins: ['app', 'app_a', 'app_b'],
    alternate: false,
    log: database.log,
  };
  const config = configure('ops', {
    issuers: [issuer],
    token_files: [{ name: 'app-db', secret: 'app-db', path: `${dir}/app-db`, send_only: true }],
    adopt_namespaces: ['shop'],
    scan_namespaces: ['shop'],
  });
  await database.query(`create role app login password '${new URL(FIRST_LOGIN).password}';
    create schema authorization app create table orders ()`);
  const setup = await run(`agent issuer-setup app-db --config ${config}`);
  const { stderr } = await database.psql(`${setup}\nalter role rollcall password '${password}';`);
  if (stderr.includes('ERROR')) throw new Error(stderr);
  await cluster.api('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  await cluster.api('POST', SECRETS, {
    metadata: { name: 'api', annotations: { 'rollcall/secret': 'shop-api', 'rollcall/send': 'API_TOKEN' } },
    stringData: { API_TOKEN: 'the-token-that-the-shop-has-always-had', THEIRS: 'kept' },
  });
  return startAgent('ops', config);
}

/** Resolves when nothing blocks `goal`. */
async function advanceTo(secret: string, goal: string): Promise<void> {
  let status: RotationStatus;
  const advance = async (): Promise<boolean> => {
    status = await at.ask<RotationStatus>('GET', `/v1/rotations/${secret}`);
    const { phase } = status.rotation;
    if (phase !== goal) await at.askRaw('POST', `/v1/rotations/${secret}/advance`, { from: phase });
    return phase === goal && status.blockers.length === 0;
  };
  const wait = { withinMs: 120_000, everyMs: 200, story: () => JSON.stringify(status) + story() };
  await at.waitUntil(`${secret} is in the phase ${goal}`, advance, wait);
}

async function start(secret: string): Promise<void> {
  const isStarted = async () => (await at.askRaw('POST', '/v1/rotations', { secret })).status === 200;
  await at.waitUntil(`${secret} is rotating`, isStarted, { withinMs: 120_000, everyMs: 500, story });
}

async function rotateAdopted(): Promise<void> {
  await start('shop-api');
  await advanceTo('shop-api', 'done');
  at.write('report.html', await run('rotation report shop-api'));
  at.write('report.json', await run('rotation report shop-api --json'));
}

/** The agent is frozen while the first leg ends, so the issuer has not begun the way back. */
async function stopBetweenLegs(ops: Child): Promise<void> {
  await start('app-db');
  await advanceTo('app-db', 'observe');
  await at.ask('POST', '/v1/rotations/app-db/advance', { from: 'observe' });
  await at.ask('POST', '/v1/rotations/app-db/pause', { reason: 'between the legs' });
  await advanceTo('app-db', 'disable');
  process.kill(ops.pid, 'SIGSTOP');
  await at.ask('POST', '/v1/rotations/app-db/resume', {});
  await at.askRaw('POST', '/v1/rotations/app-db/advance', { from: 'disable' });
  const { rotation } = await at.ask<RotationStatus>('GET', '/v1/rotations/app-db');
  if (!rotation.id.endsWith('-back') || rotation.phase !== 'planned') throw new Error(JSON.stringify(rotation));
}

async function describeAndStop(ops: Child): Promise<DeclaredFacts> {
  at.write('exported.yaml', await run('export'));
  at.write('audit.jsonl', await run('audit export'));
  const paths = ['/v1/secrets/api', '/v1/secrets/api/policy', '/v1/secrets/app-db/policy', '/v1/schedules'];
  const answers = Object.fromEntries(await Promise.all(paths.map(async (path) => [path, await at.ask('GET', path)])));
  await at.hub().kill('SIGTERM');
  process.kill(ops.pid, 'SIGCONT');
  await ops.kill('SIGTERM');
  const dump = ['--host', database.dir, '--port', String(database.port), '--username', 'postgres'];
  at.write('database.sql', execFileSync(join(findPostgres(15) ?? '', 'pg_dumpall'), dump));
  const { metadata, data } = await cluster.api<DeclaredFacts['secret']>('GET', `${SECRETS}/api`);
  const assigned = { uid: undefined, resourceVersion: undefined, creationTimestamp: undefined };
  return {
    stoppedAtMs: Date.now() + shiftMs,
    place: { dir, owner, log: database.log },
    answers,
    secret: { metadata: { ...metadata, ...assigned }, data },
  };
}

function archive(facts: DeclaredFacts): void {
  at.write('facts.json', JSON.stringify(facts));
  const omitted = ['*.sock', '*-shm', 'searched', './gone*'].map((name) => `--exclude=${name}`);
  execFileSync('tar', ['-czf', declaredArchiveOf(commit), '--owner=0', '--group=0', ...omitted, '-C', dir, '.']);
}
