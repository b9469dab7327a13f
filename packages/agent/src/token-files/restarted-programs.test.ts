/** Programs that read several token files, their turns, and what the hub learns of them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TokenFileConfig, TokenFileReload } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import type { RunOutcome } from './ports.ts';
import { UNIT_STAYS_UP_MS } from './restart-unit.ts';
import { findPrograms } from './restarted-programs.ts';
import {
  FakeProcesses,
  holding,
  makePlace,
  type Place,
  type Running,
  runTokenFiles,
} from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig } from './token-file.fixture.ts';
import { freshMemory, type Loop } from './token-file-memory.ts';

let place: Place;
let processes: FakeProcesses;
let agent: Running | undefined;

beforeEach(() => {
  place = makePlace();
  processes = new FakeProcesses();
});
afterEach(async () => {
  await agent?.stop();
  agent = undefined;
  place.clear();
});

const succeeded: RunOutcome = { kind: 'exited', status: 0 };
const unit = (name = 'web', restart = {}): TokenFileReload => ({ by: 'unit', unit: name, timeoutMs: 1_000, restart });
const command = (...words: string[]): TokenFileReload => ({ by: 'command', command: words, timeoutMs: 1, restart: {} });
const file = (name: string, reload: TokenFileReload, changes: Partial<TokenFileConfig> = {}) =>
  tokenFileConfig(join(place.directory, name), { name, reload, ...changes });
const second = tokenAssignment({ versions: [1, 2], send: 2, revision: 2 });
const restarts = () => processes.ran.filter((ran) => ran.includes(' restart ')).length;
const programs = () => agent?.tokenFiles.states().flatMap((state) => state.programs ?? []) ?? [];
const polling = { timeout: 10_000, interval: 5 };
const untilPrograms = (...expected: object[]) => expect.poll(programs, polling).toMatchObject(expected);

async function startWaiting(...files: TokenFileConfig[]): Promise<Running> {
  agent = runTokenFiles(place, files, [tokenAssignment({ versions: [1] })], { processes });
  for (const { name } of files) await agent.until(name, { problem: 'token_file_restart_waiting' });
  return agent;
}

function grant({ tokenFiles }: Running): void {
  tokenFiles.mayRestart([], [], [programs()[0]?.id ?? '']);
}

it('takes an unprobed program for one that checks tokens, and trusts only its template to list a key', async () => {
  const templated = (name: string, text: string): TokenFileConfig => {
    const template = join(place.directory, `${name}.tmpl`);
    writeFileSync(template, text, { mode: 0o600 });
    return file(name, unit(), { template });
  };
  const files = [
    templated('a', '{{send | bcrypt}}'),
    templated('b', '{{send}} {{accept | others}}'),
    file('c', unit(), { sendOnly: true }),
  ];
  agent = runTokenFiles(place, files, [{ ...tokenAssignment({ versions: [1] }), isKey: true }], { processes });
  for (const { name } of files) await agent.until(name, { problem: 'token_file_restart_waiting' });
  expect(agent.tokenFiles.states()).toMatchObject([
    { checksTokens: true, hasList: false },
    { checksTokens: true, hasList: true },
    { checksTokens: false, hasList: false, onlySigns: true },
  ]);
});

it('gives the files of one unit or command one id, which reveals no argument', () => {
  const idsOf = (...reloads: TokenFileReload[]) => {
    const memories = reloads.map((reload, at) => freshMemory(file(`f${at}`, reload), {} as Loop));
    const found = findPrograms(memories);
    return memories.map((memory) => found.get(memory)?.id);
  };
  const reloaded = { by: 'unit', unit: 'web', timeoutMs: 1 } as const;
  const ids = idsOf(
    unit(),
    unit('web.service'),
    unit('web.socket'),
    command('a'),
    command('a'),
    command('b'),
    reloaded,
  );
  expect(ids.map((id) => id && ids.indexOf(id))).toEqual([0, 0, 2, 3, 3, 5, undefined]);
  expect(idsOf(unit('other'), unit())[1]).toBe(ids[0]);
  expect(idsOf(command('/bin/web', 'password'))).toEqual(idsOf(command('/bin/web', 'another')));
});

it('drains for each file of a unit, and restarts it once', async () => {
  const drained = { drain: ['/bin/drain'] };
  const running = await startWaiting(
    file('a', unit('web', { ...drained, budget: '25%' })),
    file('b', unit('web', drained)),
  );
  const waiting = { state: 'up', isBehind: true, handover: 'closes' };
  await untilPrograms({ ...waiting, service: 'a', budget: '25%' }, { ...waiting, service: 'b', budget: '1' });
  // A hub from before 0.5 names one file at a time.
  running.tokenFiles.mayRestart(['b'], [], 'ungranted');
  await untilPrograms({ state: 'up', isBehind: false }, { state: 'up', isBehind: false });
  expect([processes.ranFor.filter((_name, at) => processes.ran[at] === '/bin/drain'), restarts()]).toEqual([
    ['a', 'b'],
    1,
  ]);

  grant(running);
  running.tokenFiles.hold(holding(second));
  for (const name of ['a', 'b']) await running.until(name, { state: 'reloaded', version: 2 });
  expect(restarts()).toBe(2);
});

it('runs a shared command for each file, and never twice at the same time', async () => {
  const ends = [Promise.withResolvers<RunOutcome>(), Promise.withResolvers<RunOutcome>()];
  processes.outcome = (count) => ends[count - 1]?.promise ?? succeeded;
  const running = await startWaiting(file('a', command('/bin/web')), file('b', command('/bin/web')));
  grant(running);
  await expect.poll(() => processes.ranFor, polling).toEqual(['a']);
  await running.nextMinute();
  expect(processes.ranFor).toEqual(['a']);
  ends[0]?.resolve(succeeded);
  await expect.poll(() => processes.ranFor, polling).toEqual(['a', 'b']);
  await untilPrograms({ state: 'restarting', isBehind: false, restartMs: 60_000 }, { state: 'restarting' });
  ends[1]?.resolve(succeeded);
  await untilPrograms({ state: 'up' }, { state: 'up', isBehind: false });
});

it('hurries a heartbeat when the restart begins', async () => {
  const end = Promise.withResolvers<RunOutcome>();
  processes.outcome = () => end.promise;
  const running = await startWaiting(file('a', command('/bin/web')));
  const { reports } = running.tokenFiles;
  reports.news?.();
  const news = reports.news?.();
  await running.nextMinute();
  expect(news?.aborted).toBe(false);
  grant(running);
  await expect.poll(() => news?.aborted, polling).toBe(true);
  expect(programs()).toMatchObject([{ state: 'restarting' }]);
  end.resolve(succeeded);
});

it('reports a unit as failed from its exit until a retry has stayed up', async () => {
  let shown = 'ActiveState=failed\nExecMainCode=1\nExecMainStatus=3';
  processes.output = () => `Type=simple\n${shown}\n`;
  const running = await startWaiting(file('a', unit()));
  grant(running);
  const failed = { state: 'failed', isBehind: true, cause: 'restart_unit: web exited with status 3' };
  await untilPrograms(failed);
  running.tokenFiles.mayRestart([], [], []);
  running.tokenFiles.configure([file('a', unit('web', { budget: '2' }))]);
  await untilPrograms({ ...failed, budget: '2' });

  shown = 'ActiveState=active';
  grant(running);
  // The loop sleeps, and so does the watch.
  await expect.poll(() => [restarts(), running.clock.pending], polling).toEqual([2, 2]);
  expect(programs()).toMatchObject([failed]);
  await running.clock.advance(UNIT_STAYS_UP_MS);
  await untilPrograms({ state: 'up', isBehind: false, restartMs: 0 });
  expect(programs()[0]).not.toHaveProperty('cause');
});

/** systemd answers every question except the one for the units that are tied to `web`. */
async function startWithUnknownGroup(): Promise<Running> {
  processes.output = () => 'Type=oneshot\nActiveState=inactive\n';
  processes.outcome = () => (processes.ran.at(-1)?.includes('RequiredBy') ? { kind: 'timed_out' } : succeeded);
  const running = await startWaiting(file('a', unit()));
  grant(running);
  await untilPrograms({ state: 'failed', cause: expect.stringContaining('cannot show the units that are tied') });
  return running;
}

it('does not restart a unit until systemd lists the units that are tied to it', async () => {
  const running = await startWithUnknownGroup();
  expect(restarts()).toBe(0);
  processes.outcome = () => succeeded;
  await running.nextMinute();
  await running.until('a', { state: 'reloaded' });
  expect(restarts()).toBe(1);
});

it('restarts a unit at a deadline although systemd does not list the units that are tied to it', async () => {
  const running = await startWithUnknownGroup();
  running.tokenFiles.mayRestart(['a'], ['a'], []);
  await running.until('a', { state: 'reloaded' });
  expect(restarts()).toBe(1);
});

const FINISHED = 'Type=simple\nActiveState=inactive\nExecMainCode=1\nExecMainStatus=0\n';

it('runs a job without Type=oneshot once for each change', async () => {
  processes.output = () => FINISHED;
  const running = await startWaiting(file('a', unit()));
  grant(running);
  await running.until('a', { state: 'reloaded' });
  running.tokenFiles.hold(new Map([[second.secret, second]]));
  await running.until('a', { state: 'reloaded', version: 2 });
  await running.nextMinute();
  expect(restarts()).toBe(2);
});

it('never takes a daemon that it has stopped for a job, even after its own restart', async () => {
  processes.output = () => (restarts() === 0 ? 'Type=simple\nActiveState=active\n' : FINISHED);
  for (const attempt of [1, 2]) {
    await agent?.stop();
    grant(await startWaiting(file('a', unit())));
    await untilPrograms({ state: 'failed', cause: 'restart_unit: web exited with status 0' });
    expect(restarts()).toBe(attempt);
  }
});

it('restarts nothing without a turn if the configuration changes during a check', async () => {
  const duringCheck: (() => void)[] = [];
  const inspect = (path: string) => {
    if (path === place.path) duringCheck.pop()?.();
    return systemTokenFileStorage.inspect(path);
  };
  const files = { ...systemTokenFileStorage, inspect };
  const running = runTokenFiles(place, [file('web', unit())], [tokenAssignment()], { processes, files });
  agent = running;
  await running.until('web', { problem: 'token_file_restart_waiting' });
  duringCheck.push(() => running.tokenFiles.configure([file('web', unit('web', { budget: '2' }))]));
  await running.nextMinute();
  await untilPrograms({ budget: '2', isBehind: true });
  expect(restarts()).toBe(0);
  grant(running);
  await running.until('web', { state: 'reloaded' });
  expect(restarts()).toBe(1);
});

it.each([
  ['a turn', grant],
  ['a hub that grants none', ({ tokenFiles }: Running) => tokenFiles.mayRestart([], [], 'ungranted')],
])('a sender restarts only with %s', async (_what, allow) => {
  const running = await startWaiting(file('a', command('/bin/a'), { sendOnly: true }), file('b', command('/bin/b')));
  running.tokenFiles.mayRestart([], [], ['another']);
  await running.nextMinute();
  expect(processes.ran).toEqual([]);
  allow(running);
  await running.until('a', { state: 'reloaded', restartsAtSwitch: true });
  await running.nextMinute();
  expect(processes.ran).toEqual(['/bin/a']);
});
