import { setImmediate as settle } from 'node:timers/promises';
import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { Gate, type Passage } from './gate.ts';

function openGate() {
  const clock = new FakeClock();
  const gate = new Gate<Passage>(clock, { holdLimit: 100, holdTimeoutMs: 60_000 });
  gate.open();
  const call = (url: string, work: () => Promise<unknown>): Promise<number> =>
    new Promise((resolve) => {
      const end = (): void => {
        gate.leave(request);
        resolve(200);
      };
      const request: Passage = {
        method: 'GET',
        url,
        userAgent: '',
        isStream: false,
        pass: () => void work().then(end),
        turnAway: () => resolve(503),
      };
      gate.enter(request);
    });
  const drain = async (): Promise<void> => {
    const drained = gate.drain(() => 10_000).then(() => true);
    while (!(await Promise.race([drained, settle(false)]))) await clock.advance(10);
  };
  return { clock, gate, call, drain };
}

it.each([
  ['/jobs/ID', '/nodes'],
  ['/hop?left=2', '/hop?left=0'],
])('drains while every %s waits for a call back to %s', async (outer, inner) => {
  const { clock, gate, call, drain } = openGate();
  const keepCalling = async (ms: number): Promise<void> => {
    for (let id = 0; id < 1_000; id += 1)
      await call(outer.replace('ID', `${ms}-${id}`), () =>
        clock.sleep(ms).then(() => call(inner, () => clock.sleep(10))),
      );
  };
  for (const ms of [30, 50, 70]) void keepCalling(ms);
  await drain();
  expect(gate.running.size).toBe(0);
  expect(clock.monotonic()).toBeLessThan(3_000);
});

it('holds nothing while it waits for an endless response, and then holds only for a time', async () => {
  const { clock, gate, call, drain } = openGate();
  void call('/log', () => clock.sleep(1e9));
  const meanwhile = clock.sleep(5_000).then(() => call('/log', () => clock.sleep(10)));
  await drain();
  expect([await meanwhile, clock.monotonic(), gate.running.size]).toEqual([200, 10_000, 1]);
  const held = call('/', () => clock.sleep(10));
  gate.expire(69_999);
  expect(await Promise.race([held, settle('held')])).toBe('held');
  gate.expire(70_000);
  expect(await held).toBe(503);
});

it('leaves no short request running beside a long poll that outlasts the drain', async () => {
  const { clock, gate, call, drain } = openGate();
  void call('/poll', () => clock.sleep(1_000));
  void clock.sleep(500).then(() => call('/poll', () => clock.sleep(60_000)));
  for (let ms = 0; ms < 20_000; ms += 100) void clock.sleep(ms).then(() => call('/job', () => clock.sleep(190)));
  await drain();
  expect([...gate.running].map(({ url }) => url)).toEqual(['/poll']);
});
