/** `rollcall run` with unchanged programs on two hosts. The tests share one fleet, and cover docs/guides/special-cases.md. */
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Child, mainFile, startChild } from '../harness/child.ts';
import { freePort } from '../harness/fleet.ts';
import { runTool } from '../harness/tool.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { during, NotYet, sleep, whileBlocked } from '../harness/wait-until.ts';

type Host = 'a' | 'b';

const FIRST = 'the-token-that-the-run-fleet-began-with';
const WAIT = { timeout: 60_000, interval: 150 };
const fleet = useFleet({ hubFlags: ['--heartbeat', '300ms', '--quiet-window', '2s'] });
const ports = { a: { front: 0, back: 0 }, b: { front: 0, back: 0 } };
const agents = {} as Record<Host, Child>;
const daemons = {} as Record<Host, Child>;
const started: Child[] = [];

const argsOn = (host: Host): string[] => ['run', '--state', fleet().stateOf(host), '--secret', 'fleet'];
const tokenOn = (host: Host): string => readFileSync(`${fleet().stateOf(host)}.d/tokens/api/send`, 'utf8');
const status = (): Promise<RotationStatus> => fleet().ask('GET', '/v1/rotations/fleet');
const blockers = async (): Promise<string> => JSON.stringify((await status()).blockers);
const problemsOn = async (host: Host): Promise<string> => JSON.stringify(await fleet().agentStatus(host));
const prints = (child: Child, text: string | RegExp): Promise<void> =>
  expect.poll(() => child.stdout() + child.stderr(), WAIT).toMatch(text);

function run(
  host: Host,
  args: readonly string[],
  more: { under?: string[]; input?: Buffer; env?: Record<string, string> } = {},
): Child {
  const child = startChild({ name: 'run', args: [...argsOn(host), ...args], recorder: fleet().recorder, ...more });
  started.push(child);
  return child;
}

async function rollcall(line: string): Promise<string> {
  const ran = await fleet().rollcall(...line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran.stdout.replaceAll(/\s+/g, ' ');
}

function startAgent(host: Host, ...flags: string[]): void {
  agents[host] = fleet().startAgent(host, '--config', `${fleet().stateOf(host)}.yaml`, ...flags);
}

/** A shell stays above the daemon, and fails with any other token than the one in the file `only-HOST`. */
function startDaemon(host: Host, variable = 'FLEET_KEY'): Child {
  const { front, back } = ports[host];
  const [program, file, peer] = host === 'a' ? ['python3', 'daemon.py', ports.b] : ['perl', 'daemon.pl', ports.a];
  const script = 'if [ -e "$0" ] && [ "$(cat "$0")" != "$FLEET_KEY" ]; then exit 7; fi; "$@"; exit';
  const command = [
    'sh',
    '-c',
    script,
    join(fleet().dir, `only-${host}`),
    program,
    join(import.meta.dirname, file),
    variable,
    `${back}`,
    `${peer.front}`,
  ];
  // As from a unit that still loads its environment file.
  const env = { FLEET_KEY: FIRST };
  daemons[host] = run(
    host,
    ['--name', 'api', '--listen', `127.0.0.1:${front}`, '--to', `:${back}`, '--drain-timeout', '3s', '--', ...command],
    { env },
  );
  return daemons[host];
}

/** Each process prints the id of a helper whose parent has ended. It fails like the daemon of its host. */
async function startOverlapping(): Promise<{ readonly child: Child; readonly askPid: () => Promise<string> }> {
  const port = await freePort();
  const script =
    '(sleep 200 & echo $!); if [ -e "$0" ] && [ "$(cat "$0")" != "$FLEET_KEY" ]; then exit 7; fi; exec "$@"';
  const server = ['python3', join(import.meta.dirname, 'daemon.py'), 'FLEET_KEY', '{port}', '0'];
  const command = ['sh', '-c', script, join(fleet().dir, 'only-a'), ...server];
  const child = run('a', ['--hold', `127.0.0.1:${port}`, '--', ...command]);
  const askPid = async (): Promise<string> => (await get(port, '')).text();
  await expect.poll(askPid, WAIT).toMatch(/^\d+$/);
  return { child, askPid };
}

const liveHelpersOf = (child: Child): boolean[] =>
  child
    .stdout()
    .trim()
    .split('\n')
    .map((pid) => existsSync(`/proc/${pid}`));

function get(port: number, token: string, path = '/nodes', userAgent = 'test/1'): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}${path}`, { headers: { 'X-Node-Token': token, 'User-Agent': userAgent } });
}

async function call(port: number, token: string, path?: string): Promise<number> {
  const response = await get(port, token, path);
  await response.text();
  return response.status;
}

const serves = (host: Host): Promise<void> => expect.poll(() => call(ports[host].front, tokenOn(host)), WAIT).toBe(200);

/** By default, each request goes from a to b and back to a. */
async function underTraffic(
  act: () => Promise<void>,
  send = (): Promise<number> => call(ports.a.front, tokenOn('a'), '/circle'),
): Promise<void> {
  const results = new Set<unknown>();
  let isOver = false;
  const loops = [1, 2, 3].map(async () => {
    for (; !isOver; await sleep(100)) results.add(await send().catch((error: unknown) => (error as Error).cause));
  });
  await act().finally(() => {
    isOver = true;
  });
  await Promise.all(loops);
  expect([...results]).toEqual([200]);
}

async function reaches(phase: string): Promise<void> {
  const look = async (): Promise<string> => {
    const now = await status();
    if (now.rotation.phase === phase) return phase;
    if (now.blockers.length === 0 && !now.unverified?.length)
      await fleet().ask('POST', '/v1/rotations/fleet/advance', { from: now.rotation.phase });
    throw new NotYet(JSON.stringify([now.rotation.phase, now.blockers, now.unverified]));
  };
  await fleet().waitUntil(phase, look, { ...whileBlocked, withinMs: WAIT.timeout, everyMs: WAIT.interval });
}

beforeAll(async () => {
  await rollcall(`secret import fleet --env-file ${fleet().write('env', `FLEET_KEY=${FIRST}\n`)} --variable FLEET_KEY`);
  await rollcall('secret create other');
  fleet().write('searched/notes', 'none');
  for (const host of ['a', 'b'] as const) {
    ports[host] = { front: await freePort(), back: await freePort() };
    fleet().write(`state-${host}.yaml`, 'log_level: debug\n');
    startAgent(host, '--join', fleet().write(`${host}.token`, await fleet().addHost(host)));
  }
  for (const host of ['a', 'b'] as const)
    await fleet().waitUntil(
      'the host has both secrets',
      async () => (await fleet().agentStatus(host)).tokens?.length === 2,
    );
}, 120_000);

afterAll(async () => {
  await Promise.all(started.map((child) => child.kill('SIGTERM')));
});

describe('a program', { timeout: 120_000 }, () => {
  it('gets its secrets, input and arguments, also in overlapping first runs, and adds no output', async () => {
    const script = 'echo "$FLEET_KEY $0 $(cat) $(echo $KEY | cut -c1-4)"; yes | head -1; exit 9';
    const jobs = [1, 2, 3].map(() =>
      run('a', ['--secret', 'KEY=other', '--', 'sh', '-c', script, '--json'], {
        input: Buffer.from('in'),
        env: { PATH: '/usr/bin:/bin' },
      }),
    );
    for (const job of jobs)
      expect([(await job.ended).code, job.stdout(), job.stderr()]).toEqual([9, `${FIRST} --json in rcf_\ny\n`, '']);
  });

  it('gets a rendered template', async () => {
    const template = fleet().write('job.tmpl', '{{send}} {{send | bcrypt}}');
    const job = run('a', ['--template', template, '--', 'cat', '{template}']);
    expect([(await job.ended).code, job.stdout()]).toEqual([0, expect.stringContaining(`${FIRST} $2a$10$`)]);
  });

  it.each([
    [['--', './missing'], 127, 'run_program_unusable'],
    [['--secret', 'FLEET_KEY=other', '--', 'true'], 2, 'FLEET_KEY would be set twice'],
    [['--secret', 'typo', '--', 'true'], 3, 'run_secret_missing'],
  ])('is not started with %j', async (args, code, text) => {
    const job = run('a', args);
    expect([(await job.ended).code, job.stderr()]).toEqual([code, expect.stringContaining(text)]);
    expect(existsSync(`${fleet().stateOf('a')}.d/run-typo.yaml`)).toBe(false);
  });

  it('starts while the agent is down and its configuration has a typo, unless it is the first', async () => {
    await agents.a.kill('SIGKILL');
    const typo = fleet().write('state-a.d/typo.yaml', 'token_fils: []\n');
    const job = run('a', ['--', 'printenv', 'FLEET_KEY']);
    const first = run('a', ['--secret', 'KEY=third', '--', 'true']);
    const codes = [(await job.ended).code, (await first.ended).code];
    rmSync(typo);
    startAgent('a');
    expect([codes, job.stdout()]).toEqual([[0, 2], `${FIRST}\n`]);
    expect(job.stderr()).toContain('does not load');
    expect(first.stderr()).toContain('typo.yaml');
    await expect.poll(() => problemsOn('a'), WAIT).toContain('run-fleet');
  });

  it('is open to a group only while the grant lasts', async () => {
    const directory = `${fleet().stateOf('b')}.d/tokens/run-other--group-${process.getgid?.()}`;
    for (const _round of [1, 2]) {
      const granted = await rollcall(
        `run --state ${fleet().stateOf('b')} --secret other --grant :${process.getgid?.()}`,
      );
      await expect.poll(() => statSync(directory).mode & 0o077, WAIT).toBe(0o050);
      await rollcall(/service remove \S+ --state \S+/.exec(granted)?.[0] ?? '');
      await expect.poll(() => statSync(directory).mode & 0o077, WAIT).toBe(0);
    }
  });

  it.each([[[]], [['--restart']]])('dies by its signal, and has the terminal, with %j', async (flags) => {
    const job = run('a', [...flags, '--', 'sh', '-c', 'echo up; exec sleep 100']);
    await prints(job, 'up');
    expect(await job.kill('SIGUSR1')).toEqual({ code: null, signal: 'SIGUSR1' });
    const typed = await runTool(
      'python3',
      [join(import.meta.dirname, 'terminal.py'), process.execPath, mainFile, ...argsOn('a'), ...flags, '--'],
      { withinMs: 90_000 },
    );
    expect(typed.stdout.toString() + typed.stderr).toContain('read hello after 1 interrupts');
  });

  it('has its orphans reaped and gets signals as the first process of a container', async () => {
    const script =
      'trap "exit 5" TERM; o=$(sleep 0.1 > /dev/null & echo $!); while [ -e /proc/$o ]; do sleep 0.1; done; kill 1; sleep 50 & wait';
    const job = run('a', ['--', 'sh', '-c', script], { under: ['unshare', '-cpf', '--mount-proc', '--kill-child'] });
    expect([(await job.ended).code, job.stderr()]).toEqual([5, '']);
  });
});

describe('a rotation', { timeout: 240_000 }, () => {
  it('is not ready while a daemon reads another variable', async () => {
    await prints(startDaemon('a', 'WRONG'), 'run_token_refused');
    await expect.poll(() => problemsOn('a'), WAIT).toContain('run_token_refused');
    expect(await call(ports.a.front, '', `/?key=${FIRST}`)).toBe(401);
    await prints(daemons.a, 'it was in the query');
    await expect.poll(() => problemsOn('a'), WAIT).toContain('run_token_misplaced');
    const plan = async (): Promise<string> => (await fleet().rollcall('rotation', 'plan', 'fleet')).stdout;
    await expect.poll(plan, WAIT).toContain('--query-parameter');
    await daemons.a.kill('SIGTERM');
    startDaemon('a');
    await rollcall(`service check api --timeout 60s --state ${fleet().stateOf('a')}`);
    await rollcall('secret scan fleet');
    startDaemon('b');
    await serves('b');
  });

  it('restarts daemons that call each other, and waits for each process with the old version', async () => {
    const worker = run('b', [
      '--restart',
      '--name',
      'worker',
      '--start-timeout',
      '1s',
      '--',
      'sh',
      '-c',
      'echo "$FLEET_KEY"; exec sleep 200',
    ]);
    // Only its lock shows this one: it has no environment, and will have no wrapper.
    const orphan = run('a', ['--restart', '--', 'sh', '-c', 'echo $$; exec env -i sleep 200 > /dev/null 2>&1']);
    await prints(orphan, /^\d+\n/);
    await orphan.kill('SIGKILL');
    await agents.b.kill('SIGKILL');
    // Only its environment shows this one.
    const job = run('b', [
      '--',
      'python3',
      '-uc',
      'import os, time; os.closerange(3, 999); print("up"); time.sleep(200)',
    ]);
    await prints(job, 'up');
    await prints(worker, FIRST);
    const web = await startOverlapping();
    const firstPid = await web.askPid();
    startAgent('b');
    const stream = (await get(ports.a.front, FIRST, '/stream')).text().catch(() => 'cut');
    await underTraffic(async () => {
      await rollcall('rotation start fleet --auto');
      for (const daemon of [daemons.a, daemons.b, worker, web.child]) await prints(daemon, 'with version 2');
      await expect.poll(() => liveHelpersOf(web.child), WAIT).toEqual([false, true]);
      expect([existsSync(`/proc/${firstPid}`), await web.askPid()]).toEqual([false, expect.stringMatching(/^\d+$/)]);
      await web.child.kill('SIGTERM');
      await stream;
      expect(worker.stdout()).toBe(`${FIRST}\n${tokenOn('b')}\n`);
      await expect.poll(blockers, WAIT).toContain(`process ${job.pid} has version 1`);

      expect(await rollcall('rotation status fleet')).toMatch(/process \d+ has version 1/);
      await Promise.all([job.kill(), worker.kill('SIGTERM'), agents.a.kill('SIGKILL')]);
      startAgent('a');
      const isHeld = async (): Promise<void> =>
        expect(await blockers()).toMatch(/"who":"a","code":"(?:token_file|host_offline)/);
      await during(4_000, isHeld, 150);
      await expect.poll(() => problemsOn('a'), WAIT).toContain('run_process_running');
      await expect.poll(blockers, WAIT).toContain(`process ${orphan.pid} has version 1`);
      process.kill(Number(orphan.stdout()));

      await reaches('done');
    });
    for (const port of Object.values(ports).flatMap(Object.values<number>)) expect(await call(port, FIRST)).toBe(401);
  });

  it('keeps the previous version for a daemon that does not come back, and rolls back', async () => {
    const before = tokenOn('a');
    const only = fleet().write('only-a', before);
    const web = await startOverlapping();
    const firstPid = await web.askPid();
    await underTraffic(async () => {
      await rollcall('rotation start fleet --auto');
      await expect.poll(blockers, WAIT).toContain('with version 3, it exited with status 7');
      await prints(web.child, 'run_restart_failed');
      await expect.poll(() => liveHelpersOf(web.child), WAIT).toEqual([true, false]);
      await during(1_500, async () => expect(await call(ports.b.back, before)).toBe(200), 150);
      await rollcall('rotation rollback fleet --yes --reason broken');
      await reaches('rolled_back');
    });
    expect(await call(ports.a.back, before)).toBe(200);
    expect(await web.askPid()).toBe(firstPid);
    await web.child.kill('SIGTERM');
    rmSync(only);
  });

  it('goes back for a worker that fails late, and spares the next host', async () => {
    const before = tokenOn('a');
    const script = `echo up; [ "$FLEET_KEY" = "$(cat "$0")" ] && exec sleep 200; sleep 4; exit 8`;
    const worker = run('a', [
      '--restart',
      '--name',
      'late',
      '--',
      'sh',
      '-c',
      script,
      fleet().write('worker-token', before),
    ]);
    await prints(worker, 'up');
    await rollcall('rotation start fleet --auto');
    await expect.poll(blockers, WAIT).toContain('with version 4, it exited with status 8');
    await during(1_500, async () => expect(await call(ports.b.back, before)).toBe(200), 150);
    await prints(worker, 'up\nup\nup\n');
    await worker.kill('SIGTERM');
    await prints(daemons.b, 'with version 4');
    const rollBack = (): Promise<void> =>
      rollcall('rotation rollback fleet --yes --reason broken').then(() => reaches('rolled_back'));
    await underTraffic(rollBack, () => call(ports.b.front, before));
    expect(await call(ports.b.back, before)).toBe(200);
  });

  it('ends a leaked version, and does not wait for a daemon that was stopped', async () => {
    const leaked = tokenOn('a');
    await daemons.b.kill('SIGTERM');
    // The hub must hear of the stop, or it counts as a crash. The first heartbeat may have left before it.
    for (let n = 0; n < 2; n += 1) {
      const { lastSeenAt } = await fleet().host('b');
      await expect.poll(async () => (await fleet().host('b')).lastSeenAt, WAIT).not.toBe(lastSeenAt);
    }
    await agents.b.kill('SIGTERM');
    startAgent('b');
    await expect.poll(() => problemsOn('b'), WAIT).toContain('run_stopped');
    await rollcall('rotation start fleet --reason leak --deadline 10m --yes');
    await expect.poll(() => call(ports.a.back, leaked), WAIT).toBe(401);
    await serves('a');
    // The last requests of the previous test may have been reported during this rotation, so their callers must switch.
    for (const caller of ['control/1', 'node-daemon/1'])
      await (await get(ports.a.front, tokenOn('a'), '/nodes', caller)).text();
    await reaches('done');
    for (const port of Object.values(ports.a)) expect(await call(port, leaked)).toBe(401);
  });
});

describe('a daemon', { timeout: 120_000 }, () => {
  it('starts before the agent and the hub, is missed after a crash, and can be removed', async () => {
    await Promise.all([agents.b.kill(), fleet().hub().kill('SIGTERM')]);
    startDaemon('b');
    await serves('b');
    await fleet().startHub();
    startAgent('b');

    await expect.poll(async () => (await fleet().agentStatus('b')).services, WAIT).toMatchObject([{ passed: true }]);
    process.kill(Number(await (await get(ports.b.front, tokenOn('b'))).text()), 'SIGKILL');
    expect((await daemons.b.ended).code).toBe(137);
    await expect.poll(() => problemsOn('b'), WAIT).toContain('run_not_running');
    await rollcall(`service remove api --state ${fleet().stateOf('b')}`);
    expect(await problemsOn('b')).not.toContain('run_not_running');
  });

  it('serves TLS with an identity, and is reported if it listens beyond loopback', async () => {
    // The network namespace keeps the open port private.
    const ask = `until curl -sfk -o /dev/null -H "X-Node-Token: $FLEET_KEY" https://127.0.0.1:8443/; do sleep 0.2; done; echo served`;
    await rollcall('identity assign /service/web b');
    const flags = ['--listen', ':8443', '--to', ':8081', '--tls-identity', '/service/web'];
    const script = `python3 ${import.meta.dirname}/daemon.py FLEET_KEY 8081 0 0.0.0.0 & ${ask}; wait`;
    const daemon = run('b', [...flags, '--', 'sh', '-c', script], {
      under: ['unshare', '-rn', 'sh', '-c', 'ip link set lo up; exec "$@"', '-'],
    });
    await prints(daemon, 'served');
    await expect.poll(() => problemsOn('b'), WAIT).toContain('run_backend_exposed');
    await expect.poll(() => rollcall('rotation plan fleet'), WAIT).toContain('an address other than loopback');
    await rollcall(`service remove port-8443 --state ${fleet().stateOf('b')}`);
    // No agent tracks the daemon now, so its token is a stray copy.
    await expect
      .poll(async () => (await fleet().rollcall('secret', 'scan', 'fleet')).stdout, WAIT)
      .toContain('python3');
  });

  it('ends when its host loses the secret', async () => {
    await rollcall('secret assign fleet b');
    await rollcall('secret unassign fleet all');
    expect((await daemons.a.ended).code).toBe(3);
    expect(daemons.a.stderr()).toContain('run_secret_withdrawn');
    await expect(call(ports.a.back, FIRST)).rejects.toThrow('fetch failed');
  });
});
