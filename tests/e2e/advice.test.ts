/** Follows what `secret scan` and `rotation status` print, while callers send requests. The commands come from the output. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AgentStatusAnswer, RotationStatus, SecretRow } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { findNginx } from './harness/debian-tools.ts';
import { exchange } from './harness/exchange.ts';
import { freePort } from './harness/fleet.ts';
import { createRecorder } from './harness/recorder.ts';
import { replaceWorkers } from './harness/replace-workers.ts';
import { openShell, type Shell } from './harness/shell.ts';
import { waitUntil } from './harness/wait-until.ts';

const OLD = randomBytes(24).toString('hex');
const DAEMON = `python3 ${join(import.meta.dirname, 'services/one-token.py')}`;
const LOG = 'web.d/log/rollcall-api.log';
const { program: nginx } = await findNginx();
let shell: Shell;

// Skipped without nginx, or without the right to mount.
it.skipIf(nginx === undefined || spawnSync('unshare', ['--mount', 'true']).status !== 0)(
  'the advice finishes a rotation, and refuses no request',
  { timeout: 900_000 },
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
    await followPermissions();
    const inContainer = await followMount();
    await followRotation(port);
    expect(readFileSync(inContainer, 'utf8')).toBe(currentToken());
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

  await run(commandIn(printed, 'service connect'));
  await run('sh etc/cron');
  await stop(worker);
  start(commandIn(printed, 'run .*--restart', { PROGRAM: 'sh worker' }).replace('--restart', '$& --start-timeout 1s'));
  await until('no service is known', async () =>
    JSON.stringify(await ask('/v1/secrets/fleet/plan')).includes('no_service'),
  );
  // The daemon has no unit, so each command names the next one.
  const connect = commandIn(await run('rollcall rotation plan fleet || test $? = 3'), 'service connect');
  const proposed = await run(`script -qec '${connect}' /dev/null < /dev/null`);
  const ofAll = await run(commandIn(proposed, 'secret scan'), 3);
  const ofFleet = await run(commandIn(ofAll, 'secret scan'), 3);
  const [, moved] = /--to 127\.0\.0\.1:(\d+)/.exec(ofFleet) ?? [];
  await stop(child);
  start(commandIn(ofFleet, 'run .*--listen', { PROGRAM: `${DAEMON} ${moved}` }));
  await until('the daemon is back', async () => (await call(port, OLD, 'app/1')) === 200);
  // The port is closed during this restart.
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

/** The agent gets mounts of its own, and loses the capabilities that let root read everything. */
async function followPermissions(): Promise<void> {
  const { run } = shell;
  const dropIn = read('web.d/api.yaml');
  await shell.stop('web/agent.pid');
  write('web.d/api.yaml', dropIn.replace(/socket: .*/, 'socket: /run/rollcall/api.sock'));
  await run(`mkdir -p etc/home systemd/inaccessible/dir; mkdir -m 0 etc/locked etc/empty
    unshare --mount sh -ec 'mount -t tmpfs tmpfs /run; mount -t proc -o hidepid=ptraceable proc /proc
      mount --bind systemd/inaccessible/dir etc/home
      setpriv --bounding-set=-sys_ptrace,-dac_override,-dac_read_search rollcall agent join < /dev/null'`);
  const check = async () => flat(await run('rollcall agent status || test $? = 3'));
  await until('the socket stays closed', async () => (await serviceProblem()) === 'socket_directory_unsafe');
  const fix = /run: (chmod 755 \/run)\b/.exec(await check())?.[1] ?? 'false';
  await run(`nsenter --mount --target $(cat web/agent.pid) ${fix}; chmod 0 ${LOG}`);

  await until('the socket opens', async () => (await serviceProblem()) === 'service_log_unreadable');
  await planHas('log_unreadable');
  const plan = flat(await run('rollcall rotation plan fleet || test $? = 3'));
  await run(`chmod 600 ${/cannot read the access log (\S+)\. Check/.exec(plan)?.[1]}`);
  await planLacks(/log_unreadable/);

  const printed = await run('rollcall secret scan fleet', 3);
  expect(printed).toContain('Give the agent read access');
  const unreadable = (name: string) => new RegExp(`unreadable +(\\S+/${name})`).exec(printed)?.[1] ?? '';
  await run(`chmod 700 ${unreadable('locked')}`);
  await run(commandIn(printed, 'secret dismiss', { HOST: 'web', PATH: unreadable('empty') }));
  expect(await run(commandIn(printed, 'secret scan'), 3)).not.toContain('unreadable');

  expect(plan).toMatch(/whether a container mounts [^.]+\.[^.]+ mount \/proc without `hidepid`/);
  expect(flat(printed)).toContain('mount /proc without `hidepid`');
  expect(flat(printed)).toMatch(/systemd hides \S+home .* restart the agent/);
  await shell.stop('web/agent.pid');
  write('web.d/api.yaml', dropIn);
  await run('rollcall agent join < /dev/null');
  await run(commandIn(printed, 'secret scan'));
  await planLacks(/_hidden|_unreadable/);
}

/** A container has mounted a directory that a cleanup job then deletes. Resolves with the token's path in its successor. */
async function followMount(): Promise<string> {
  const { run } = shell;
  const startContainer = async (source: string): Promise<ChildProcess> => {
    const child = start(`unshare --mount sh -ec 'mount --bind ${source} inside; exec sleep 600'`);
    await until('the container runs', () => readFileSync(`/proc/${child.pid}/comm`, 'utf8') === 'sleep\n');
    return child;
  };
  await run('mkdir inside; rollcall service add box --secret fleet --send-only');
  const stale = await startContainer('web.d/tokens/box');
  // A running agent would take up to a minute to notice.
  await shell.stop('web/agent.pid');
  await run('rm -r "$(realpath web.d/tokens/box)"; rollcall agent join < /dev/null');
  await planHas('path_mounted');
  expect(flat(await run('rollcall service check box --timeout 1ms', 3))).toContain('Mount the parent directory');
  await stop(stale);
  const { pid } = await startContainer('web.d/tokens');
  return `/proc/${pid}/cwd/inside/box/send`;
}

/** The copy has the identity of web, but none of its programs. */
async function followClone(): Promise<void> {
  const { run } = shell;
  await run(`mkdir -m 700 copy; cp -p web/state* copy
    ROLLCALL_SCAN_PATHS=$PWD/copy.yaml ROLLCALL_SCAN_PROCESSES=none rollcall agent join --state copy < /dev/null`);
  expect(await run(commandIn(await blockedBy('host_cloned'), 'audit list'))).toContain('127.0.0.1');
  await shell.stop('copy/agent.pid');
  await run('rm -r copy; rollcall host rejoin web --token-out again.token; rollcall agent join again.token --rejoin');
  await statusLacks(/host_cloned|service_missing/);
}

/** Lost lines stay listed, so the advised way to rotate a log comes first. */
async function followAccessLog(): Promise<void> {
  const { run } = shell;
  const rotateUnseen = async (afterwards: string): Promise<void> => {
    await shell.stop('web/agent.pid');
    await run(`mv ${LOG} ${LOG}.1`);
    await reloadNginx();
    await run(`${afterwards}; rollcall agent join < /dev/null; rollcall service check api --timeout 60s`);
  };
  await rotateUnseen(`gzip ${LOG}.1`);
  await statusLacks(/"log_|usage_un/);
  await rotateUnseen(`mv ${LOG}.1* nginx`);
  await run(`cp ${LOG} ${LOG}.1; : > ${LOG}`);

  const file = 'web.d/proxy/api/nginx-http.conf';
  const format = read(file);
  write(file, format.replaceAll('"version"', '"v"'));
  await reloadNginx();
  const printed = await statusWhen('the log has three gaps', ({ unverified = [] }) =>
    ['log_lost', 'log_truncated', 'log_malformed'].every((gap) => unverified.some(({ code }) => code === gap)),
  );
  for (const advice of ['gzip or zstd.', 'not with `copytruncate`.', 'reload the proxy.'])
    expect(flat(printed)).toContain(`${advice} This item stays listed`);
  expect(await serviceProblem()).toBe('service_log_malformed');
  write(file, format);
  await reloadNginx();
  await until('the log is understood', async () => (await serviceProblem()) === null);
}

async function followRotation(port: number): Promise<void> {
  const { run } = shell;
  const stopForgotten = startCaller(port, 'forgotten/1', () => OLD);
  write('etc/backup', OLD);
  await shell.stop('spare/agent.pid');
  await run('rollcall rotation start fleet --auto');
  await run('rollcall host add never --token-out never.token; rollcall secret assign fleet never');
  await run(`${commandIn(await blockedBy('host_not_joined'), 'host remove', { HOST: 'never' })} --yes`);
  await run(commandIn(await blockedBy('host_offline'), 'rotation exclude', { HOST: 'spare' }));

  const observed = await blockedBy('old_version_used');
  expect(observed).toContain('forgotten/1');
  expect(await stopForgotten()).toEqual([200]);
  await run(commandIn(observed, 'run', { PROGRAM: 'sh job forgotten/1' }));
  const scanned = await run(commandIn(await blockedBy('copy_found'), 'secret scan'), 3);
  await run(commandIn(scanned, 'secret dismiss'));
  await run(commandIn(observed, 'rotation accept fleet caller_unseen'));
  await run('rollcall host suspend web');
  await run(commandIn(await blockedBy('host_suspended'), 'host resume', { HOST: 'web' }));
  await statusLacks(/host_suspended|host_not_joined|host_offline/);
  await followClone();
  await followAccessLog();
  for (const phase of ['observe', 'disable']) {
    const printed = await statusWhen(
      `nothing blocks ${phase}`,
      ({ rotation, blockers }) => rotation.phase === phase && blockers.length === 0,
    );
    const { unverified = [] } = await ask<RotationStatus>('/v1/rotations/fleet');
    expect(
      unverified.filter(({ code, accepted }) => !accepted && !/^log_(lost|truncated|malformed)$/.test(code)),
    ).toEqual([]);
    await run(`${commandIn(printed, 'rotation advance')} --yes`);
  }
  await until(
    'the rotation ends',
    async () => (await ask<RotationStatus>('/v1/rotations/fleet')).rotation.phase === 'done',
  );
  expect(await call(port, OLD)).toBe(401);
  await planLacks(/log_truncated|log_lost|path_mounted/);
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
  const replaceInnerToken = async () => {
    expect(await call(first.port, OLD)).toBe(200);
    const second = await startBehind(randomBytes(24).toString('hex'));
    await reloadNginx();
    await stop(first.child);
    expect([await call(second.port, OLD), await call(port, currentToken())]).toEqual([401, 200]);
  };
  return { port, replaceInnerToken };
}

function reloadNginx(): Promise<void> {
  return replaceWorkers(path('nginx/nginx.pid'), (master) => process.kill(master, 'SIGHUP'));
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

async function statusWhen(what: string, matches: (status: RotationStatus) => boolean): Promise<string> {
  await until(what, async () => matches(await ask('/v1/rotations/fleet')));
  return shell.run('rollcall rotation status fleet');
}

async function serviceProblem(): Promise<string | null | undefined> {
  const { services } = await ask<AgentStatusAnswer>('/v1/status', 'web/agent.sock');
  return services?.find(({ name }) => name === 'api')?.problem;
}

async function ask<T>(route: string, socket = 'hub/operator.sock'): Promise<T> {
  return (await exchange({ socket: path(socket) }, { method: 'GET', path: route }, createRecorder())).json<T>();
}

const until = (what: string, probe: () => boolean | Promise<boolean>) =>
  waitUntil(what, probe, { withinMs: 90_000, everyMs: 250, story: () => shell.printed.slice(-2).join('\n') });
const blockedBy = (wanted: string) =>
  statusWhen(wanted, ({ blockers }) => blockers.some(({ code }) => code === wanted));
const planHas = (code: string) =>
  until(code, async () => JSON.stringify(await ask('/v1/secrets/fleet/plan')).includes(code));
const lacks = (route: string, codes: RegExp) =>
  expect.poll(async () => JSON.stringify(await ask(route)), { timeout: 90_000, interval: 250 }).not.toMatch(codes);
const planLacks = (codes: RegExp) => lacks('/v1/secrets/fleet/plan', codes);
const statusLacks = (codes: RegExp) => lacks('/v1/rotations/fleet', codes);
const path = (name: string): string => join(shell.dir, name);
const read = (name: string): string => readFileSync(path(name), 'utf8');
const write = (name: string, text: string): void => writeFileSync(path(name), text, { mode: 0o600 });
const flat = (text: string): string => text.replaceAll(/\s+/g, ' ');
const currentToken = (): string => read('web.d/tokens/api/send');
