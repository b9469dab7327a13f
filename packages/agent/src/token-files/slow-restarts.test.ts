/** Slow drains and restarts with real commands. Each command waits until the test lets it end. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { readAgentConfig, type TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import type { Processes } from './ports.ts';
import { makePlace, type Place, type Running, runTokenFiles } from './running-token-files.fixture.ts';
import { tokenAssignment } from './token-file.fixture.ts';

let place: Place;
let agent: Running | undefined;

beforeEach(() => {
  place = makePlace();
});
afterEach(async () => {
  release('drain', 'restart');
  await agent?.stop();
  place.clear();
});

const script =
  'cd "$0"; echo $1 >>steps; for _ in $(seq 600); do [ -e $1 ] && break; sleep .05; done; echo end >>steps';
const step = (name: string) => ['/bin/sh', '-c', script, place.state, name];
const steps = () => (existsSync(`${place.state}/steps`) ? readFileSync(`${place.state}/steps`, 'utf8') : '');
const reached = (...names: string[]) => expect.poll(steps, { timeout: 10_000 }).toBe(`${names.join('\n')}\n`);

function release(...names: string[]): void {
  for (const name of names) writeFileSync(`${place.state}/${name}`, '');
}

function configured(settings: object = {}): readonly TokenFileConfig[] {
  const commands = { drain_command: step('drain'), restart_command: step('restart') };
  const entry = { name: 'web', path: place.path, secret: 'fleet', send_only: true, ...commands, ...settings };
  return (
    readAgentConfig({ file: 'agent.yaml', text: `token_files: [${JSON.stringify(entry)}]` }, {}, {}).tokenFiles ?? []
  );
}

function start(settings: object = {}, processes: Processes = systemProcesses): Running {
  agent = runTokenFiles(place, configured(settings), [tokenAssignment()], { processes });
  agent.tokenFiles.mayRestart(['web']);
  return agent;
}

it.each([
  [{}, 600_000, 300_000],
  [{ reload_timeout: '1m' }, 60_000, 60_000],
  [{ reload_timeout: '1m', drain_timeout: '30m', restart_timeout: '8s' }, 1_800_000, 8_000],
])(
  'with %j, a drain gets %i ms and a restart %i, and twice that after a timeout',
  async (settings, drainMs, restartMs) => {
    const given: number[] = [];
    const run: Processes['run'] = async (_command, { timeoutMs }) =>
      given.push(timeoutMs) === 2 ? { kind: 'timed_out' } : { kind: 'exited', status: 0 };
    const running = start(settings, { ...systemProcesses, run });
    await running.until('web', { problem: 'token_file_reload_timeout' });
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
    expect(given).toEqual([drainMs, restartMs, 2 * drainMs, 2 * restartMs]);
  },
);

it('an agent that stops during the drain completes the restart, and does not repeat it', async () => {
  const running = start();
  await reached('drain');
  const stopped = running.stop();
  await expect.poll(() => running.log.at(-1)?.message, { timeout: 10_000 }).toContain('before the agent exits');
  release('drain', 'restart');
  await stopped;
  await start().until('web', { state: 'reloaded' });
  await reached('drain', 'end', 'restart', 'end');
});

it('a drain that fails while the agent stops is still followed by the restart', async () => {
  const running = start({ drain_command: step('drain').with(2, `${script}; rm $1; exit 1`) });
  release('drain', 'restart');
  // While the agent can retry, the same failure prevents the restart.
  await running.until('web', { problem: 'token_file_reload_failed' });
  await running.nextMinute();
  await reached('drain', 'end', 'drain');
  const stopped = running.tokenFiles.finishReloads();
  release('drain');
  await stopped;
  await reached('drain', 'end', 'drain', 'end', 'restart', 'end');
});

it('a restart that outlasts the wait of a stopping agent keeps running', async () => {
  const options = {
    environment: { PATH: '/usr/bin:/bin' },
    timeoutMs: 60_000,
    signal: AbortSignal.abort(),
    finishMs: 1,
  };
  expect(await systemProcesses.run(step('restart'), options)).toEqual({ kind: 'aborted' });
  release('restart');
  await reached('restart', 'end');
});

it('only a deadline cuts a long drain short', async () => {
  const running = start();
  await reached('drain');
  await running.nextMinute();
  await reached('drain');
  running.tokenFiles.mayRestart(['web'], ['web']);
  await running.clock.advance(1_000);
  await running.clock.advance(10_000);
  await reached('drain', 'restart');
});

it('a changed configuration starts no second restart while one runs', async () => {
  const running = start();
  await reached('drain');
  running.tokenFiles.configure(configured({ drain_timeout: '20m' }));
  await running.until('web', { state: 'unreloaded' });
  release('drain', 'restart');
  await running.until('web', { state: 'reloaded' });
  await reached('drain', 'end', 'restart', 'end');
});
