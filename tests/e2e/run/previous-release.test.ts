/** Programs that an earlier release's `rollcall run` has started keep running through an upgrade of the hub and the agent. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Child, mainFile, startChild } from '../harness/child.ts';
import { createFleet, type Fleet, freePort } from '../harness/fleet.ts';
import { buildRelease, hasCommit, releasesSince } from '../harness/previous-release.ts';
import { during, NotYet, sleep, whileBlocked } from '../harness/wait-until.ts';
import { sampleReleases } from '../release-data/sample-releases.ts';

const withRun = releasesSince('0.4.0');
const WAIT = { timeout: 90_000, interval: 150 };
const PRINT_AND_STAY = ['--', 'sh', '-c', 'echo "$NODE_TOKEN"; exec sleep 600'];

// Skipped in a clone without the Git history.
describe.skipIf(!withRun.every(({ commit }) => hasCommit(commit))).each(sampleReleases(withRun, 0))(
  'a job, a daemon and a listener of $name',
  { timeout: 400_000 },
  ({ commit }) => {
    it('follow rotations with their own agent, and then with this one', async () => {
      const previous = await buildRelease(commit);
      const at = await createFleet({ hubFlags: ['--heartbeat', '300ms', '--quiet-window', '1s'] });
      onTestFinished(at.close);
      const state = at.stateOf('a');
      const start = (main: string, ...args: readonly string[]): Child => {
        const env = { ROLLCALL_SCAN_PATHS: join(at.dir, 'searched') };
        const child = startChild({ name: args.join(' '), main, args, env, recorder: at.recorder });
        onTestFinished(async () => void (await child.kill('SIGTERM')));
        return child;
      };
      const startAgent = (main: string, ...flags: readonly string[]): Child =>
        start(main, 'agent', 'start', '--state', state, '--config', `${state}.yaml`, ...flags);
      const run = (...args: readonly string[]): Child =>
        start(previous, 'run', '--state', state, '--secret', 'api', ...args);

      at.write('searched/notes', 'none');
      at.write('state-a.yaml', 'log_level: info\n');
      await at.ask('POST', '/v1/secrets', { name: 'api', usedBy: ['all'] });
      const oldAgent = startAgent(previous, '--join', at.write('a.token', await at.addHost('a')));
      await at.waitUntil('the host has the secret', async () => (await at.agentStatus('a')).tokens?.length === 1);
      const front = await freePort();
      const back = await freePort();
      const server = ['python3', join(import.meta.dirname, 'daemon.py'), 'NODE_TOKEN', `${back}`, '0'];
      const listener = run('--name', 'api', '--listen', `127.0.0.1:${front}`, '--to', `:${back}`, '--', ...server);
      const daemon = run('--restart', '--start-timeout', '1s', ...PRINT_AND_STAY);
      const current = (): string => readFileSync(`${state}.d/tokens/api/send`, 'utf8');
      const call = async (token: string, userAgent = 'steady/1'): Promise<number> => {
        const headers = { 'X-Node-Token': token, 'User-Agent': userAgent };
        const response = await fetch(`http://127.0.0.1:${front}/`, { headers });
        await response.text();
        return response.status;
      };
      await expect.poll(() => call(current()), WAIT).toBe(200);
      const first = current();
      await expect.poll(daemon.stdout, WAIT).toBe(`${first}\n`);

      const results = new Set<unknown>();
      let isOver = false;
      const traffic = (async () => {
        for (; !isOver; await sleep(100)) results.add(await call(current()).catch(String));
      })();
      try {
        await at.ask('POST', '/v1/rotations', { secret: 'api' });
        await advanceTo(at, 'done');
        const second = current();
        const job = run(...PRINT_AND_STAY);
        await expect.poll(job.stdout, WAIT).toBe(`${second}\n`);

        await oldAgent.kill('SIGTERM');
        startAgent(mainFile);
        await at.ask('POST', '/v1/rotations', { secret: 'api' });
        await advanceTo(at, 'observe');
        const isHeld = async (): Promise<void> =>
          expect(JSON.stringify((await statusOf(at)).blockers)).toContain(`process ${job.pid} has version 2`);
        await expect.poll(() => isHeld().then(() => true), WAIT).toBe(true);
        await during(1_500, isHeld, 150);
        await job.kill('SIGTERM');

        expect(await call(second, 'forgotten/1')).toBe(200);
        await expect.poll(async () => JSON.stringify(await statusOf(at)), WAIT).toContain('forgotten/1');
        expect(await call(current(), 'forgotten/1')).toBe(200);
        await advanceTo(at, 'done');
        expect(daemon.stdout()).toBe(`${first}\n${second}\n${current()}\n`);
        expect([await call(first), await call(second), await call(current())]).toEqual([401, 401, 200]);
      } finally {
        isOver = true;
        await traffic;
      }
      expect([[...results], listener.hasEnded(), daemon.hasEnded()]).toEqual([[200], false, false]);
    });
  },
);

function statusOf(at: Fleet): Promise<RotationStatus> {
  return at.ask('GET', '/v1/rotations/api');
}

/** Ends only phases in which nothing is unverified. */
async function advanceTo(at: Fleet, goal: string): Promise<void> {
  const advance = async (): Promise<string> => {
    const { rotation, blockers, unverified = [] } = await statusOf(at);
    if (rotation.phase === goal) return goal;
    if (blockers.length + unverified.length === 0)
      await at.ask('POST', '/v1/rotations/api/advance', { from: rotation.phase });
    throw new NotYet(JSON.stringify([rotation.phase, blockers, unverified]));
  };
  await at.waitUntil(goal, advance, { ...whileBlocked, withinMs: WAIT.timeout, everyMs: WAIT.interval });
}
