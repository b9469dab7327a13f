/** What the engine does when its owner has been down for so long that a front serves the program again. */
import { describe, expect, it } from 'vitest';
import { advance } from './advance.ts';
import type { Goal } from './goal.ts';
import { NO_ACTIVITY, type Observation } from './observation.ts';
import { type Method, type RestartState, resume, type Step } from './state.ts';
import { unitTimings } from './timings.ts';

const goal: Goal<number> = {
  timings: unitTimings(30_000),
  target: '2',
  isUrgent: false,
  written: 2,
  isWritten: () => true,
  canRollBack: () => true,
};
const requested = { from: 'old', askedAtMs: 0 };
const writing = { name: 'writing', program: 'stopped', ...requested } as const;

function interrupt(step: Step<number>, method: Method): RestartState<number> {
  return resume({ ...step, attempt: { baseline: { activity: NO_ACTIVITY, versions: 1 }, method } }, 'crash', 0);
}

function observe(invocation: string, front: Observation['front']): Observation {
  const quiet = { isOnDemand: false, isQueued: false, hasCrashed: false, hangsForMs: 0 };
  return { facts: { ...quiet, state: 'running', invocation, runningForMs: 60_000 }, front, nowMs: 0 };
}

describe('after a crash of its owner, the engine waits until the front holds requests again', () => {
  it.each<[string, Step<number>, Method, string, string]>([
    [
      'a lost restart',
      { name: 'restarting', request: 'try-restart', written: 2, ...requested },
      'restart',
      'old',
      'try-restart',
    ],
    ['a lost stop', { name: 'stopping', ...requested }, 'stopFirst', 'old', 'stop'],
  ])('for %s', (_title, step, method, run, expected) => {
    const serving = observe(run, { serving: run });
    const first = advance(interrupt(step, method), serving, goal);
    const second = advance(first.state, serving, goal);
    expect([first.request, second.request]).toEqual([undefined, undefined]);
    expect(advance(second.state, observe(run, { drained: run }), goal).request).toBe(expected);
  });
});

describe.each<[string, RestartState<number>]>([
  ['after its stop', interrupt({ name: 'stopping', ...requested }, 'stopFirst')],
  ['before its files changed', interrupt(writing, 'stopFirst')],
  [
    'while its owner was writing',
    { ...writing, attempt: { baseline: { activity: NO_ACTIVITY, versions: 1 }, method: 'stopFirst' } },
  ],
])('a program that someone has started %s', (_title, state) => {
  const serving = observe('new', { serving: 'new' });

  it('is verified, and not stopped again', () => {
    const first = advance(state, serving, goal);
    expect(first.request).toBe('start');
    expect(advance(first.state, serving, goal)).toMatchObject({ state: { name: 'verifying' }, request: undefined });
  });

  it('is stopped after a deadline, once its front holds requests again', () => {
    const urgent = { ...goal, isUrgent: true };
    const first = advance(state, serving, urgent);
    const second = advance(first.state, serving, urgent);
    expect([first.request, second.request]).toEqual([undefined, undefined]);
    expect(advance(second.state, observe('new', { drained: 'new' }), urgent).request).toBe('stop');
  });
});
