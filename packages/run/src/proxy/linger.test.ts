import type { Clock } from '@rollcall/core/ports';
import { expect, it } from 'vitest';
import { Conversation } from './conversation.ts';
import { type LingeringLink, linger } from './linger.ts';

const GET = 'GET / HTTP/1.1\r\n\r\n';
const OK = 'HTTP/1.1 204 No Content\r\n\r\n';
const EVENTS = 'HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n';

it.each([
  ['an idle HTTP connection', [GET, OK], { hangUp: 2_000 }, 2_000],
  ['a connection without a byte', [], { hangUp: 2_000 }, 2_000],
  ['an unanswered request', [GET], {}, 30_000],
  ['a download that pauses', [GET, 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n'], {}, 30_000],
  ['quiet events', [GET, EVENTS], { finish: 1_000, cut: 2_000 }, 2_000],
  ['another protocol', ['PING\r\n', '+PONG\r\n'], { finish: 1_000, cut: 2_000 }, 2_000],
])('ends %s at the right time', async (_, [request, response], expected, endMs) => {
  let nowMs = 0;
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  const clock: Clock = { now: () => nowMs, monotonic: () => nowMs, sleep, after: () => () => undefined };
  const conversation = new Conversation(0);
  if (request !== undefined) {
    conversation.http.hearCaller(Buffer.from(request));
    conversation.hearCaller(0);
  }
  if (response !== undefined) {
    conversation.http.hearProgram(Buffer.from(response));
    conversation.hearProgram(0);
  }
  const steps: Record<string, number> = {};
  const note = (step: string) => (): void => {
    steps[step] ??= nowMs;
  };
  const link: LingeringLink = {
    conversation,
    flow: () => 'flowing',
    sayClose: () => undefined,
    finish: note('finish'),
    hangUp: note('hangUp'),
    cut: note('cut'),
    hasDelivered: () => 'hangUp' in steps || 'cut' in steps,
  };
  await linger(clock, new Set([link]), () => false);
  expect([steps, nowMs]).toEqual([expected, endMs]);
});
