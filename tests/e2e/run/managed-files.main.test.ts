/** A daemon that opens its own file for each request, and a cron file. Covers docs/reference/managed-files.md. */
import { execFileSync } from 'node:child_process';
import { linkSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Child, startChild } from '../harness/child.ts';
import { freePort } from '../harness/fleet.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { sleep } from '../harness/wait-until.ts';

const FIRST = 'the-token-that-was-in-these-files-first';
const WAIT = { timeout: 90_000, interval: 150 };
/** It accepts a token only if its file, its argument and an inherited variable all have it. */
const DAEMON = `
import http.server, os, sys
_, path, port, argument, broken = sys.argv
if os.path.exists(broken) and open(broken).read() != argument: sys.exit(7)
class Check(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        tokens = {self.headers["X-Node-Token"], open(path).read().split('"')[1], argument, os.environ["PEER"].split("=")[1]}
        self.send_response(200 if len(tokens) == 1 else 401)
        self.end_headers()
    def log_message(self, *_): pass
http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Check).serve_forever()
`;

const fleet = useFleet({ hubFlags: ['--heartbeat', '300ms', '--quiet-window', '2s'] });
const started: Child[] = [];
let front = 0;
let leaked = '';

const envWith = (token: string) => `# Grüße\r\nNODE_TOKEN="${token}"\r\n`;
const cronWith = (token: string) => `0 3 * * * root curl -H X-Node-Token:${token} localhost\n`;
const twoWith = (token: string) => `API_TOKEN=${token}\nDATA_KEY=${FIRST}\n`;
const pathOf = (name: string) => join(fleet().dir, 'searched', name);
const read = (name: string) => readFileSync(pathOf(name), 'utf8');
const sent = () => /Token:(\S+)/.exec(read('cron'))?.[1] ?? '';
const status = (): Promise<RotationStatus> => fleet().ask('GET', '/v1/rotations/fleet');
const service = (...args: string[]) => fleet().rollcall('service', ...args, '--state', fleet().stateOf('a'));

async function rollcall(...args: string[]) {
  const ran = await fleet().rollcall(...args);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
}

function run(...args: string[]): Child {
  const all = ['run', '--state', fleet().stateOf('a'), '--secret', 'fleet', ...args];
  const env = { PEER: `http://localhost/?token=${FIRST}` };
  started.push(startChild({ name: 'run', args: all, recorder: fleet().recorder, env }));
  return started.at(-1) as Child;
}

async function call(token = sent()): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${front}/`, { headers: { 'X-Node-Token': token } });
  await response.text();
  return response.status;
}

async function underTraffic(act: () => Promise<void>) {
  const results = new Set<unknown>();
  const done = new AbortController();
  const calling = (async () => {
    for (; !done.signal.aborted; await sleep(50)) results.add(await call().catch(String));
  })();
  await act().finally(() => done.abort());
  await calling;
  expect([...results]).toEqual([200]);
}

/** A rollback does not end by itself. */
async function reaches(phase: string) {
  const look = async () => {
    const now = await status();
    if (now.outlook === 'ready') await fleet().rollcall('rotation', 'advance', 'fleet', '--yes');
    return JSON.stringify(now);
  };
  await expect.poll(look, WAIT).toContain(`"phase":"${phase}"`);
}

beforeAll(async () => {
  const file = fleet().write('searched/env', envWith(FIRST));
  fleet().write('searched/cron', cronWith(FIRST));
  await rollcall('secret', 'import', 'fleet', '--env-file', file, '--variable', 'NODE_TOKEN');
  const config = fleet().write('state-a.yaml', 'log_level: debug\n');
  fleet().startAgent('a', '--config', config, '--join', fleet().write('a.token', await fleet().addHost('a')));
  await fleet().waitUntil('the host has the token', async () => (await fleet().agentStatus('a')).tokens?.length === 1);
}, 120_000);

afterAll(async () => {
  await Promise.all(started.map((child) => child.kill('SIGTERM')));
});

describe('managed files', { timeout: 240_000 }, () => {
  it('are refused while git tracks them, unless that is allowed', async () => {
    execFileSync('sh', ['-c', 'git init -q && git add -f cron'], { cwd: pathOf('') });
    expect((await service('connect', pathOf('cron'), '--yes')).stderr).toContain('managed_file_tracked');
    expect(await service('connect', pathOf('cron'), '--dry-run', '--force')).toMatchObject({ code: 0 });
    expect(await service('connect', pathOf('cron'), '--yes', '--allow-tracked-file')).toMatchObject({ code: 0 });
    expect(await service('connect', pathOf('env'), '--yes')).toMatchObject({ code: 0 });
    await rollcall('secret', 'scan', 'fleet');
  });

  it('are shown by their paths, and keep their names in JSON', async () => {
    const shown = async (): Promise<string[]> => {
      const results = await Promise.all([
        service('check', pathOf('env')),
        fleet().rollcall('agent', 'status', '--state', fleet().stateOf('a')),
        fleet().rollcall('secret', 'show', 'fleet'),
        fleet().rollcall('rotation', 'plan', 'fleet'),
      ]);
      return results.map(({ stdout }) => stdout.replaceAll(/\s/g, ''));
    };
    const named = { name: expect.stringMatching(/^file-env-/), path: pathOf('env') };
    await expect
      .poll(() => fleet().ask('GET', '/v1/secrets/fleet/plan'), WAIT)
      .toMatchObject({ managedFiles: expect.arrayContaining([named]) });
    for (const text of await shown())
      expect([text.includes(pathOf('env')), text.includes('file-env-')]).toEqual([true, false]);
  });

  it('show each copy by name, and leave a key with the same value to root', async () => {
    const path = fleet().write('searched/two', twoWith(FIRST));
    const { stdout } = await service('connect', path, '--yes');
    expect(stdout).toMatch(/API_TOKEN = \*+ +gets fleet\n.*DATA_KEY = \*+ +stays unchanged for now/);
    expect((await service('list')).stdout).toContain('managed_file_copy_undecided');
    expect(await service('connect', path, '--skip', 'DATA_KYE')).toMatchObject({ code: 2 });
    expect(await service('connect', path, '--skip', 'DATA_KEY')).toMatchObject({ code: 0 });
    expect((await service('list')).stdout).not.toContain('managed_file_copy_undecided');
  });

  it('are no databases, and the scan proposes none', async () => {
    const database = new DatabaseSync(pathOf('data'));
    database.exec(`create table settings(value); insert into settings values('{"token":"${FIRST}"}')`);
    database.close();
    const { stdout } = await fleet().rollcall('secret', 'scan', 'fleet');
    expect([stdout.includes('data (database)'), stdout.includes('service connect')]).toEqual([true, false]);
    expect((await service('connect', pathOf('data'), '--force')).stderr).toContain('managed_file_unsupported');
    rmSync(pathOf('data'));
    await rollcall('secret', 'scan', 'fleet');
  });

  it('go with a placeholder in the arguments, and not with a literal copy', async () => {
    const outcomeOf = async (job: Child) => [(await job.ended).code, job.stderr()];
    const warning = expect.stringContaining('run_secret_in_arguments');
    expect(await outcomeOf(run('--', 'true', FIRST))).toEqual([0, warning]);
    expect(await outcomeOf(run('--file', pathOf('env'), '--', 'true', FIRST))).toEqual([2, warning]);
    const job = run('--', 'sh', '-c', 'test "$0" = "-t=$NODE_TOKEN"', '-t={rollcall:NODE_TOKEN}');
    expect(await outcomeOf(job)).toEqual([0, expect.stringContaining('every user of this host')]);
  });

  it('return with a daemon that fails with the new version, and on a rollback', async () => {
    front = await freePort();
    const back = `${await freePort()}`;
    const program = [
      'python3',
      '-c',
      DAEMON,
      pathOf('env'),
      back,
      '{rollcall:NODE_TOKEN}',
      fleet().write('only', FIRST),
    ];
    run('--file', pathOf('env'), '--listen', `127.0.0.1:${front}`, '--to', back, '--', ...program);
    await expect.poll(call, WAIT).toBe(200);
    await underTraffic(async () => {
      await rollcall('rotation', 'start', 'fleet', '--auto', 'all');
      await expect.poll(async () => JSON.stringify((await status()).blockers), WAIT).toContain('status 7');
      await expect.poll(() => read('env'), WAIT).toBe(envWith(FIRST));
      expect(sent()).not.toBe(FIRST);
      await rollcall('rotation', 'rollback', 'fleet', '--reason', 'test', '--yes');
      await reaches('rolled_back');
    });
    expect(read('cron')).toBe(cronWith(FIRST));
    rmSync(join(fleet().dir, 'only'));
  });

  it('change in step with the daemon, and no request is refused', async () => {
    await underTraffic(async () => {
      await rollcall('rotation', 'start', 'fleet', '--auto', 'all');
      await reaches('done');
    });
    expect([read('env'), await call(FIRST)]).toEqual([envWith(sent()), 401]);
    expect(read('two')).toBe(twoWith(sent()));
  });

  it('give the current version to a program whose unit has loaded a disabled one', async () => {
    const job = run('--file', pathOf('env'), '--', 'printenv', 'PEER');
    expect([(await job.ended).code, job.stdout()]).toEqual([0, `http://localhost/?token=${sent()}\n`]);
  });

  it('are repaired after a deployment, and keep their version when they are removed', async () => {
    const current = read('cron');
    renameSync(fleet().write('deployed', cronWith(FIRST)), pathOf('cron'));
    await expect.poll(() => read('cron'), WAIT).toBe(current);
    await expect.poll(async () => (await service('list')).stdout, WAIT).toContain('managed_file_reverted');
    expect(await service('remove', pathOf('cron'))).toMatchObject({ code: 0 });
    expect((await service('list')).stdout).not.toContain('cron');
    expect(read('cron')).toBe(current);
  });

  it('that cannot be written leave their daemon running, until a deadline gives it the new version', async () => {
    await Promise.all(started.splice(0).map((child) => child.kill('SIGTERM')));
    const script = 'echo "$NODE_TOKEN"; exec sleep 600';
    const daemon = run('--file', pathOf('env'), '--restart', '--start-timeout', '1s', '--', 'sh', '-c', script);
    const before = `${sent()}\n`;
    leaked = sent();
    rmSync(pathOf('cron'));
    await expect.poll(() => daemon.stdout(), WAIT).toBe(before);
    linkSync(pathOf('env'), join(fleet().dir, 'snapshot'));
    await rollcall('rotation', 'start', 'fleet', '--reason', 'leak', '--deadline', '15s', '--yes');
    await expect.poll(async () => JSON.stringify((await status()).blockers), WAIT).toContain('another hard link');
    await expect.poll(() => daemon.stdout(), WAIT).not.toBe(before);
    await expect.poll(() => `${before}${/=(.*)/.exec(read('two'))?.[1]}\n`, WAIT).toBe(daemon.stdout());
  });

  it('from an old image show the leaked version to the scan, also on a host that joins later', async () => {
    await Promise.all(started.splice(0).map((child) => child.kill('SIGTERM')));
    rmSync(join(fleet().dir, 'snapshot'));
    await reaches('done');
    fleet().write('searched/image', envWith(leaked));
    const config = fleet().write('state-b.yaml', 'log_level: debug\n');
    fleet().startAgent('b', '--config', config, '--join', fleet().write('b.token', await fleet().addHost('b')));
    await fleet().waitUntil(
      'the host has the token',
      async () => (await fleet().agentStatus('b')).tokens?.length === 1,
    );
    const scan = () => fleet().rollcall('secret', 'scan', 'fleet');
    const found = await scan();
    expect([found.code, found.stdout]).toEqual([3, expect.stringMatching(/^b +\d+ \(leaked\) .*image$/m)]);

    const script = /rollcall run --secret CURRENT=fleet -- sh -c '(.*)'/.exec(found.stdout)?.[1] ?? 'false';
    const args = ['run', '--state', fleet().stateOf('b'), '--secret', 'CURRENT=fleet', '--', 'sh', '-c', script];
    const job = startChild({ name: 'run', args, recorder: fleet().recorder });
    expect((await job.ended).code, job.stderr()).toBe(0);
    const current = job.stdout().trim().replace('CURRENT=', '');
    expect(read('two')).toBe(twoWith(current));
    fleet().write('searched/image', envWith(current));
    expect((await scan()).stdout).toMatch(/^b +\d+ +replace .*image$/m);
  });
});
