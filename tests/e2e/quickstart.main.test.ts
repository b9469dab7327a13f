/**
 * Follows README.md and docs/tutorial.md with an existing fleet under constant traffic: a Python control plane and Perl
 * daemons that know one token, and a forgotten cron job. All share this machine, without systemd.
 * package/debian.main.test.ts runs the commands under systemd.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { version } from '@rollcall/protocol';
import { expect, it, onTestFinished, vi } from 'vitest';
import { root } from './harness/child.ts';
import { forThreeWebHosts, importAsToken, onLoopback, readFirstSteps } from './harness/first-steps.ts';
import { freePort } from './harness/fleet.ts';
import { openShell, type Shell } from './harness/shell.ts';
import { findTerms, INTERNAL_TERMS } from './harness/terms.ts';
import { sleep, waitUntil, whileUnproven } from './harness/wait-until.ts';

const machines = ['control', 'web-1', 'web-2', 'web-3'];
const OLD_TOKEN = randomBytes(24).toString('hex');
const { step, unused } = readFirstSteps();
const ports = new Map<string, { readonly outer: number; readonly inner: number }>();
let shell: Shell;

// interoperation/monitored-quickstart.test.ts reads the output of the demo.
it('installs this version, and starts the demo with the command that CI runs', () => {
  expect(step('npm pack')).toContain(`rollcall-${version}.tgz`);
  expect(readFileSync(join(root, '.ci/run'), 'utf8').split('\n')).toContain(step('npm start'));
});

it('runs the same commands on the second machine', () => {
  expect(step('ssh root@web-1')).toBe(`ssh root@web-1 ${step('agent join')}`);
  expect(step('ssh -t')).toBe(`ssh -t root@web-1 ${readFirstSteps().step('service connect')}`);
});

it('rotates the token of daemons in Python and Perl, and finds the forgotten job', { timeout: 400_000 }, async () => {
  shell = openShell({ ROLLCALL_QUIET_WINDOW: '8s' });
  const { dir } = shell;
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  const guide = /^## Rotate your.*?(?=^## )/ms.exec(readme)?.[0] ?? '';
  const read = [guide];
  const run: Shell['run'] = async (script, exit) => {
    const output = await shell.run(script, exit);
    if (guide.includes(/rollcall \w+ \w+/.exec(script)?.[0] ?? script)) read.push(output);
    return output;
  };
  writeFileSync(join(dir, 'node.env'), `NODE_ENV=production\nexport NODE_TOKEN="${OLD_TOKEN}"\n`, { mode: 0o600 });
  for (const machine of machines) ports.set(machine, { outer: await freePort(), inner: await freePort() });
  await Promise.all(machines.map(startMachine));
  const cronFile = join(dir, 'web-3.home/cron.d/nightly-report');
  const curl = `curl -sf -A nightly-report/1 --interface 127.0.0.23 http://127.0.0.1:${ports.get('control')?.outer}/nodes`;
  writeFileSync(
    join(dir, 'nightly-report'),
    `#!/bin/sh\necho "X-Node-Token: $NODE_TOKEN" | ${curl} -H @- -o /dev/null\n`,
    { mode: 0o755 },
  );
  writeFileSync(cronFile, `NODE_TOKEN=${OLD_TOKEN} ./nightly-report\n`);
  // All four agents scan this test's process tree, and would each report the job if it ran during their scan. So the
  // job runs as an orphan, outside that tree, and `cat` waits for it.
  const runOldJob = `(sh ${cronFile} &) | cat`;

  await run(onLoopback(step('hub init'), await freePort()));
  await run(forThreeWebHosts(step('host join-token')));
  for (const machine of machines)
    await run(
      `ROLLCALL_SCAN_PATHS=${dir}/${machine}.home/cron.d ${step('agent join')} --host ${machine} --state ${machine}`,
    );
  await run(importAsToken(step('secret import')));
  expect(await run(step('rotation plan'))).toContain('rollcall secret scan');
  const found = await run(step('secret scan'), 3);
  for (const place of ['python3', 'perl', 'nightly-report']) expect(found).toContain(place);
  const plan = await run(step('rotation plan'));
  for (const { outer } of ports.values()) expect(plan).toContain(String(outer));
  await Promise.all(machines.map(wrapDaemon));
  await run(`${step('service check')} --state control`);
  await run(`${step('run --secret node-token --grant').replace('www-data', '$(id -u)')} --state web-2`);
  const traffic = startTraffic();

  await run(step('rotation start'));
  await run(
    `${step('rotation watch')} --hub unix:${dir}/hub/operator.sock > watched 2>&1 & echo $! > control.home/watch.pid`,
  );
  const watched = (): string => readFileSync(join(dir, 'watched'), 'utf8');
  for (const job of [/cron\.d\/nightly-report/, /nightly-report\/1\s+at\s+127\.0\.0\.23/])
    await expect.poll(() => run(runOldJob).then(watched), { timeout: 120_000, interval: 1_000 }).toMatch(job);
  expect([...shell.printed, watched()].filter((output) => /verifier|blocker/i.test(output))).toEqual([]);
  const [typed, ...shown] = /^```text\n\$ (.*?)^```/ms.exec(readme)?.[1]?.split('\n') ?? [];
  expect(typed).toBe(step('rotation status'));
  const parts = shown.join('\n').split('…').map(flatten);
  const expectStatusOfReadme = async (): Promise<void> => {
    const status = await run(`${runOldJob}; ${typed}`);
    const printed = flatten(status.replaceAll(`${dir}/web-3.home`, '/etc'));
    for (const part of parts) expect(printed).toContain(part);
  };
  await vi.waitFor(expectStatusOfReadme, { timeout: 60_000, interval: 1_000 });
  // A nightly job runs twice in the real quiet window. If it missed this short one, the status would call it unverified.
  const stopCron = repeat(() => run(runOldJob), 1_000);
  await run(step('rotation advance'), 3);

  await run(`${step('service connect /').replace('/etc', `${dir}/web-3.home`)} --state web-3 --yes`);
  await expect.poll(() => readFileSync(cronFile, 'utf8'), { timeout: 60_000 }).not.toContain(OLD_TOKEN);
  expect(await run(`sh ${cronFile}`)).toBe('');
  await stopCron();
  expect(await run(`ROLLCALL_STATE=web-3 ${step('run --secret node-token -- ')}`)).toBe('');
  await run(step('secret scan node-token'));
  const patiently = { ...whileUnproven, withinMs: 60_000, everyMs: 3_000 };
  expect(await waitUntil('the phase ends', () => run(step('rotation advance')), patiently)).toContain('disable');
  await expect.poll(watched, { timeout: 60_000 }).toContain('node-token 1 → 2: done');
  for (const { outer, inner } of ports.values())
    expect([await call(outer, OLD_TOKEN), await call(inner, OLD_TOKEN)]).toEqual([401, 401]);
  const { accepted, refusals } = await traffic.stop();
  expect(refusals).toEqual([]);
  expect(accepted).toBeGreaterThan(100);
  // The tests in `package` run those under systemd.
  expect(unused()).toEqual(
    ['service connect', 'service connect node-daemon', 'rotation start node-token --auto all'].map(step),
  );
  // Its prose asks for two more actions: to connect the rest, and to scan again.
  expect((guide.match(/^rollcall /gm)?.length ?? Number.NaN) + 2).toBeLessThanOrEqual(12);
  const terms = findTerms([...read, watched()].join('\n'));
  expect(terms).toEqual(expect.arrayContaining(['join token', 'phase']));
  expect(terms.length, terms.join(', ')).toBeLessThanOrEqual(12);

  const looks = ['host list', 'host show web-1', 'secret list', 'agent status --state web-1'];
  for (const look of [...looks, 'status --state web-1', 'secret show node-token', 'rotation list'])
    await run(`rollcall ${look}`);
  expect([...shell.printed, watched()].filter((output) => INTERNAL_TERMS.test(output))).toEqual([]);
  for (const look of looks) expect(await run(`rollcall ${look} --verbose`)).toMatch(INTERNAL_TERMS);
});

/** Removes the line breaks and ages, which differ between runs. */
function flatten(text: string): string {
  return text
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/\d+ s ago/g, 'AGE')
    .trim();
}

/** The README's output names the daemon on `control`. The others keep their default names. */
function serviceOn(machine: string): string {
  return machine === 'control' ? 'node-daemon' : `port-${ports.get(machine)?.outer}`;
}

/** The machine as it is before Rollcall. */
async function startMachine(machine: string): Promise<void> {
  const home = join(shell.dir, `${machine}.home`);
  mkdirSync(join(home, 'cron.d'), { recursive: true });
  writeFileSync(join(home, 'cron.d/clean-up'), 'find /var/tmp -mtime +7 -print\n');
  const [program, file, peer] =
    machine === 'control' ? ['python3', 'daemon.py', 'web-1'] : ['perl', 'daemon.pl', 'control'];
  copyFileSync(join(import.meta.dirname, 'run', file), join(home, file));
  writeFileSync(
    join(home, 'node-daemon'),
    `#!/bin/sh\nexec ${program} ${home}/${file} NODE_TOKEN "$2" ${ports.get(peer)?.outer}\n`,
    { mode: 0o755 },
  );
  await startDaemon(machine, `./node-daemon --port ${ports.get(machine)?.outer}`);
}

async function wrapDaemon(machine: string): Promise<void> {
  const { outer, inner } = ports.get(machine) ?? {};
  await shell.stop(`${machine}.home/daemon.pid`);
  const command = step('run --secret node-token --listen').replaceAll(/:8080|8081/g, (port) =>
    port === '8081' ? String(inner) : `127.0.0.1:${outer} --state ${shell.dir}/${machine}`,
  );
  await startDaemon(machine, machine === 'control' ? command.replace(' -- ', ' --name node-daemon -- ') : command);
}

async function startDaemon(machine: string, command: string): Promise<void> {
  // The shell waits, so that the daemon stays in the process tree that the agents scan.
  const script = `. ./node.env; cd ${machine}.home; ${command} > log 2>&1 & echo $! > daemon.pid; wait`;
  spawn('sh', ['-c', script], {
    cwd: shell.dir,
    env: { PATH: `${shell.dir}:${process.env['PATH']}`, ROLLCALL_SCAN_PROCESSES: String(process.pid) },
    stdio: 'ignore',
  });
  // The hub may learn of this call after the rotation has started, so it needs the name of a caller that switches.
  const ask = () => call(ports.get(machine)?.outer, OLD_TOKEN, '/nodes', `${machine}-user/1`);
  await expect.poll(ask, { timeout: 60_000 }).toBe(200);
}

/** Each request makes a daemon call its peer, with the token that the daemon was started with. */
function startTraffic() {
  const refusals: string[] = [];
  let accepted = 0;
  const stopCalls = repeat(async () => {
    for (const [machine, { outer }] of ports) {
      const token = readFileSync(join(shell.dir, `${machine}.d/tokens/${serviceOn(machine)}/send`), 'utf8');
      const status = await call(outer, token, '/relay', `${machine}-user/1`).catch(String);
      if (status === 200) accepted += 1;
      else refusals.push(`${machine}: ${status}`);
    }
  }, 50);
  return { stop: () => stopCalls().then(() => ({ accepted, refusals })) };
}

/** Repeats `act` until the test finishes. Returns a function that stops it earlier, and rejects if `act` has failed. */
function repeat(act: () => Promise<unknown>, pauseMs: number): () => Promise<void> {
  let isStopping = false;
  const loop = async () => {
    while (!isStopping) {
      await act();
      await sleep(pauseMs);
    }
  };
  const ended = loop();
  const stop = () => {
    isStopping = true;
    return ended;
  };
  onTestFinished(stop);
  return stop;
}

function call(port: number | undefined, token: string, path = '/nodes', userAgent = 'check/1'): Promise<number> {
  const headers = { 'X-Node-Token': token, 'User-Agent': userAgent };
  return new Promise((resolve, reject) => {
    const options = { port, host: '127.0.0.1', path, headers, agent: false };
    request(options, (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    })
      .on('error', reject)
      .end();
  });
}
