/** An idle run file, with real locks and a real watch. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { type Claim, toProgramClaims, type WrappedProgram } from '@rollcall/core/internal/run';
import { FakeClock } from '@rollcall/core/testing';
import type { TokenFileConfig } from '@rollcall/protocol';
import { RUN_FILE_SUFFIX } from '@rollcall/run/internal/credentials';
import { Claims, readClaims } from '@rollcall/run/internal/run-files';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { plainReport } from '../../reports/reports.ts';
import { withRuns } from '../../run/watch-runs.ts';
import type { TokenFiles } from '../../token-files/run-token-files.ts';
import { tokenAssignment } from '../../token-files/token-file.fixture.ts';
import { createFileWatches, systemWatchCalls, type WatchCalls } from '../token-files/watch-file.ts';
import { createSystemRuns } from './system-runs.ts';

const web = { id: 7, service: 'web', budget: '1', handover: 'holds', state: 'up', version: 2 } as WrappedProgram;

async function start(typeOf = systemWatchCalls.typeOf) {
  const root = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/rollcall-runs-`));
  const config = {
    name: 'api',
    secret: 'fleet',
    path: `${root}/api`,
    run: 'environment',
    mode: 0o400,
  } as TokenFileConfig;
  const clock = new FakeClock();
  const stopping = new AbortController();
  const system = createSystemRuns(() => 'none');
  const idle = tokenAssignment({ versions: [2] });
  const written = { ...config, state: 'reloaded', version: 2, revision: idle.revision };
  const files = {
    states: () => [written],
    reports: plainReport(),
    run: async () => undefined,
    hold() {},
    mayRestart() {},
  };
  const events: (string | null)[] = [];
  // Other tests keep the folders above busy.
  const watch: WatchCalls['watch'] = (path, onEvent) =>
    systemWatchCalls.watch(path, (name) => path.startsWith(root) && events.push(name) && onEvent(name));
  const watchFile = createFileWatches(clock, stopping.signal, { watch, typeOf });
  const ports = { ...system, clock, watchFile, readClaims: vi.fn(readClaims) };
  const runs = withRuns(ports, files as unknown as TokenFiles, [config], new Map([['fleet', idle]]));
  const running = runs.run(stopping.signal);
  onTestFinished(async () => {
    stopping.abort();
    await running;
    await system.revoke(config);
    fs.rmSync(root, { recursive: true });
  });
  const untilAsleep = () => vi.waitFor(() => expect(clock.pending).toBe(1), { timeout: 10_000, interval: 1 });
  /** Returns how often the agent has read all claims. */
  const pass = async (ms = 250): Promise<number> => {
    ports.readClaims.mockClear();
    for (let passed = 0; passed < ms; passed += 250) await clock.advance(250).then(untilAsleep);
    return ports.readClaims.mock.calls.length;
  };
  const claim = (claims: readonly Claim[]): Claims => {
    const own = new Claims(config.path);
    own.set(claims);
    return own;
  };
  await untilAsleep();
  await pass(1_000);
  return { runs, path: config.path, events, pass, claim, state: () => runs.states()[0] };
}

// Runs only on Linux, which has inotify.
describe.skipIf(process.platform !== 'linux')('an idle run file', { timeout: 30_000 }, () => {
  it('is read once a minute', async () => {
    const { pass, state } = await start();
    expect([await pass(60_000), state()?.state]).toEqual([1, 'reloaded']);
  });

  it('is read four times a second in a rotation, and on a file system without watches', async () => {
    const { runs, pass } = await start();
    runs.hold(new Map([['fleet', tokenAssignment({ versions: [2, 3] })]]));
    expect(await pass(1_000)).toBe(4);
    expect(await (await start(async () => 0x6969)).pass(1_000)).toBe(4);
  });

  it('shows a job with an old version, and its end, at the next look', async () => {
    const { pass, claim, state } = await start();
    const job = claim([{ kind: 'holds', version: 1, id: 9 }]);
    await pass();
    expect(state()).toMatchObject({ state: 'unreloaded', problem: 'run_version_retired' });
    job.close();
    await pass();
    expect([state()?.state, await pass(1_000)]).toEqual(['reloaded', 0]);
  });

  it('shows the start and the stop of a daemon at the next look, and rests in between', async () => {
    const { path, pass, claim, state } = await start();
    const wrapper = claim(toProgramClaims(web));
    onTestFinished(() => wrapper.close());
    await pass();
    expect([state()?.programs?.[0]?.state, await pass(1_000)]).toEqual(['up', 0]);
    wrapper.set(toProgramClaims({ ...web, state: 'stopped' }));
    await pass();
    expect(state()?.programs?.[0]?.state).toBe('stopped');
    expect(readClaims(path)).toContainEqual(expect.objectContaining({ kind: 'noted', id: web.id }));
  });

  it('returns after its removal', async () => {
    const { path, events, pass, state } = await start();
    events.length = 0;
    fs.rmSync(path + RUN_FILE_SUFFIX);
    await vi.waitFor(() => expect(events).not.toEqual([]), 10_000);
    await pass();
    expect(state()?.problem).toBe('run_processes_unknown');
    await pass();
    expect([state()?.state, readClaims(path).map(({ kind }) => kind)]).toEqual(['reloaded', ['tracks']]);
  });

  it('shows a job on a file that has replaced it', async () => {
    const { path, events, pass, claim, state } = await start();
    events.length = 0;
    fs.writeFileSync(`${path}.new`, '');
    fs.renameSync(`${path}.new`, path + RUN_FILE_SUFFIX);
    await vi.waitFor(() => expect(events).toContain(`api${RUN_FILE_SUFFIX}`), 10_000);
    await pass(1_000);
    const job = claim([{ kind: 'holds', version: 1, id: 9 }]);
    onTestFinished(() => job.close());
    await pass();
    expect(state()?.problem).toBe('run_version_retired');
  });
});
