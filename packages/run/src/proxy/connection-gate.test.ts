import type { Clock } from '@rollcall/core/ports';
import { expect, it } from 'vitest';
import { ConnectionGate, type Link } from './connection-gate.ts';
import { Conversation } from './conversation.ts';

const TIMEOUT_MS = 30_000;

/** Each sleep of the gate moves the time, and lets the script act. */
function setUp() {
  let nowMs = 0;
  let act = (_nowMs: number): void => undefined;
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
    act(nowMs);
  };
  const clock: Clock = { now: () => nowMs, monotonic: () => nowMs, sleep, after: () => () => undefined };
  const gate = new ConnectionGate<Link>(clock, { holdLimit: 9, holdTimeoutMs: 90_000 });
  gate.open();
  const connect = () => {
    const link = {
      conversation: new Conversation(nowMs),
      isPassed: false,
      pass: () => {
        link.isPassed = true;
      },
      turnAway: () => undefined,
      flow: () => 'flowing' as const,
      finish: () => gate.leave(link),
      move: () => undefined,
    };
    gate.enter(link);
    return link;
  };
  /** Resolves to the time at which the program could be stopped. */
  const drain = async (script = act, hasBacklog = (_nowMs: number) => false): Promise<number> => {
    act = script;
    await gate.drain({ timeoutMs: () => TIMEOUT_MS, hasBacklog: () => hasBacklog(nowMs) });
    return nowMs;
  };
  return { connect, drain, sleep };
}

it('does not wait for idle connections, and then holds new ones', async () => {
  const { connect, drain, sleep } = setUp();
  const [answered] = [connect(), connect()];
  answered.conversation.hearCaller(0);
  answered.conversation.hearProgram(0);
  await sleep(1_000);
  expect([await drain(), connect().isPassed]).toEqual([1_000, false]);
});

it('waits for a slow answer, and lets other connections pass meanwhile', async () => {
  const { connect, drain } = setUp();
  const slow = connect();
  slow.conversation.hearCaller(0);
  const passed: boolean[] = [];
  const script = (nowMs: number): void => {
    if (nowMs === 5_000) passed.push(connect().isPassed);
    if (nowMs === 8_000) slow.finish();
  };
  expect([await drain(script), passed]).toEqual([8_000, [true]]);
});

it('waits for a silent connection while the program has a backlog', async () => {
  const { connect, drain } = setUp();
  connect();
  expect(await drain(undefined, (nowMs) => nowMs < 7_000)).toBe(7_000);
});

it('holds nobody for a stream that outlasts the timeout', async () => {
  const { connect, drain } = setUp();
  const { conversation } = connect();
  expect(await drain((nowMs) => conversation.hearProgram(nowMs))).toBe(TIMEOUT_MS);
});

it.each([
  [300, 'in a pause', 0],
  [20, 'before its next request', 1],
])('closes a connection that is reused every %i ms %s', async (everyMs, _, refused) => {
  const { connect, drain, sleep } = setUp();
  const link = connect();
  link.conversation.hearProgram(0);
  await sleep(3_000);
  link.conversation.hearCaller(3_000);
  const heard: boolean[] = [];
  const stoppedMs = await drain((nowMs) => {
    if (nowMs % everyMs === 10) link.conversation.hearProgram(nowMs);
    if (nowMs % everyMs === 0) heard.push(link.conversation.hearCaller(nowMs));
    if (heard.at(-1) === false) link.finish();
  });
  expect([heard.filter((one) => !one).length, stoppedMs < 5_100]).toEqual([refused, true]);
});

it('waits for an HTTP response that pauses, and no longer', async () => {
  const { connect, drain } = setUp();
  const { conversation } = connect();
  const answer = (text: string, nowMs: number): void => {
    conversation.http.hearProgram(Buffer.from(text));
    conversation.hearProgram(nowMs);
  };
  conversation.http.hearCaller(Buffer.from('GET / HTTP/1.1\r\n\r\n'));
  conversation.hearCaller(0);
  answer('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no', 0);
  expect(await drain((nowMs) => (nowMs === 5_000 ? answer('k', nowMs) : undefined))).toBe(5_000);
});
