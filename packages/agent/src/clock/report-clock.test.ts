import { expect, it } from 'vitest';
import type { AgentState, Moment } from '../state/agent-state.ts';
import { reportClock } from './clock.ts';

// The machine was paused for five minutes between these two.
const before = { hubMs: 1_000, receivedMs: 0 };
const after = { hubMs: 311_000, receivedMs: 10_000 };

it.each([
  [[], undefined],
  [[5_000, 12_000], before],
  [[12_000], after],
  [[-5_000], before],
])('dates calls at %j by a time that the hub stated before them', (times, answer) => {
  const samples = times.map((earliestMs) => ({ time: { earliestMs } }));
  const now = { monotonicMs: 15_000.5, reports: { services: [{ usage: { samples } }] } } as unknown as Moment;
  const { clock } = reportClock({ statedTimes: [before, after] } as unknown as AgentState, now);
  expect(clock).toEqual(answer && { nowMs: 15_000, answer });
});
