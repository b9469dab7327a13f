import { FakeClock } from '@rollcall/core/testing';
import type { ProgramReport } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { makePlace } from '../token-files/running-token-files.fixture.ts';
import { LAST_REPORT_MS, watchShutdown } from './shutdown.ts';

let directory: string;
beforeEach(() => {
  const place = makePlace();
  ({ directory } = place);
  return () => place.clear();
});

/** An agent with a wrapped program and a unit. An empty state means that the agent has not looked yet. */
async function boot() {
  const clock = new FakeClock();
  const host = { isStopping: false, wrapped: 'up', unit: 'up' };
  const named = (id: string, state: string) => (state ? { programs: [{ id, state } as ProgramReport] } : {});
  const { reports, explainEnds, announce } = await watchShutdown({
    clock,
    files: systemTokenFileStorage,
    directory,
    states: () => [{ isRun: true, ...named('run-1', host.wrapped) }, named('restart-1', host.unit)],
    isMachineStopping: async () => host.isStopping,
  });
  const heartbeat = async (changes: Partial<typeof host> = {}) => {
    Object.assign(host, changes);
    await explainEnds();
    const sent = reports.take();
    reports.taken(sent);
    return sent.shutDown;
  };
  return { clock, host, reports, announce, heartbeat };
}

it('triggers a last heartbeat if the agent stops before the programs, and waits only until the hub accepts it', async () => {
  const { host, reports, announce, heartbeat } = await boot();
  host.isStopping = true;
  const news = reports.news();
  const announced = announce();
  await expect.poll(() => news.aborted, { interval: 1 }).toBe(true);
  expect(await heartbeat()).toEqual(['run-1', 'restart-1']);
  await announced;
});

it('attributes an exit to the shutdown in its first report, but not a failure from before the shutdown', async () => {
  const { heartbeat } = await boot();
  expect(await heartbeat({ unit: 'failed' })).toBeUndefined();
  expect(await heartbeat({ isStopping: true, wrapped: 'stopped' })).toEqual(['run-1']);
});

it('reports no shutdown if only the agent stops', async () => {
  const { announce, heartbeat } = await boot();
  await announce();
  expect([await heartbeat(), await (await boot()).heartbeat()]).toEqual([undefined, undefined]);
});

it('stops if the hub is unreachable, and reports the shutdown after the boot until a heartbeat has listed the programs', async () => {
  const { clock, host, announce } = await boot();
  host.isStopping = true;
  const announced = announce();
  await expect.poll(() => clock.pending, { interval: 1 }).toBe(1);
  await clock.advance(LAST_REPORT_MS);
  await announced;
  const { heartbeat } = await boot();
  expect(await heartbeat({ wrapped: '' })).toEqual(['run-1']);
  expect(await heartbeat({ wrapped: 'up' })).toEqual(['run-1']);
  expect(await heartbeat()).toBeUndefined();
});
