import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { seededRandom } from '../fleet.fixture.ts';
import { holding, tokenRevision, tokenText } from './listener.fixture.ts';
import { type Probe, probeResultOf } from './probe-plan.ts';
import { createProbes } from './probes.ts';

const SETTLE_MS = 2_000;
const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** A program that has passed its probe for versions 1 and 2. */
async function setUp() {
  const clock = new FakeClock();
  const program = { accepts: [1, 2], isReloaded: true };
  const send: Probe = (token) =>
    probeResultOf(Promise.resolve(program.accepts.some((one) => tokenText(one) === token) ? 'accepted' : 'refused'));
  const probes = createProbes(
    { clock, random: seededRandom('probes'), log },
    {
      ask: () => send,
      early: { ask: () => (program.isReloaded ? send : undefined), settleMs: () => undefined },
      onReport: () => undefined,
      failure: 'service_probe_failed',
      repeat: { everyMs: 60_000, afterMs: SETTLE_MS, times: 1, passes: 3 },
    },
  );
  const passedAfter = async (ms: number) => {
    await clock.advance(ms);
    probes.start();
    await new Promise((resolve) => setImmediate(resolve));
    return probes.reports()[0]?.passed;
  };
  const assign = (...revision: Parameters<typeof tokenRevision>) => probes.hold(holding([tokenRevision(...revision)]));
  assign(2, [1, 2], 1);
  expect(await passedAfter(SETTLE_MS)).toBe(true);
  return { program, assign, passedAfter };
}

it('probes as soon as the program has reloaded, and again after it has settled', async () => {
  const { program, assign, passedAfter } = await setUp();
  program.isReloaded = false;
  assign(3, [1, 2], 2);
  expect(await passedAfter(100)).toBeUndefined();
  program.isReloaded = true;
  expect(await passedAfter(100)).toBe(true);
  program.accepts = [2];
  expect(await passedAfter(SETTLE_MS)).toBe(false);
});

it('reports no failure while the program may still be reloading', async () => {
  const { program, assign, passedAfter } = await setUp();
  program.accepts = [];
  assign(3, [1, 2], 2);
  expect(await passedAfter(100)).toBeUndefined();
  program.accepts = [1, 2];
  expect(await passedAfter(SETTLE_MS)).toBe(true);
});

it('waits as usual when the accepted versions change', async () => {
  const { program, assign, passedAfter } = await setUp();
  program.accepts = [2];
  assign(3, [2], 2);
  expect(await passedAfter(100)).toBeUndefined();
  expect(await passedAfter(SETTLE_MS)).toBe(true);
});
