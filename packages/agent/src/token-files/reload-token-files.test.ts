/** Tests when a token file's program is reloaded, how reloads are retried, and that they block nothing. */

import { chmodSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import type { TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import type { RunOutcome } from './ports.ts';
import {
  contentAt,
  FakeProcesses,
  holding,
  makePlace,
  type Place,
  type Running,
  runTokenFiles,
} from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

let place: Place;
let processes: FakeProcesses;
const begun: Running[] = [];

beforeEach(() => {
  place = makePlace();
  processes = new FakeProcesses();
});
afterEach(async () => {
  for (const running of begun.splice(0)) await running.stop();
  place.clear();
});

const web = (changes: Partial<TokenFileConfig> = {}) =>
  tokenFileConfig(place.path, {
    reload: { by: 'command', command: ['/bin/web', 'reload'], timeoutMs: 1_000 },
    ...changes,
  });
const one = tokenAssignment({ versions: [1] });
const two = tokenAssignment({ versions: [1, 2], send: 2, revision: 2 });

function run(configured: readonly TokenFileConfig[], held: readonly (typeof one)[]): Running {
  const running = runTokenFiles(place, configured, held, { processes });
  begun.push(running);
  return running;
}

/** A program that ends when the test says so. */
function held(): { readonly promise: Promise<RunOutcome>; readonly end: (outcome: RunOutcome) => void } {
  let end: (outcome: RunOutcome) => void = () => undefined;
  const promise = new Promise<RunOutcome>((resolve) => {
    end = resolve;
  });
  return { promise, end };
}

const succeeded: RunOutcome = { kind: 'exited', status: 0 };
const failed: RunOutcome = { kind: 'exited', status: 1 };

describe('the program of a token file', () => {
  it('is reloaded once per content change, and not otherwise', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded', version: 1 });
    await running.nextMinute();
    running.tokenFiles.hold(holding({ ...one, revision: 2 }));
    await running.nextMinute();
    running.tokenFiles.configure([web({ mode: 0o600 })]);
    await running.nextMinute();
    expect(processes.ran).toEqual(['/bin/web reload']);
    running.tokenFiles.hold(holding(two));
    await running.until('web', { state: 'reloaded', version: 2 });
    expect(processes.ran).toHaveLength(2);
  });

  it('is reloaded after a deleted or modified token file is restored', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    unlinkSync(place.path);
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
    await expect.poll(() => processes.ran.length).toBe(2);
    chmodSync(join(place.path, 'send'), 0o600);
    await running.nextMinute();
    await running.until('web', { state: 'drifted' });
    running.tokenFiles.hold(holding({ ...one, revision: 2 }));
    await running.until('web', { state: 'reloaded' });
    expect(processes.ran).toHaveLength(2);
    writeFileSync(join(place.path, 'send'), 'another-token-altogether');
    await running.nextMinute();
    await running.until('web', { state: 'drifted' });
    running.tokenFiles.hold(holding({ ...one, revision: 3 }));
    await running.until('web', { state: 'reloaded' });
    await expect.poll(() => processes.ran.length).toBe(3);
  });

  it('keeps its file if the reload fails, and is retried with backoff', async () => {
    processes.outcome = (count) => (count < 4 ? failed : succeeded);
    const running = run([web()], [one]);
    await running.until('web', { state: 'unreloaded', version: 1, problem: 'token_file_reload_failed' });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1) });
    expect(processes.ran).toHaveLength(1);
    for (let count = 2; count <= 4; count += 1) {
      await running.nextMinute();
      await expect.poll(() => processes.ran.length).toBe(count);
    }
    await running.until('web', { state: 'reloaded', version: 1 });
    expect(running.tokenFiles.states()[0]).not.toHaveProperty('problem');
    const output = running.log.filter(({ fields }) => fields?.['code'] === 'token_file_reload_failed');
    expect(output).toHaveLength(1);
  });

  it('blocks neither other token files nor the next write if its reload hangs', async () => {
    const hanging = held();
    processes.outcome = (count) => (count === 1 ? hanging.promise : succeeded);
    const other = tokenFileConfig(join(place.directory, 'other'), { name: 'other' });
    const running = run([web(), other], [one]);
    await running.until('other', { state: 'reloaded' });
    await running.until('web', { state: 'unreloaded', version: 1 });
    running.tokenFiles.hold(holding(two));
    await running.until('web', { state: 'unreloaded', version: 2 });
    await running.until('other', { state: 'reloaded', version: 2 });
    expect(processes.ran).toHaveLength(1);
    // The slow reload may have read the old content, so the agent reloads again.
    hanging.end(succeeded);
    await running.until('web', { state: 'reloaded', version: 2 });
    expect(processes.ran).toHaveLength(2);
  });

  it('is reloaded on the next start if a reload was still due', async () => {
    processes.outcome = () => failed;
    const first = run([web()], [one]);
    await first.until('web', { state: 'unreloaded', problem: 'token_file_reload_failed' });
    await first.stop();
    processes.outcome = () => succeeded;
    const second = run([web()], [one]);
    await second.until('web', { state: 'reloaded', version: 1 });
    expect(processes.ran).toHaveLength(2);
    await second.stop();
    const third = run([web()], [one]);
    await third.until('web', { state: 'reloaded', version: 1 });
    expect(processes.ran).toHaveLength(2);
  });

  it('is not reloaded for content that the agent did not write', async () => {
    processes.outcome = () => failed;
    const running = run([web()], [one]);
    await running.until('web', { state: 'unreloaded' });
    writeFileSync(join(place.path, 'send'), 'another-token-altogether');
    await running.nextMinute();
    await running.until('web', { state: 'drifted' });
    const before = processes.ran.length;
    await running.nextMinute();
    await running.nextMinute();
    expect(processes.ran).toHaveLength(before);
  });

  it('needs no reload once the reload setting is removed', async () => {
    processes.outcome = () => failed;
    const running = run([web()], [one]);
    await running.until('web', { state: 'unreloaded' });
    running.tokenFiles.configure([tokenFileConfig(place.path)]);
    await running.until('web', { state: 'reloaded' });
    expect(running.tokenFiles.states()[0]).not.toHaveProperty('problem');
  });
});

it('a program that cannot reload waits for its turn, is drained, and then restarts', async () => {
  const processes = new FakeProcesses();
  const reload = { by: 'unit', unit: 'web', timeoutMs: 1_000, restart: { drain: ['/bin/drain'] } } as const;
  const running = runTokenFiles(place, [tokenFileConfig(place.path, { reload })], [tokenAssignment()], { processes });
  await running.until('web', { state: 'unreloaded', problem: 'token_file_restart_waiting' });
  await running.nextMinute();
  expect(processes.ran).toEqual([]);
  running.tokenFiles.mayRestart(['web']);
  await running.until('web', { state: 'reloaded' });
  expect(processes.ran).toEqual([
    expect.stringMatching(/systemctl .* show .*RequiredBy.* -- web$/),
    expect.stringMatching(/systemctl .* show .* -- web$/),
    '/bin/drain',
    '/usr/bin/systemctl --no-ask-password --no-pager restart -- web',
    expect.stringMatching(/systemctl .* show .* -- web$/),
  ]);
  await running.stop();
});

it('a turn that arrives with a delivery during a check restarts the program once, with the new token', async () => {
  const loaded: unknown[] = [];
  processes.outcome = () => {
    loaded.push(contentAt(place.path)?.['send']);
    return succeeded;
  };
  const duringCheck: (() => void)[] = [];
  const inspect = (path: string) => {
    if (path === place.path) duringCheck.pop()?.();
    return systemTokenFileStorage.inspect(path);
  };
  const config = web({ reload: { by: 'command', command: ['/bin/web'], timeoutMs: 1_000, restart: {} } });
  const running = runTokenFiles(place, [config], [one], { processes, files: { ...systemTokenFileStorage, inspect } });
  begun.push(running);
  await running.until('web', { problem: 'token_file_restart_waiting' });
  duringCheck.push(() => {
    running.tokenFiles.hold(holding(two));
    running.tokenFiles.mayRestart(['web']);
  });
  await running.nextMinute();
  await running.until('web', { state: 'reloaded', version: 2 });
  expect(loaded).toEqual([expect.stringContaining(tokenText(2))]);
});

it.each(['during', 'after'])('a version that is destroyed %s a restart causes no second one', async (when) => {
  const restart = held();
  processes.outcome = () => restart.promise;
  const destroyed = tokenAssignment({ versions: [2], revision: 2 });
  const config = web({ reload: { by: 'command', command: ['/bin/web'], timeoutMs: 1_000, restart: {} } });
  const refuse = [{ version: 1, value: new SecretBytes('token', utf8(tokenText(1))) }];
  const running = run([config], [{ ...destroyed, revision: 1, refuse }]);
  running.tokenFiles.mayRestart(['web']);
  await expect.poll(() => processes.ran.length, { timeout: 10_000 }).toBe(1);
  if (when === 'after') {
    restart.end(succeeded);
    await running.until('web', { state: 'reloaded' });
  }
  running.tokenFiles.hold(holding(destroyed));
  await running.until('web', { revision: 2 });
  restart.end(succeeded);
  await running.until('web', { state: 'reloaded' });
  expect(contentAt(place.path)?.['tokens.json']).toContain('"disabled":[]');
  expect(processes.ran).toHaveLength(1);

  running.tokenFiles.hold(holding(tokenAssignment({ versions: [2, 3], revision: 3 })));
  await running.until('web', { state: 'reloaded', revision: 3 });
  expect(processes.ran).toHaveLength(2);
});

it.each([
  [failed, 'drain_command: status 1'],
  [{ kind: 'timed_out' }, 'drain_command'],
] as const)('a drain that ends with %o prevents a restart until the restart is urgent', async (outcome, cause) => {
  processes.outcome = () => (processes.ran.at(-1) === '/bin/drain' ? outcome : succeeded);
  const restart = { drain: ['/bin/drain'] };
  const running = run([web({ reload: { by: 'command', command: ['/bin/web'], timeoutMs: 1_000, restart } })], [one]);
  running.tokenFiles.mayRestart(['web'], ['other']);
  await running.until('web', { state: 'unreloaded', cause });
  expect(processes.ran).toEqual(['/bin/drain']);
  running.tokenFiles.mayRestart(['web'], ['web']);
  await running.until('web', { state: 'reloaded' });
  expect(processes.ran).toEqual(['/bin/drain', '/bin/drain', '/bin/web']);
});
