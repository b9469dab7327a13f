import { setImmediate as settle } from 'node:timers/promises';
import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { Gate, type Passage } from './gate.ts';

function closedGate() {
  const clock = new FakeClock();
  const gate = new Gate<Passage>(clock, { holdLimit: 1_000, holdTimeoutMs: 60_000 });
  const call = (
    url: string,
    work: () => Promise<unknown>,
    connect = (): Promise<void> => Promise.resolve(),
  ): Promise<number> =>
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
        pass: (onConnect) => void connect().then(onConnect).then(work).then(end),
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

function openGate() {
  const made = closedGate();
  made.gate.open();
  return made;
}

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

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

it.each([
  ['fast requests', 1, 1],
  ['slow requests', 1_000, 201],
  ['long polls', 1e9, 1_000],
])('releases 1,000 %s in order within 5 seconds', async (_, ms, mostRunning) => {
  const { clock, gate, call } = closedGate();
  const order: number[] = [];
  let peak = 0;
  for (const id of range(1_000))
    void call('/', () => {
      order.push(id);
      peak = Math.max(peak, gate.running.size);
      return clock.sleep(ms);
    });
  gate.open();
  expect(gate.running.size).toBe(1);
  await clock.advance(5_000);
  expect(order).toEqual(range(1_000));
  expect(peak).toBeLessThanOrEqual(mostRunning);
});

it('empties a full queue in order under 500 slow requests a second, and then delays nothing', async () => {
  const { clock, gate, call } = closedGate();
  const order: number[] = [];
  let peak = 0;
  const send = (id: number): Promise<number> =>
    call('/', () => {
      order.push(id);
      peak = Math.max(peak, gate.running.size);
      return clock.sleep(500);
    });
  for (const id of range(1_000)) void send(id);
  gate.open();
  for (const id of range(2_500)) {
    void send(1_000 + id);
    await clock.advance(2);
  }
  expect(order).toEqual(range(3_500));
  expect(peak).toBeLessThan(360);
  const before = gate.running.size;
  for (const id of range(50)) void send(id);
  expect(gate.running.size).toBe(before + 50);
});

it('slows down for a program with one thread and a backlog of 5', async () => {
  const { clock, gate, call } = closedGate();
  let backlog = 0;
  let dropped = 0;
  let thread = Promise.resolve();
  const connect = async (): Promise<void> => {
    for (; backlog > 5; dropped += 1) await clock.sleep(1_000);
    backlog += 1;
  };
  const work = (): Promise<void> => {
    thread = thread.then(() => {
      backlog -= 1;
      return clock.sleep(30);
    });
    return thread;
  };
  const calls = Promise.all(range(200).map(() => call('/', work, connect)));
  gate.open();
  await clock.advance(10_000);
  expect(dropped).toBe(3);
  expect(await Promise.race([calls, settle()])).toEqual(range(200).fill(200));
});

it('continues after a request that never connects, and stops releasing at the next drain', async () => {
  const { clock, gate, call, drain } = closedGate();
  const forever = (): Promise<void> => clock.sleep(1e9);
  void call('/', forever, forever);
  let count = 0;
  for (const _ of range(1_000)) void call('/', () => clock.sleep(1).then(() => (count += 1)));
  gate.open();
  await clock.advance(2_100);
  expect(count).toBe(100);
  for (const request of [...gate.running].slice(0, 1)) gate.leave(request);
  await drain();
  const atDrain = count;
  await clock.advance(5_000);
  expect([gate.running.size, count, count < 200]).toEqual([0, atDrain, true]);
});

it('paces the requests that pass while another one stalls', async () => {
  const { clock, gate, call, drain } = openGate();
  void call('/poll', () => clock.sleep(100));
  void clock.sleep(50).then(() => call('/poll', () => clock.sleep(5_000)));
  const running: number[] = [];
  const work = (): Promise<void> => {
    running.push(gate.running.size);
    return clock.sleep(2);
  };
  for (const url of ['/poll', '/job']) for (const _ of range(300)) void clock.sleep(150).then(() => call(url, work));
  await drain();
  expect(running).toEqual(range(600).fill(2));
});
