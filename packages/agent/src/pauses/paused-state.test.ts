/** Paused token files in the agent's real loop, on a real file system. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemFiles } from '../adapters/system/system-files.ts';
import type { RunOutcome } from '../token-files/ports.ts';
import {
  contentAt,
  FakeProcesses,
  holding,
  makePlace,
  runTokenFiles,
} from '../token-files/running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from '../token-files/token-file.fixture.ts';
import { withPausedUnits } from '../units/report-units.ts';
import { findPause, markerPathOf, readMarkers } from './pause-markers.ts';
import { pausedState } from './paused-state.ts';

const one = tokenAssignment({ versions: [1] });
const onlyTwo = tokenAssignment({ versions: [2], send: 2, revision: 2 });

function start() {
  const place = makePlace();
  const processes = new FakeProcesses();
  const config = tokenFileConfig(place.path, { reload: { by: 'command', command: ['/bin/reload'], timeoutMs: 1_000 } });
  let name: string | undefined;
  const running = runTokenFiles(place, [config], [one], { processes, pausedAs: () => name });
  onTestFinished(() => running.stop().then(place.clear));
  const pauseAs = (next: string | undefined): void => {
    name = next;
    running.tokenFiles.configure([config]);
  };
  return { ...running, processes, pauseAs, sent: () => contentAt(place.path)?.['send'] };
}

describe('a paused token file', () => {
  it('keeps even a revoked version without a reload, and catches up after the pause', async () => {
    const { tokenFiles, processes, pauseAs, sent, until } = start();
    await until('web', { state: 'reloaded' });
    pauseAs('web');
    tokenFiles.hold(holding(onlyTwo));
    await until('web', { problem: 'service_paused', cause: 'web', version: null, revision: 2 });
    expect([sent(), processes.ran.length]).toEqual([tokenText(1), 1]);
    pauseAs(undefined);
    await until('web', { state: 'reloaded', version: 2 });
    expect([sent(), processes.ran.length]).toEqual([tokenText(2), 2]);
  });

  it('reports the pause only after a running reload has ended, and does not repeat a failed one', async () => {
    const { tokenFiles, processes, pauseAs, until, nextMinute } = start();
    const reload = Promise.withResolvers<RunOutcome>();
    processes.outcome = () => reload.promise;
    await expect.poll(() => processes.ran.length).toBe(1);
    pauseAs('web');
    await until('web', { pausedAs: 'web' });
    expect(tokenFiles.states()[0]?.problem).toBeUndefined();
    reload.resolve({ kind: 'exited', status: 1 });
    await until('web', { problem: 'service_paused' });
    await nextMinute();
    expect(processes.ran).toHaveLength(1);
  });

  it.each([
    [false, undefined],
    [true, 'service_paused'],
  ])('reports the pause only when the agent follows none of its units (all paused: %s)', (isPaused, problem) => {
    const state = pausedState(tokenFileConfig('/etc/web.env'), 'web.service', 1, 'none');
    const unit = (name: string, is: boolean) => ({ config: { unit: name, files: [state.path] }, isPaused: is });
    const shown = withPausedUnits(state, [unit('web.service', true), unit('worker.service', isPaused)]);
    expect(shown.problem).toBe(problem);
    expect(shown.programs).toMatchObject([{ state: 'paused', isBehind: false }, { state: 'paused' }]);
  });
});

it('a marker pauses its own path, even if it cannot be read', async () => {
  const { state, clear } = makePlace();
  onTestFinished(clear);
  const pausedAs = async (path: string) => findPause(await readMarkers(systemFiles, state), state, path);
  expect(await pausedAs('/etc/web.env')).toBeUndefined();
  const marker = markerPathOf(state, '/etc/web.env');
  mkdirSync(dirname(marker));
  writeFileSync(marker, 'web.service\n');
  expect([await pausedAs('/etc/web.env'), await pausedAs('/etc/other.env')]).toEqual(['web.service', undefined]);
  rmSync(marker);
  mkdirSync(marker);
  expect(await pausedAs('/etc/web.env')).toBe('/etc/web.env');
});
