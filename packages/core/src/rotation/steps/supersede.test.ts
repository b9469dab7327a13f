import { describe, expect, it } from 'vitest';
import { caller, participant, replica, tokenRotation } from '../model/participant.fixture.ts';
import type { Participant } from '../model/participant.ts';
import { isRunning, type Phase, phases, type Rotation } from '../model/phases.ts';
import { shortestDeadlineMs } from '../time/shortest-deadline.ts';
import { assertMayEndRecall, assertMayRecall, decideRecall, findRecallBlockers, isSuperseded } from './supersede.ts';
import { decideTokenDeadline, hintAfterLeak } from './token-start.ts';

const heartbeatMs = 1_000;
const switchMs = shortestDeadlineMs(heartbeatMs);
const until = (deadlineMs: number | null) => ({ terms: { auto: 'off', batch: 1, deadlineMs } }) as const;
const leak = (deadlineMs: number, excluded: string[] = []) =>
  tokenRotation('planned', { reason: 'leak', startedAtMs: 0, excluded, ...until(deadlineMs) });

type Way = 'start' | 'set-deadline';
const ways: Record<Phase, [withoutDeadline: Way, withDeadline: Way]> = {
  planned: ['set-deadline', 'set-deadline'],
  accept: ['start', 'set-deadline'],
  switch: ['set-deadline', 'set-deadline'],
  observe: ['set-deadline', 'set-deadline'],
  disable: ['start', 'start'],
  done: ['start', 'start'],
  reverting: ['start', 'start'],
  withdrawing: ['start', 'start'],
  rolled_back: ['start', 'start'],
};

function wayFrom(rotation: Rotation): Way {
  if (!isRunning(rotation) || isSuperseded(rotation, 'leak')) return 'start';
  const { terms } = decideTokenDeadline(rotation, { untilMs: 5, exclude: [], heartbeatMs }, [], 0);
  expect([terms.deadlineMs, hintAfterLeak(rotation).hint]).toEqual([5, expect.stringContaining('set-deadline api')]);
  return 'set-deadline';
}

describe.each(Object.keys(phases) as Phase[])('in %s', (phase) => {
  it.each([null, { reason: 'lunch' }])('one command sets a deadline after a leak (paused: %j)', (pausedBecause) => {
    const rotations = [null, 9].map((deadlineMs) => tokenRotation(phase, { pausedBecause, ...until(deadlineMs) }));
    expect(rotations.map(wayFrom)).toEqual(ways[phase]);
    expect(wayFrom(tokenRotation(phase, { reason: 'rehearsal' }))).toBe('start');
  });

  it('only a leak supersedes a real rotation', () => {
    const rotation = tokenRotation(phase);
    expect([isSuperseded(rotation, 'planned'), isSuperseded(rotation, 'rehearsal')]).toEqual([false, false]);
  });
});

it.each<[Phase, deadlineMs: number, untilMs: number | null]>([
  ['accept', 10 * switchMs, null],
  ['disable', 10 * switchMs, null],
  ['withdrawing', 10 * switchMs, null],
  ['reverting', 10 * switchMs, 5 * switchMs],
  ['reverting', switchMs + 1, 1],
  ['reverting', switchMs, null],
])('a leak during %s with the deadline %s hands over until %s', (phase, deadlineMs, untilMs) => {
  expect(decideRecall(tokenRotation(phase), leak(deadlineMs), heartbeatMs)).toBe(untilMs);
});

const behind = (changes: Partial<Participant> = {}) => participant('a', { provenVersion: null, ...changes });
const returned = { provenVersion: 1, fresh: false };
const oldFile = { name: 'f', isCurrent: true, isReloaded: false, problem: null };

it.each<[string, Phase, Participant, switches: number, isNamed: boolean]>([
  ['an online host', 'reverting', behind(), 2, false],
  ['an online host without enough time', 'reverting', behind(), 1.9, true],
  ['an offline host', 'reverting', behind({ fresh: false }), 2, true],
  ['a suspended host', 'reverting', behind({ status: 'suspended' }), 2, true],
  ['an evicted host', 'reverting', behind({ status: 'evicted', fresh: false }), 2, false],
  ['an offline host that has returned', 'reverting', behind(returned), 1, false],
  ['an offline host whose program has not', 'reverting', behind({ ...returned, tokenFiles: [oldFile] }), 2, true],
  ['a declared caller', 'reverting', caller('caller:cron'), 2, true],
  ['the hub', 'reverting', replica(), 1, false],
  ['a declared caller', 'withdrawing', caller('caller:cron'), 1, false],
])('a recall and %s in %s', (_name, phase, one, switches, isNamed) => {
  const start = (excluded: string[]) => () =>
    assertMayRecall(tokenRotation(phase), leak(switches * switchMs, excluded), [one], heartbeatMs);
  const refusal = expect.objectContaining({ code: 'would_strand', details: { hosts: [one.id] } });
  if (isNamed) expect(start([])).toThrow(refusal);
  expect(start(isNamed ? [one.id] : [])).not.toThrow();
});

it.each<[string, Participant, isNamed: boolean]>([
  ['an online host', behind(), true],
  ['an offline host that has returned', behind(returned), false],
  ['a host that has switched again', behind({ ...returned, sendsOld: true }), true],
  ['a host whose program has not returned', behind({ ...returned, tokenFiles: [oldFile] }), true],
  ['an evicted host', behind({ status: 'evicted' }), false],
  ['the hub', replica(), false],
])('an operator ends a recall early, and %s', (_name, one, isNamed) => {
  const end = (excluded: string[]) => () => assertMayEndRecall(leak(10 * switchMs, excluded), [one]);
  const details = { hosts: [one.id], hint: expect.stringContaining('rotation exclude api') };
  if (isNamed) expect(end([])).toThrow(expect.objectContaining({ code: 'would_strand', details }));
  expect(end(isNamed ? [one.id] : [])).not.toThrow();
});

it('a caller of the superseded version delays a leak rotation only until halfway to the deadline', () => {
  const blockersAt = (nowMs: number) => {
    const program = { address: '10.0.0.9', userAgent: 'cron/1', host: null, verifier: 'a', version: 2, atMs: nowMs };
    return findRecallBlockers(leak(10 * switchMs), [program], { nowMs, quietWindowMs: 9, heartbeatMs }).length;
  };
  expect([5 * switchMs - 1, 5 * switchMs].map(blockersAt)).toEqual([1, 0]);
});
