/**
 * Usage: node --conditions=rollcall-source tests/e2e/release-data/record-connected.ts COMMIT
 *
 * Runs a hub and an agent of that commit with Vault and three proxies, and archives what they wrote: a wrapped key, a
 * pool, stores, proxy files, schedules and an audit archive. A token and an issuer's key are in the middle of a rotation.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { type Child, startChild } from '../harness/child.ts';
import { createFleet } from '../harness/fleet.ts';
import { buildRelease } from '../harness/previous-release.ts';
import { type ProxyName, proxyNames } from '../harness/proxies.ts';
import { startVault } from '../harness/vault.ts';
import { owner, shiftedClock } from './archive.ts';
import {
  type ConnectedFacts,
  choosePorts,
  connectedArchiveOf,
  FIRST_KEY,
  INNER_TOKEN,
  startProxies,
} from './connected.ts';

const commit = execFileSync('git', ['rev-parse', '--verify', process.argv[2] ?? ''], { encoding: 'utf8' }).trim();
const main = await buildRelease(commit);
const shiftMs = Date.parse('2025-01-15T12:00:00Z') - Date.now();
const scratch = mkdtempSync(join(tmpdir(), 'rc-record-'));
writeFileSync(join(scratch, 'shift'), String(shiftMs));
const vault = await startVault();
const env = { ...shiftedClock(join(scratch, 'shift')), ...vault.env };
const at = await createFleet({ main, env, hubFlags: ['--heartbeat', '500ms', '--quiet-window', '1s'] });
const { dir } = at;
const ports = await choosePorts();
let agent: Child | undefined;
let stopProxies: (() => Promise<void>) | undefined;

try {
  for (const name of ['keys', 'temp']) mkdirSync(join(dir, name));
  await wrapKey();
  await joinPool();
  for (const name of proxyNames) await addProxy(name);
  stopProxies = await startProxies(dir, ports);
  await run(`audit archive ${dir}/archive.jsonl --before 0s`);
  await run(
    `secret import vendor --file ${at.write(`keys/${FIRST_KEY}`, FIRST_KEY)} --issuer web-1 --used-by pool:web`,
  );
  await run(`service check --state ${dir}/web-1 --timeout 2m`);
  for (const secret of ['api', 'vendor']) await rotateUntilObserve(secret);
  archive(await scheduleAndStop());
} finally {
  await agent?.kill();
  await stopProxies?.();
  await at.close();
  vault.stop();
  rmSync(scratch, { recursive: true });
}

async function run(line: string, ...more: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await at.rollcall(...line.split(' '), ...more);
  if (code !== 0) throw new Error(`${line}: ${stdout}${stderr}${agent?.stderr().slice(-3000)}`);
  return stdout;
}

async function wrapKey(): Promise<void> {
  await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
  await vault.call('POST', 'transit/keys/kek', { exportable: true, allow_plaintext_backup: true });
  await at.hub().kill('SIGTERM');
  await run(
    `hub rotate-kek --dir ${dir}/hub --new-kek-file ${dir}/wrapped.kek --kms vault://transit/kek --recovery-key-file ${dir}/recovery-key --yes`,
  );
  rmSync(at.files.kek, { force: true });
  await at.startHub('--kek-file', `${dir}/wrapped.kek`);
}

async function joinPool(): Promise<void> {
  await run('pool add web --hosts web-* --max-hosts 7 --expire-after 1h');
  await run(`pool token web --token-out ${dir}/web.token`);
  for (const secret of ['api', 'due', 'monthly']) await run(`secret create ${secret} --used-by pool:web`);
  copyFileSync(join(import.meta.dirname, '../../surface/issuer.sh'), join(dir, 'issuer.sh'));
  const stored = at.write('stored', '');
  const config = {
    state: `${dir}/web-1`,
    join: `${dir}/web.token`,
    host: 'web-1',
    scan_paths: [`${dir}/searched`],
    issuers: [{ secret: 'vendor', command: ['/bin/sh', `${dir}/issuer.sh`, `${dir}/keys`] }],
    token_files: [
      { name: 'ci', secret: 'api', store: 'vault://secret/ci' },
      {
        name: 'other-store',
        secret: 'due',
        store: 'command',
        store_command: ['/usr/bin/tee', stored],
        store_read_command: ['/bin/cat', stored],
      },
      { name: 'vendor', secret: 'vendor', path: `${dir}/vendor`, send_only: true },
    ],
  };
  const args = ['agent', 'start', '--config', at.write('web-1.yaml', JSON.stringify(config))];
  agent = startChild({ name: 'web-1', main, args, env, recorder: at.recorder });
  await at.waitUntil('a store has its token', () => readFileSync(stored, 'utf8') !== '', { story: agent.stderr });
}

/** Puts the lines that the command prints into a minimal configuration. */
async function addProxy(name: ProxyName): Promise<void> {
  const reload = {
    nginx: ['--reload-pid-file', `${dir}/nginx.pid`],
    haproxy: ['--reload-haproxy-socket', `${dir}/haproxy.sock`],
    caddy: ['--reload-command', `/bin/sh ${dir}/temp/reload-caddy.sh`],
  };
  const front = `127.0.0.1:${ports[name]}`;
  const back = `127.0.0.1:${ports.service}`;
  const inner = at.write('inner', INNER_TOKEN);
  const printed = await run(
    `service add ${name} --secret api --proxy ${name} --url http://${front}/ --inner-token-file ${inner} --state ${dir}/web-1 --json`,
    ...reload[name],
  );
  const { additions }: { additions: { lines: string[] }[] } = JSON.parse(printed);
  const [first, second, third] = additions.map(({ lines }) => lines.join('\n'));
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path temp/${kind};`,
  );
  const configurations = {
    nginx: `daemon off; pid nginx.pid; error_log stderr; worker_shutdown_timeout 10s; events {}
http {
  access_log off; ${temporary.join(' ')}
  ${first}
  server {
    listen ${front};
    ${second}
    location / { ${third} proxy_pass http://${back}; }
  }
}`,
    haproxy: `global
    maxconn 100
    stats socket ${dir}/haproxy.sock mode 600 level admin
defaults
    mode http
    timeout connect 30s
    timeout client 30s
    timeout server 30s
frontend api
    bind ${front}
${first}
    default_backend api
backend api
    server api ${back}`,
    caddy: `{
  ${first}
  auto_https off
}
http://${front} {
  bind 127.0.0.1
  ${second}
  reverse_proxy ${back}
}`,
  };
  at.write(`${name}.conf`, `${configurations[name]}\n`);
}

async function rotateUntilObserve(secret: string): Promise<void> {
  await run(`rotation start ${secret}`);
  let status: RotationStatus;
  const advance = async (): Promise<boolean> => {
    status = await at.ask<RotationStatus>('GET', `/v1/rotations/${secret}`);
    const { phase } = status.rotation;
    if (phase !== 'observe') await at.askRaw('POST', `/v1/rotations/${secret}/advance`, { from: phase });
    return phase === 'observe' && status.blockers.length === 0;
  };
  await at.waitUntil(`${secret} has switched`, advance, {
    withinMs: 120_000,
    everyMs: 300,
    story: () => JSON.stringify(status),
  });
}

async function scheduleAndStop(): Promise<ConnectedFacts> {
  await run('rotation start monthly --auto all --batch 3 --schedule', '0 9 1 * *');
  const paths = ['/v1/pools', '/v1/schedules', '/v1/secrets/api', '/v1/secrets/vendor'];
  const answers = Object.fromEntries(await Promise.all(paths.map(async (path) => [path, await at.ask('GET', path)])));
  const dueAtMs = (Math.ceil((Date.now() + shiftMs) / 60_000) + 1) * 60_000;
  await run('rotation start due --schedule', `${new Date(dueAtMs).getUTCMinutes()} 12 15 1 *`);
  await run(`hub backup ${dir}/hub.backup --dir ${dir}/hub --kek-file ${dir}/wrapped.kek`);
  await agent?.kill('SIGTERM');
  await at.hub().kill('SIGTERM');
  await stopProxies?.();
  const read = async <T>(path: string): Promise<T> => (await vault.call<{ data: T }>('GET', path)).data;
  const numbers = Object.keys((await read<{ versions: object }>('secret/metadata/ci')).versions);
  const versions = await Promise.all(
    numbers.map(async (n) => (await read<{ data: object }>(`secret/data/ci?version=${n}`)).data),
  );
  const keyBackup = (await read<{ backup: string }>('transit/backup/kek')).backup;
  return {
    stoppedAtMs: Date.now() + shiftMs,
    dueAtMs,
    place: { dir, owner, ports },
    answers,
    vault: { keyBackup, versions },
  };
}

function archive(facts: ConnectedFacts): void {
  at.write('facts.json', JSON.stringify(facts));
  // An agent of a pool refuses state that names another machine.
  const machine: object = JSON.parse(readFileSync(join(dir, 'web-1/machine.json'), 'utf8'));
  at.write('web-1/machine.json', JSON.stringify({ ...machine, hostname: 'web-1', machineId: '', addresses: [] }));
  const omitted = ['*.sock', '*-shm', 'searched', 'temp/*'].map((name) => `--exclude=${name}`);
  execFileSync('tar', ['-czf', connectedArchiveOf(commit), '--owner=0', '--group=0', ...omitted, '-C', dir, '.']);
}
