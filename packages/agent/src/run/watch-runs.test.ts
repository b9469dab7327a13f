import { setImmediate as settle } from 'node:timers/promises';
import { fileIdOf } from '@rollcall/core/internal/managed-files';
import { type Claim, readAgentAnswer, toProgramClaims, type WrappedProgram } from '@rollcall/core/internal/run';
import { FakeClock } from '@rollcall/core/testing';
import type { TokenFileConfig } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { plainReport } from '../reports/reports.ts';
import type { TokenFiles } from '../token-files/run-token-files.ts';
import { withRuns } from './watch-runs.ts';

const web = { id: 7, service: 'web', budget: '1', handover: 'holds', state: 'up', version: 1 } as WrappedProgram;
const stopped = toProgramClaims({ ...web, state: 'stopped' });

/** A daemon with two secrets. */
async function watchDaemon(...managed: { name: string }[]) {
  const clock = new FakeClock(0);
  const configs = ['api', 'db'].map((name) => ({ name, secret: name, path: name, run: 'environment' }));
  const written = { state: 'reloaded', version: 1, revision: 1 };
  const ofWrapper = new Map(configs.map(({ path }) => [path, toProgramClaims(web)]));
  const ofAgent = new Map<string, readonly Claim[]>();
  const nothing = async () => undefined;
  const files = {
    states: (name?: string) =>
      [...configs, ...managed].filter((one) => one.name === (name ?? one.name)).map((one) => ({ ...one, ...written })),
    reports: plainReport(),
    run: nothing,
  };
  const ports = {
    clock,
    prepare: nothing,
    revoke: nothing,
    readClaims: (path: string) => ofWrapper.get(path) ?? [],
    setClaims: (path: string, claims: readonly Claim[]) => void ofAgent.set(path, claims),
    findMarked: async () => [],
  };
  const runs = withRuns(
    ports,
    files as unknown as TokenFiles,
    [...configs, ...managed] as TokenFileConfig[],
    new Map(),
  );
  const stopping = new AbortController();
  const running = runs.run(stopping.signal);
  onTestFinished(() => {
    stopping.abort();
    return running;
  });
  await settle();
  return {
    written,
    ofWrapper,
    ofAgent,
    runs,
    mayExit: () => readAgentAnswer([...ofAgent.values()].flat(), web.id).isNoted,
    poll: async () => {
      await clock.advance(250);
      await settle();
    },
    heartbeat: () => {
      const reports = runs.reports.take();
      const sent = runs.states().map(({ programs }) => programs?.map(({ state }) => state));
      runs.reports.taken(reports);
      return sent;
    },
  };
}

it('lets no wrapper stop its program for a file that cannot be written, and reports the cause', async () => {
  const file = { name: 'env', secret: 'api', path: '/env', inPlace: true, isStuck: true, cause: 'its disk is full' };
  const { ofWrapper, ofAgent, runs, poll } = await watchDaemon(file);
  const isManaged = () => ofAgent.get('api')?.some(({ kind }) => kind === 'manages');
  ofWrapper.set('api', [
    { kind: 'reads', version: 2, id: fileIdOf('/env') },
    { kind: 'failed', version: 1, id: 7 },
  ]);
  await poll();
  expect([isManaged(), runs.states('api')[0]?.cause]).toEqual([false, file.cause]);
  file.isStuck = false;
  await poll();
  expect(isManaged()).toBe(true);
});

it('lets a wrapper exit only after the agent has seen the stop on the run file of each secret', async () => {
  const { ofWrapper, poll, mayExit } = await watchDaemon();
  ofWrapper.set('db', stopped);
  await poll();
  expect(mayExit()).toBe(false);
  ofWrapper.set('api', stopped);
  await poll();
  expect(mayExit()).toBe(true);
});

it('still reports a stop after the heartbeats during a delivery, which list no programs', async () => {
  const { ofWrapper, written, poll, heartbeat } = await watchDaemon();
  ofWrapper.set('api', stopped).set('db', stopped);
  await poll();
  ofWrapper.clear();
  await poll();
  written.revision = 2;
  for (let sent = 0; sent < 3; sent += 1) expect(heartbeat()).toEqual([undefined, undefined]);
  await poll();
  expect(heartbeat()).toEqual([['stopped'], ['stopped']]);
  heartbeat();
  expect(heartbeat()).toEqual([[], []]);
});
