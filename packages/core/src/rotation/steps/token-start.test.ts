import { describe, expect, it } from 'vitest';
import { detailsOf, refusalWithHosts } from '../../refusal.fixture.ts';
import type { Blocker } from '../model/blocker.ts';
import { caller, participant, replica, tokenRotation } from '../model/participant.fixture.ts';
import type { Participant } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { now } from '../model/registry.fixture.ts';
import { continuesAutomatically, decideRollback } from './advance.ts';
import {
  decideTokenDeadline,
  decideTokenStart,
  hasEveryoneSwitched,
  isDisableDue,
  oldTokenVerifies,
  type TokenStartRequest,
} from './token-start.ts';

const time = { nowMs: now, aheadMs: 0, monotonicMs: 0 };
const wish: TokenStartRequest = {
  id: 'r-1',
  secret: 'api',
  reason: 'planned',
  exclude: [],
  deadlineMs: null,
  auto: 'off',
  batch: 1,
  heartbeatMs: 10,
  deadlineMaxMs: 9_000,
};

function start(
  changes: Partial<TokenStartRequest> = {},
  participants: readonly Participant[] = [replica(), participant('a')],
  latest: Rotation | null = null,
): Rotation {
  return decideTokenStart(latest, 3, 5, { ...wish, ...changes }, participants, time);
}

it.each([
  ['off', null, 'off'],
  ['off', now + 5_000, 'to_disable'],
  ['all', now + 5_000, 'all'],
] as const)('with auto %s and the deadline %s, a rotation advances with %s', (auto, deadlineMs, then) => {
  expect(start({ auto, deadlineMs }).terms.auto).toBe(then);
});

const pinless = participant('b', { pin: 'none' });

describe('starting the rotation of a token', () => {
  it('goes from the current version to an unused number', () => {
    expect(start({ auto: 'all', batch: 7, deadlineMs: now + 2_000 })).toEqual({
      id: 'r-1',
      secret: 'api',
      from: 3,
      to: 6,
      phase: 'accept',
      reason: 'planned',
      startedAtMs: now,
      phaseStartedAtMs: now,
      excluded: [],
      pausedBecause: null,
      canary: null,
      terms: { auto: 'all', batch: 7, deadlineMs: now + 2_000 },
    });
    expect(start().terms.deadlineMs).toBeNull();
  });

  it.each<readonly [string, Partial<TokenStartRequest>, readonly Participant[], Rotation | null, string]>([
    ['another rotation is running', {}, [participant('a')], tokenRotation('observe'), 'rotation_running'],
    ['another rotation is rolling back', {}, [participant('a')], tokenRotation('withdrawing'), 'rotation_running'],
    ['the last rotation has ended', {}, [participant('a')], tokenRotation('done'), 'accepted'],
    ['the last rotation was rolled back', {}, [participant('a')], tokenRotation('rolled_back'), 'accepted'],
    ['no participants', {}, [replica()], null, 'no_participant'],
    ['a declared caller only', {}, [replica(), caller('caller:cron')], null, 'accepted'],
    ['one has no pinned key', {}, [participant('a'), pinless], null, 'hosts_without_pin b'],
    ['one without a pinned key is excluded', { exclude: ['b'] }, [participant('a'), pinless], null, 'accepted'],
    ['another one is excluded', { exclude: ['a'] }, [participant('a'), pinless], null, 'hosts_without_pin b'],
    [
      'one without a pinned key is evicted',
      {},
      [participant('a'), { ...pinless, status: 'evicted' }],
      null,
      'accepted',
    ],
    ['an unknown name is excluded', { exclude: ['z'] }, [participant('a')], null, 'exclude_unknown z'],
    [
      'after a leak, one has no pinned key',
      { reason: 'leak', deadlineMs: now + 2_000 },
      [participant('a'), pinless],
      null,
      'accepted',
    ],
    ['after a leak, no deadline', { reason: 'leak' }, [participant('a')], null, 'deadline_missing'],
    ['a deadline that is too early', { deadlineMs: now + 1_999 }, [participant('a')], null, 'window_out_of_bounds'],
    ['the shortest safe deadline', { deadlineMs: now + 2_000 }, [participant('a')], null, 'accepted'],
    ['the latest possible deadline', { deadlineMs: now + 9_000 }, [participant('a')], null, 'accepted'],
    ['an unreadable deadline', { deadlineMs: Number.NaN }, [participant('a')], null, 'window_out_of_bounds'],
    ['a deadline that is too late', { deadlineMs: now + 9_001 }, [participant('a')], null, 'window_out_of_bounds'],
  ])('%s', (_what, changes, participants, latest, then) => {
    expect(refusalWithHosts(() => start(changes, participants, latest))).toBe(then);
  });

  it('is refused while the deadline may have passed by the wall clock', () => {
    const at = (aheadMs: number, deadlineMs: number | null) =>
      refusalWithHosts(() =>
        decideTokenStart(null, 3, 5, { ...wish, deadlineMs }, [participant('a')], { ...time, aheadMs }),
      );
    expect([at(5_000, now + 5_000), at(4_999, now + 5_000), at(5_000, null)]).toEqual([
      'hub_time_jumped',
      'accepted',
      'accepted',
    ]);
  });

  it('has the limits or hosts in the error', () => {
    expect(detailsOf(() => start({ deadlineMs: now }))).toEqual({ minMs: 2_000, maxMs: 9_000 });
    expect(detailsOf(() => start({}, [participant('a')], tokenRotation('switch')))).toEqual({ hosts: [] });
  });

  it('needs pinned keys only for hosts', () => {
    expect(refusalWithHosts(() => start({}, [participant('a'), caller('caller:cron', { pin: 'none' })]))).toBe(
      'accepted',
    );
  });
});

describe('the deadline of the old version', () => {
  const by = (deadlineMs: number | null, reason: Rotation['reason'] = 'leak', phase: Phase = 'switch') =>
    tokenRotation(phase, { reason, terms: { auto: 'off', batch: 1, deadlineMs } });

  it.each([
    ['planned, without a deadline', by(null, 'planned'), true],
    ['planned, after the deadline', by(now, 'planned'), false],
    ['leak, before the deadline', by(now + 1), true],
    ['leak, at the deadline', by(now), false],
    ['leak, unreadable deadline', by(Number.NaN), false],
    ['leak, without a deadline', by(null), false],
    ['planned, deadline 0', by(0, 'planned'), false],
  ] as const)('%s', (_what, rotation, verifies) => {
    expect(oldTokenVerifies(rotation, now)).toBe(verifies);
    expect(isDisableDue(rotation, now)).toBe(!verifies);
  });

  it('forces disable from all earlier phases', () => {
    const phases: readonly Phase[] = ['accept', 'switch', 'observe', 'disable', 'done', 'reverting', 'rolled_back'];
    expect(phases.filter((phase) => isDisableDue(by(now, 'leak', phase), now))).toEqual([
      'accept',
      'switch',
      'observe',
    ]);
  });

  it('prevents a rollback', () => {
    expect(refusalWithHosts(() => decideRollback(by(now + 1), now))).toBe('no_rollback');
    expect(refusalWithHosts(() => decideRollback(by(null, 'planned'), now))).toBe('accepted');
  });

  it.each<readonly [string, Rotation, { untilMs: number; exclude: readonly string[] }, string]>([
    ['a first deadline', by(null, 'planned'), { untilMs: now + 50, exclude: ['caller:cron'] }, 'accepted'],
    ['an earlier one', by(now + 100), { untilMs: now + 50, exclude: ['caller:cron'] }, 'accepted'],
    [
      'an earlier one after the deadline',
      by(now - 1),
      { untilMs: now - 2, exclude: ['caller:cron'] },
      'window_not_shortened',
    ],
    ['a later one', by(now + 100), { untilMs: now + 101, exclude: ['caller:cron'] }, 'window_not_shortened'],
    ['the same one', by(now + 100), { untilMs: now + 100, exclude: ['caller:cron'] }, 'window_not_shortened'],
    [
      'a declared caller that is not excluded',
      by(now + 9_000),
      { untilMs: now + 2_000, exclude: [] },
      'would_strand caller:cron',
    ],
    [
      'a declared caller that is not excluded, too early',
      by(now + 100),
      { untilMs: now + 50, exclude: [] },
      'window_out_of_bounds caller:cron',
    ],
    ['an unreadable one', by(now + 100), { untilMs: Number.NaN, exclude: ['caller:cron'] }, 'window_not_shortened'],
    [
      'an unreadable first one',
      by(null, 'planned'),
      { untilMs: Number.NaN, exclude: ['caller:cron'] },
      'window_not_shortened',
    ],
    [
      'after disable',
      by(now + 100, 'leak', 'disable'),
      { untilMs: now + 50, exclude: ['caller:cron'] },
      'rotation_moved_on',
    ],
  ])('can be changed: %s', (_what, rotation, request, then) => {
    const participants = [replica(), participant('a'), caller('caller:cron')];
    expect(
      refusalWithHosts(() => decideTokenDeadline(rotation, { ...request, heartbeatMs: 10 }, participants, now)),
    ).toBe(then);
  });

  it('is in the error if it cannot be changed', () => {
    const setDeadline = (rotation: Rotation) =>
      decideTokenDeadline(rotation, { untilMs: now + 100, exclude: [], heartbeatMs: 10 }, [], now);
    expect(detailsOf(() => setDeadline(by(now + 100)))).toEqual({ untilMs: now + 100 });
    expect(detailsOf(() => setDeadline(by(null, 'leak', 'disable')))).toEqual({ phase: 'disable' });
  });

  it('ignores evicted and excluded participants, and those that send nothing', () => {
    const behind = { provenVersion: 1 } as const;
    const participants = [
      replica(behind),
      participant('a', { ...behind, status: 'evicted' }),
      participant('b', { ...behind, sends: false }),
    ];
    const rotation = { ...by(null, 'planned'), excluded: ['c'] };
    const changed = decideTokenDeadline(
      rotation,
      { untilMs: now + 5, exclude: [], heartbeatMs: 10 },
      [...participants, participant('c', behind)],
      now,
    );
    expect(changed).toEqual({ ...rotation, terms: { auto: 'to_disable', batch: 1, deadlineMs: now + 5 } });
  });

  it('needs --exclude for callers that have not switched, and is never in the past', () => {
    const participants = [replica(), participant('a'), participant('b', { provenVersion: 1 })];
    const rotation = by(null, 'planned');
    const to = (untilMs: number, exclude: readonly string[]) =>
      decideTokenDeadline(rotation, { untilMs, exclude, heartbeatMs: 10 }, participants, now);
    expect(refusalWithHosts(() => to(now + 2_000, []))).toBe('would_strand b');
    expect(refusalWithHosts(() => to(now + 1_999, []))).toBe('window_out_of_bounds b');
    const changed = to(now - 9, ['b']);
    expect([changed.terms.deadlineMs, changed.excluded]).toEqual([now, ['b']]);
    expect(to(now - 60_000, ['b']).terms.deadlineMs).toBe(now);
    expect(() => to(now - 60_001, ['b'])).toThrow(expect.objectContaining({ code: 'deadline_passed' }));
  });
});

describe('whether a rotation continues automatically', () => {
  const offline: Blocker = { who: 'a', code: 'host_offline', sinceMs: 0 };
  const by = (phase: Phase, auto: 'off' | 'to_disable' | 'all', changes: Partial<Rotation> = {}) =>
    tokenRotation(phase, { terms: { auto, batch: 1, deadlineMs: null }, ...changes });
  const seen = [replica(), participant('a')];
  const reported = [replica(), participant('a', { probedBy: 'itself' })];
  const without = { verifies: false, probe: null, probedBy: 'itself' } as const;

  it.each<readonly [string, Rotation, readonly Blocker[], readonly Participant[], boolean]>([
    ['off: not before disable', by('accept', 'off'), [], seen, false],
    ['to_disable: up to observe', by('switch', 'to_disable'), [], seen, true],
    ['to_disable: not after observe', by('observe', 'to_disable'), [], seen, false],
    ['all: to the end', by('observe', 'all'), [], seen, true],
    ['all: not if a verifier only tests itself', by('observe', 'all'), [], reported, false],
    ['all: if such a verifier is excluded', by('observe', 'all', { excluded: ['a'] }), [], reported, true],
    [
      'all: if one has no listener',
      by('observe', 'all'),
      [],
      [replica(), participant('a', { verifies: false, probe: null })],
      true,
    ],
    [
      'all: if one reports that it has no listener',
      by('observe', 'all'),
      [],
      [replica(), participant('a', without)],
      true,
    ],
    [
      'all: not if it has reported a listener before',
      by('observe', 'all'),
      [],
      [replica(), participant('a', { ...without, hadListener: true })],
      false,
    ],
    ['off: after disable', by('disable', 'off'), [], reported, true],
    ['off: during a rollback', by('reverting', 'off'), [], seen, true],
    ['all: not during a rollback, if a verifier only tests itself', by('reverting', 'all'), [], reported, false],
    ['off: to the end of a rollback', by('withdrawing', 'off'), [], reported, true],
    ['off: not after observe', by('observe', 'off'), [], seen, false],
    ['all: with a declared caller', by('observe', 'all'), [], [caller('caller:cron', { verifies: true })], true],
    ['all: with a replica that tests itself', by('observe', 'all'), [], [replica({ probe: null })], true],
    ['all: up to observe, if a verifier only tests itself', by('switch', 'all'), [], reported, true],
    ['all: not with a blocker', by('disable', 'all'), [offline], seen, false],
    ['all: not while paused', by('switch', 'all', { pausedBecause: { reason: 'x' } }), [], seen, false],
  ])('%s', (_what, rotation, blockers, participants, goes) => {
    expect(continuesAutomatically(rotation, blockers, participants)).toBe(goes);
  });

  it.each([
    ['switch', true],
    ['observe', false],
    ['disable', true],
  ] as const)('all: with a caller that has not switched, in %s: %s', (phase, goes) => {
    const cron = { address: '10.0.4.7', userAgent: 'cron', host: null, atMs: 0, version: 1, verifier: 'replica:local' };
    expect(continuesAutomatically(by(phase, 'all'), [], seen, [cron])).toBe(goes);
  });
});

it.each([
  ['observe', null, false],
  ['disable', null, true],
  ['done', null, true],
  ['disable', now + 1, true],
  ['disable', now - 1, false],
  ['rolled_back', null, false],
] as const)('knows whether everyone has switched in %s with the deadline %s', (phase, deadlineMs, expected) => {
  const rotation = tokenRotation(phase);
  const terms = { ...rotation.terms, deadlineMs };
  expect(hasEveryoneSwitched({ ...rotation, phaseStartedAtMs: now, terms })).toBe(expected);
});
