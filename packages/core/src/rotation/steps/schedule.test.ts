import { expect, it } from 'vitest';
import { decideScheduledStart } from '../../legacy/schedule.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { evaluateSchedule, type ScheduleClock } from './schedule.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const at = (nowMs: number): ScheduleClock => ({
  nowMs,
  quietWindowMs: 2 * HOUR,
  nextAfter: (ms) => ms - (ms % DAY) + DAY,
});

function run(phase: Phase, more: Partial<Rotation> = {}): Rotation {
  const terms = { auto: 'all', batch: 1, deadlineMs: null } as const;
  const rest = { startedAtMs: DAY, phaseStartedAtMs: DAY, excluded: [], pausedBecause: null, canary: null, terms };
  return { id: 'r-1', secret: 'api', from: 1, to: 2, reason: 'planned', phase, ...rest, ...more };
}

it.each([
  ['waits for its value', run('planned'), 'running', true],
  ['has switched no host', run('accept'), 'running', true],
  ['is switching hosts', run('switch'), 'running', false],
  ['is paused', run('switch', { pausedBecause: { reason: 'holiday' } }), 'running', true],
  ['is rolling back', run('reverting'), 'running', true],
  ['was rolled back', run('rolled_back'), 'rolled_back', true],
  ['was rolled back before a rehearsal', run('switch', { to: 3, reason: 'rehearsal' }), 'rolled_back', true],
  ['was repeated by hand', run('done', { to: 3 }), null, false],
  ['was done before another was rolled back', run('rolled_back', { from: 2, to: 3 }), null, false],
])('evaluates a run that %s', (_what, newest, unfinished, isOverdue) => {
  const { state } = evaluateSchedule('rotation', { dueMs: DAY }, run('planned'), at(DAY));
  expect(evaluateSchedule('rotation', state, newest, at(DAY + HOUR - 1)).isOverdue).toBe(false);
  expect(evaluateSchedule('rotation', state, newest, at(DAY + HOUR))).toMatchObject({
    step: 'wait',
    unfinished,
    isOverdue,
  });
});

it('counts only a run of the same work', () => {
  const rehearsed = run('rolled_back', { reason: 'rehearsal' });
  expect(evaluateSchedule('rehearsal', { dueMs: DAY }, rehearsed, at(DAY))).toMatchObject({
    startMs: 2 * DAY,
    unfinished: null,
  });
  expect(evaluateSchedule('rotation', { dueMs: DAY }, rehearsed, at(DAY)).step).toBe('start');
  expect(evaluateSchedule('rehearsal', { dueMs: DAY }, run('done'), at(DAY)).startMs).toBe(DAY + 2 * HOUR);
});

it('does not count a run that a wrong clock dated next year', () => {
  const newest = run('rolled_back', { phaseStartedAtMs: 400 * DAY });
  expect(evaluateSchedule('rotation', { dueMs: DAY }, newest, at(DAY)).step).toBe('start');
});

it('gives the answers of 0.3.0', () => {
  const newest = [undefined, run('accept'), run('accept', { startedAtMs: 0 }), run('done', { startedAtMs: 0 })];
  expect(newest.map((one) => decideScheduledStart(DAY, one, at(DAY)))).toEqual(['start', 'skip', 'held', 'wait']);
});
