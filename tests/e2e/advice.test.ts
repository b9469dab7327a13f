/** Follows what `secret scan` and `rotation status` print, while callers send requests. The commands come from the output. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RotationStatus, SecretRow } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { findNginx } from './harness/debian-tools.ts';
import { exchange } from './harness/exchange.ts';
import { freePort } from './harness/fleet.ts';
import { createRecorder } from './harness/recorder.ts';
import { openShell, type Shell } from './harness/shell.ts';
import { waitUntil } from './harness/wait-until.ts';

const OLD = randomBytes(24).toString('hex');
const DAEMON = `python3 ${join(import.meta.dirname, 'services/one-token.py')}`;
const { program: nginx } = await findNginx();
let shell: Shell;

// Skipped where nginx is not installed.
it.skipIf(nginx === undefined)(
  'the advice finishes a rotation, and refuses no request',
  { timeout: 600_000 },
  async () => {
    shell = openShell({ ROLLCALL_QUIET_WINDOW: '2s', ROLLCALL_STATE: 'web' });
    const { run } = shell;
    for (const name of ['etc', 'nginx']) mkdirSync(path(name));
    write('token.env', `NODE_TOKEN=${OLD}\n`);
    await run(`rollcall hub init --start --listen 127.0.0.1:${await freePort()}
    for host in web spare; do rollcall host add $host --token-out $host.token; done
    rollcall agent join web.token
    echo "scan_paths: [$PWD/etc, $PWD/typo]" >> web.yaml; rollcall agent reload
    ROLLCALL_SCAN_PATHS=$PWD/spare.yaml ROLLCALL_SCAN_PROCESSES=none rollcall agent join spare.token --state spare
    rollcall secret import fleet --env-file token.env --variable NODE_TOKEN --used-by web caller:ci`);

    const port = await wrapPrograms();
    const proxy = await startProxiedDaemon();
    const callers = [startCaller(proxy.port, 'app/1'), startCaller(port, 'app/1')];
    await followScan();
    await followRotation(port);
    expect(read('worker-token')).toBe(currentToken());
    await run('sh etc/cron');

    for (const report of [
      'secret scan fleet',
      'rotation status fleet',
      'secret show fleet',
      'status',
      'service check api',
      'service list',
    ])
      expect(flat(await run(`rollcall ${report} || test $? = 3`))).toMatch(
        /inner token of \S*api equals version 1 of fleet. That version is retired.* start a second daemon/,
      );
    await proxy.replaceInnerToken();
    await until('the report ends', async () => (await ask<SecretRow>('/v1/secrets/fleet')).innerTokens === undefined);
    expect(await run('rollcall service list')).not.toContain('inner');
    for (const stop of callers) expect(await stop()).toEqual([200]);
  },
);

/** Converts a cron line, a worker and a daemon. Resolves with the daemon's port. */
async function wrapPrograms(): Promise<number> {
  const { run } = shell;
  const { port, child } = await startDaemon(OLD);
  const stopCaller = startCaller(port, 'app/1', () => OLD);
  write('job', `curl -fsS -A "\${1-job/1}" -H "X-Node-Token: $NODE_TOKEN" http://127.0.0.1:${port}/`);
  write('etc/cron', `NODE_TOKEN=${OLD} sh job`);
  write('worker', 'printf %s "$NODE_TOKEN" > worker-token; exec sleep 600');
  const worker = start('sh worker', { NODE_TOKEN: OLD });
  await until('web has the token', async () => (await run('rollcall agent status --json')).includes('"fleet"'));
  const printed = await run('rollcall secret scan fleet', 3);

  write('etc/cron', commandIn(printed, 'run --secret fleet -- ', { PROGRAM: 'sh job' }));
  await run('sh etc/cron');
  await stop(worker);
  start(commandIn(printed, 'run .*--restart', { PROGRAM: 'sh worker' }).replace('--restart', '$& --start-timeout 1s'));
  await until('no service is known', async () =>
    JSON.stringify(await ask('/v1/secrets/fleet/plan')).includes('no_service'),
  );
  expect(commandIn(await run('rollcall rotation plan fleet || test $? = 3'), 'run')).toBe(
    commandIn(printed, 'run .*--listen'),
  );
  const moved = await freePort();
  await stop(child);
  start(
    commandIn(printed, 'run .*--listen', {
      ADDRESS: `127.0.0.1:${port}`,
      NEW_PORT: moved,
      PROGRAM: `${DAEMON} ${moved}`,
    }),
  );
  await until('the daemon is back', async () => (await call(port, OLD, 'app/1')) === 200);
  // As the advice says, the port is closed during this restart.
  expect((await stopCaller()).filter((status) => status !== 0)).toEqual([200]);
  return port;
}

async function followScan(): Promise<void> {
  const { run } = shell;
  write('etc/old notes', OLD);
  const printed = await run('rollcall secret scan fleet', 3);
  expect(printed).toMatch(/inner token +\S+daemon.env/);
  expect(printed).toMatch(/inner token +python3, process/);
  await run(commandIn(printed, 'secret dismiss'));
  await run(commandIn(printed, 'secret assign', { HOST: 'spare' }));
  write('web.yaml', read('web.yaml').replace(/, \S+typo/, ''));
  await run(commandIn(printed, 'agent reload'));
  await until('spare has the token', async () =>
    (await run('rollcall agent status --state spare --json')).includes('"fleet"'),
  );
  expect(await run(commandIn(printed, 'secret scan'))).toContain('Searched no processes (`scan_processes`) on: spare');
}

async function followRotation(port: number): Promise<void> {
  const { run } = shell;
  const statusWhen = async (what: string, matches: (status: RotationStatus) => boolean): Promise<string> => {
    await until(what, async () => matches(await ask('/v1/rotations/fleet')));
    return run('rollcall rotation status fleet');
  };
  const blockedBy = (wanted: string) =>
    statusWhen(wanted, ({ blockers }) => blockers.some(({ code }) => code === wanted));
  const stopForgotten = startCaller(port, 'forgotten/1', () => OLD);
  write('etc/backup', OLD);
  await shell.stop('spare/agent.pid');
  await run('rollcall rotation start fleet --auto');
  await run(commandIn(await blockedBy('host_offline'), 'rotation exclude', { HOST: 'spare' }));

  const observed = await blockedBy('old_version_used');
  expect(observed).toContain('forgotten/1');
  expect(await stopForgotten()).toEqual([200]);
  await run(commandIn(observed, 'run', { PROGRAM: 'sh job forgotten/1' }));
  const scanned = await run(commandIn(await blockedBy('copy_found'), 'secret scan'), 3);
  await run(commandIn(scanned, 'secret dismiss'));
  await run(commandIn(observed, 'rotation accept'));
  await run(commandIn(await statusWhen('nothing blocks', ({ blockers }) => blockers.length === 0), 'rotation advance'));
  await until(
    'the rotation ends',
    async () => (await ask<RotationStatus>('/v1/rotations/fleet')).rotation.phase === 'done',
  );
  expect(await call(port, OLD)).toBe(401);
}

/** A daemon behind nginx, with the shared token as its inner token. */
async function startProxiedDaemon(): Promise<{ readonly port: number; replaceInnerToken(): Promise<void> }> {
  const port = await freePort();
  const add = `rollcall service add api --secret fleet --proxy nginx --url http://127.0.0.1:${port}/ --reload-pid-file nginx/nginx.pid --inner-token-file etc/daemon.env --inner-token-variable NODE_TOKEN`;
  const startBehind = async (token: string) => {
    const daemon = await startDaemon(token);
    write('etc/daemon.env', `NODE_TOKEN=${token}\n`);
    const include = (part: string) => `include ${path(`web.d/proxy/api/nginx-${part}.conf`)};`;
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path temp;`);
    write(
      'nginx/nginx.conf',
      `pid nginx.pid; error_log errors; events {} http { access_log off; ${temporary.join(' ')} ${include('http')}
      server { listen 127.0.0.1:${port}; ${include('server')}
        location / { ${include('location')} proxy_pass http://127.0.0.1:${daemon.port}; } } }`,
    );
    await shell.run(add);
    return daemon;
  };
  const first = await startBehind(OLD);
  await shell.run(
    `${nginx} -p $PWD/nginx -e errors -c nginx.conf > /dev/null 2>&1; rollcall service check api --timeout 60s`,
  );
  const master = Number(read('nginx/nginx.pid'));
  const workers = () => readFileSync(`/proc/${master}/task/${master}/children`, 'utf8').trim().split(' ');
  const replaceInnerToken = async () => {
    expect(await call(first.port, OLD)).toBe(200);
    const second = await startBehind(randomBytes(24).toString('hex'));
    const before = workers();
    process.kill(master, 'SIGHUP');
    await until('the first daemon is idle', () => !workers().some((pid) => before.includes(pid)));
    await stop(first.child);
    expect([await call(second.port, OLD), await call(port, currentToken())]).toEqual([401, 200]);
  };
  return { port, replaceInnerToken };
}

async function startDaemon(token: string): Promise<{ readonly port: number; readonly child: ChildProcess }> {
  const port = await freePort();
  const child = start(`${DAEMON} ${port}`, { NODE_TOKEN: token });
  await until('the daemon answers', async () => (await call(port, token)) === 200);
  return { port, child };
}

function start(command: string, variables: Readonly<Record<string, string>> = {}): ChildProcess {
  const env = {
    PATH: `${shell.dir}:${process.env['PATH']}`,
    ROLLCALL_STATE: 'web',
    ROLLCALL_SCAN_PROCESSES: 'none',
    ...variables,
  };
  const child = spawn('sh', ['-c', `exec ${command}`], { cwd: shell.dir, env, stdio: 'ignore' });
  onTestFinished(() => stop(child));
  return child;
}

async function stop(child: ChildProcess): Promise<void> {
  if (child.kill()) await once(child, 'exit');
}

/** The result stops the caller, and resolves with the different statuses that it got. */
function startCaller(port: number, userAgent: string, token: () => string = currentToken): () => Promise<number[]> {
  const statuses = new Set<number>();
  const stopping = new AbortController();
  const loop = async () => {
    for (; !stopping.signal.aborted; await sleep(100)) statuses.add(await call(port, token(), userAgent));
    return [...statuses];
  };
  const ended = loop();
  const end = () => {
    stopping.abort();
    return ended;
  };
  onTestFinished(async () => void (await end()));
  return end;
}

/** Resolves with 0 if there is no answer. */
async function call(port: number, token: string, userAgent = 'check/1'): Promise<number> {
  const headers = { 'x-node-token': token, 'user-agent': userAgent, connection: 'close' };
  const answer = await fetch(`http://127.0.0.1:${port}/`, { headers }).catch(() => undefined);
  await answer?.arrayBuffer();
  return answer?.status ?? 0;
}

/** The first printed command that matches, with its placeholders filled in. */
function commandIn(printed: string, pattern: string, values: Readonly<Record<string, string | number>> = {}): string {
  const commands = [...printed.matchAll(/`(rollcall[^`]+)`|^ +(rollcall .+)$/gm)].map(([, inline, line]) =>
    flat(inline ?? line ?? ''),
  );
  const command = commands.find((one) => new RegExp(`^rollcall ${pattern}`).test(one));
  if (command === undefined) throw new Error(`no \`rollcall ${pattern}\` in:\n${printed}`);
  return command.replaceAll(/\b[A-Z_]{4,}\b/g, (word) => String(values[word] ?? word));
}

async function ask<T>(route: string): Promise<T> {
  return (
    await exchange({ socket: path('hub/operator.sock') }, { method: 'GET', path: route }, createRecorder())
  ).json<T>();
}

const until = (what: string, probe: () => boolean | Promise<boolean>) =>
  waitUntil(what, probe, { withinMs: 90_000, everyMs: 250, story: () => shell.printed.slice(-2).join('\n') });
const path = (name: string): string => join(shell.dir, name);
const read = (name: string): string => readFileSync(path(name), 'utf8');
const write = (name: string, text: string): void => writeFileSync(path(name), text, { mode: 0o600 });
const flat = (text: string): string => text.replaceAll(/\s+/g, ' ');
const currentToken = (): string => read('web.d/tokens/api/send');
