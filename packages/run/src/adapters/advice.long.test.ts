/** Follows the advice about the processes of `rollcall run`, and reads their claims as the agent does. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { evaluateProcesses } from '@rollcall/core/internal/run';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { type ProxyPlan, RUN_FILE_SUFFIX, type RunPlan } from '../plan.ts';
import { Claims, readClaims } from './files/claim-locks.ts';
import { PLAN_VARIABLE } from './launch.ts';

const WAIT = { timeout: 40_000 };
const DAEMON = join(import.meta.dirname, '../../../../tests/e2e/run/daemon.py');
let path: string;

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'rc-run-'));
  path = join(directory, 'tokens');
  mkdirSync(path);
  writeFileSync(path + RUN_FILE_SUFFIX, '{}');
  assign(1, [1]);
  // With an agent that grants no turns, a wrapper restarts at once.
  const agent = new Claims(path);
  agent.set([{ kind: 'tracks', version: 0, id: 1 }]);
  return () => {
    agent.close();
    rmSync(directory, { recursive: true });
  };
});

const tokenOf = (version: number): string => `the-token-of-the-fleet-in-version-${version}`;

function assign(send: number, versions: readonly number[]): void {
  const accept = versions.map((version) => ({ version, token: tokenOf(version) }));
  writeFileSync(join(path, 'tokens.json'), JSON.stringify({ secret: 'fleet', send, accept, disabled: [] }));
}

/** Wraps a script in namespaces of its own. Once it has printed `up`, resolves with a function that stops it. */
async function start(script: string, changes: Partial<RunPlan> = {}, procOptions = 'rw'): Promise<() => Promise<void>> {
  const plan: RunPlan = {
    command: ['/bin/sh', '-c', script],
    secrets: [{ secret: 'fleet', path, agentPath: path, variable: 'KEY' }],
    restarts: true,
    service: 'api',
    budget: '1',
    drainTimeoutMs: 1_000,
    startTimeoutMs: WAIT.timeout,
    adaptsStartTimeout: false,
    isQuiet: true,
    ...changes,
  };
  const setUp = `ip link set lo up; mount -t proc -o ${procOptions} proc /proc; exec "$@"`;
  const main = [process.execPath, '--conditions=rollcall-source', join(import.meta.dirname, 'run-main.ts')];
  const env = { ...process.env, [PLAN_VARIABLE]: JSON.stringify(plan) };
  const wrapper = spawn('unshare', ['-rnmpf', '--kill-child', 'sh', '-ec', setUp, '-', ...main], { env });
  const ended = once(wrapper, 'close');
  const stop = async (): Promise<void> => {
    wrapper.kill('SIGKILL');
    await ended;
  };
  onTestFinished(stop);
  const output: Buffer[] = [];
  for (const stream of [wrapper.stdout, wrapper.stderr]) stream.on('data', (part) => output.push(part));
  await expect.poll(() => output.join(''), WAIT).toMatch(/^up$/m);
  return stop;
}

it.each([
  ['run_restart_failed', true, [1, 2]],
  ['run_version_retired', false, [2]],
])('%s: the program is restarted', async (problem, restarts, accepted) => {
  const startOnlyWith = (version: number) =>
    start(`[ $KEY = ${tokenOf(version)} ] && echo up && exec sleep 100`, { restarts });
  const verdict = () => evaluateProcesses(readClaims(path), 2, accepted);
  const stop = await startOnlyWith(1);
  assign(2, accepted);
  await expect.poll(verdict, WAIT).toMatchObject({ problem });
  await stop();
  await startOnlyWith(2);
  expect(verdict()).toEqual({ isBehind: false });
});

it('has no gaps once /proc/net is readable, the program is on loopback, and its caller uses the header', async () => {
  const expectedHeader = 'X-Node-Token';
  const proxy: ProxyPlan = {
    ports: [
      {
        listen: { host: '127.0.0.1', port: 8080 },
        to: { host: '127.0.0.1', port: 8081, text: '127.0.0.1:8081' },
        readyPath: '/',
      },
    ],
    places: { header: [expectedHeader] },
    exemptPaths: [],
    trustedProxies: [],
    holdLimit: 9,
    holdTimeoutMs: WAIT.timeout,
  };
  const gaps = () =>
    ['unlisted', 'exposed', 'misplaced'].filter((gap) => readClaims(path).some(({ kind }) => kind === gap));
  const call = (header: string): string => `curl -sf --noproxy '*' -o /dev/null -H "${header}: $KEY" 127.0.0.1:8080`;
  for (const [procOptions, address, header, expected] of [
    ['subset=pid', '0.0.0.0', 'X-Key', ['unlisted', 'misplaced']],
    ['rw', '0.0.0.0', expectedHeader, ['exposed']],
    ['rw', '127.0.0.1', expectedHeader, []],
  ] as const) {
    // The wrapper renews its claims five times a second.
    const script = `python3 '${DAEMON}' KEY 8081 0 ${address} & ${call(header)}; ${call(expectedHeader)} && sleep 0.5 && echo up; wait`;
    const stop = await start(script, { proxy }, procOptions);
    await expect.poll(gaps, WAIT).toEqual(expected);
    await stop();
  }
}, 150_000);
