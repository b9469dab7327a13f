import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { limits } from '../../limits.ts';
import { detailsOf, refusalOf } from '../../refusal.fixture.ts';
import { liveMasterVersions } from '../model/master-versions.ts';
import { masterVersions } from '../model/registry.fixture.ts';
import {
  acceptHubTime,
  assertTimeTrusted,
  clockTransitions,
  type HubTime,
  isConfirmedByHosts,
  isInGap,
  isWallClockCorrected,
  matchesWallClock,
  moveDeadline,
  readHubTime,
  startHubTime,
} from './hub-time.ts';

const minute = 60_000;
const hour = 3_600_000;
const day = 24 * hour;
const month = 30 * day;
const wall = 1_000 * day;

function started(storedMs: number | null, wallMs: number = wall): HubTime {
  return startHubTime(storedMs, { wallMs, monotonicMs: 0 });
}

describe('hub time', () => {
  // The same cases at a start, and in a running hub after an hour.
  // biome-ignore format: a table
  it.each<readonly [wallClock: string, aheadMs: number, nowMs: number, unconfirmedMs: number]>([
    ['agrees',                  0,                      0,                  0],
    ['is a little ahead',       minute,                 minute,             0],
    ['is ahead by the maximum', limits.clockJumpMs,     limits.clockJumpMs, 0],
    ['is further ahead',        limits.clockJumpMs + 1, 0,                  limits.clockJumpMs + 1],
    ['is 30 days ahead',        month,                  0,                  month],
    ['is a little behind',      -minute,                0,                  0],
    ['is two hours behind',     -2 * hour,              0,                  -2 * hour],
    ['is unreadable',           Number.NaN,             0,                  0],
  ])('if the wall clock %s', (_what, aheadMs, nowMs, unconfirmedMs) => {
    expect(started(wall, wall + aheadMs)).toEqual({ nowMs: wall + nowMs, aheadMs: unconfirmedMs, monotonicMs: 0 });
    const later = readHubTime(started(wall), { wallMs: wall + hour + aheadMs, monotonicMs: hour });
    expect(later).toEqual({ nowMs: wall + hour + nowMs, aheadMs: unconfirmedMs, monotonicMs: hour });
  });

  // biome-ignore format: a table
  it.each<readonly [wallClock: string, aheadMs: number, nowMs: number, unconfirmedMs: number, isCorrected: boolean]>([
    ['agrees',                  limits.clockNoiseMs,    limits.clockNoiseMs, 0,                      false],
    ['is a little ahead',       minute,                 0,                   minute,                 true],
    ['is ahead by the maximum', limits.clockJumpMs,     0,                   limits.clockJumpMs,     true],
    ['is further ahead',        limits.clockJumpMs + 1, 0,                   limits.clockJumpMs + 1, false],
    ['is a little behind',      -minute,                0,                   0,                      false],
    ['is two hours behind',     -2 * hour,              0,                   -2 * hour,              false],
  ])('if the wall clock was wrong at the start and now %s', (_what, aheadMs, nowMs, unconfirmedMs, isCorrected) => {
    const reading = { wallMs: wall + aheadMs, monotonicMs: 0 };
    for (const wrongMs of [month, -month]) {
      const time = readHubTime(started(wall, wall + wrongMs), reading, true);
      expect(time).toEqual({ nowMs: wall + nowMs, aheadMs: unconfirmedMs, monotonicMs: 0 });
      expect(readHubTime(time, reading, true)).toEqual(time);
      expect(isWallClockCorrected(time)).toBe(isCorrected);
    }
  });

  it.each([
    [minute, true],
    [-limits.clockNoiseMs, true],
    [-limits.clockNoiseMs - 1, false],
    [month, false],
    [Number.NaN, false],
  ])('matches a wall clock that starts %d ms after the stored time: %s', (aheadMs, matches) => {
    const reading = { wallMs: wall + aheadMs, monotonicMs: 0 };
    expect(matchesWallClock(startHubTime(wall, reading), reading)).toBe(matches);
  });

  it('of a new hub is its wall clock, but an unreadable stored time is an error', () => {
    expect([started(null).nowMs, started(0).nowMs]).toEqual([wall, wall]);
    expect(refusalOf(() => started(Number.NaN))).toBe('unavailable');
    expect(detailsOf(() => started(Number.NaN))).toEqual({ because: 'hub_time_unreadable' });
  });

  it('ignores a wall clock that is wrong for a moment, even at a restart', () => {
    const wrong = readHubTime(started(wall, wall + month), { wallMs: wall + month + 3_000, monotonicMs: 3_000 });
    expect(wrong).toMatchObject({ nowMs: wall + 3_000, aheadMs: month });
    expect(started(wrong.nowMs, wall + 4_000)).toMatchObject({ nowMs: wall + 4_000, aheadMs: 0 });
  });

  it('does not extend a deadline if the wall clock is set back', () => {
    const rows = masterVersions(wall + hour);
    const before = readHubTime(started(null), { wallMs: wall + hour, monotonicMs: hour });
    expect(liveMasterVersions(rows, before.nowMs)).toHaveLength(1);
    const setBack = readHubTime(before, { wallMs: wall - hour, monotonicMs: hour + 1 });
    expect(liveMasterVersions(rows, setBack.nowMs)).toHaveLength(1);
    // By the wall clock alone, the previous version would be accepted again.
    expect(liveMasterVersions(rows, wall - hour)).toHaveLength(2);
    // If the clock is set back before the deadline, the deadline still passes in time.
    const early = readHubTime(started(null), { wallMs: wall - hour, monotonicMs: hour });
    expect(liveMasterVersions(rows, early.nowMs)).toHaveLength(1);
  });

  it('does not change if the monotonic clock goes back', () => {
    const state = startHubTime(null, { wallMs: wall, monotonicMs: 50 });
    expect(readHubTime(state, { wallMs: wall, monotonicMs: 20 })).toEqual({ nowMs: wall, aheadMs: 0, monotonicMs: 20 });
  });

  it('includes a suspension if the monotonic clock does', () => {
    expect(readHubTime(started(null), { wallMs: wall + 9 * hour, monotonicMs: 9 * hour }).aheadMs).toBe(0);
    expect(readHubTime(started(null), { wallMs: wall + 9 * hour, monotonicMs: 0 }).aheadMs).toBe(9 * hour);
  });

  it('is never behind elapsed time, nor ahead of it by more than the limit', () => {
    const reading = fc.record({
      wallMs: fc.oneof(fc.integer({ min: -hour, max: 3 * wall }), fc.constant(Number.NaN)),
      elapsedMs: fc.integer({ min: 0, max: hour }),
    });
    fc.assert(
      fc.property(fc.array(reading, { maxLength: 20 }), (readings) => {
        let state = started(null);
        for (const { wallMs, elapsedMs } of readings) {
          const next = readHubTime(state, { wallMs, monotonicMs: state.monotonicMs + elapsedMs });
          expect(next.nowMs).toBeGreaterThanOrEqual(state.nowMs + elapsedMs);
          expect(next.nowMs).toBeLessThanOrEqual(state.nowMs + elapsedMs + limits.clockJumpMs);
          state = next;
        }
      }),
    );
  });

  it('is the wall clock after that was confirmed, even if it is behind', () => {
    const ahead = readHubTime(started(null), { wallMs: 9 * wall, monotonicMs: 1 });
    expect([ahead.aheadMs > 0, refusalOf(() => assertTimeTrusted(ahead, wall + day))]).toEqual([
      true,
      'hub_time_jumped',
    ]);
    expect(acceptHubTime({ wallMs: wall - 2, monotonicMs: 2 })).toEqual({
      nowMs: wall - 2,
      aheadMs: 0,
      monotonicMs: 2,
    });
    expect(refusalOf(() => acceptHubTime({ wallMs: Number.NaN, monotonicMs: 2 }))).toBe('malformed_time');
  });
});

describe('a deadline while the wall clock is unconfirmed', () => {
  const time: HubTime = { nowMs: wall, aheadMs: month, monotonicMs: 0 };
  // biome-ignore format: a table
  it.each<readonly [string, number | null, HubTime, boolean]>([
    ['between the two times',            wall + day,       time,                       true],
    ['just after elapsed time',          wall + 1,         time,                       true],
    ['that has passed by both',          wall,             time,                       false],
    ['at the wall clock',                wall + month,     time,                       true],
    ['after both',                       wall + month + 1, time,                       false],
    ['that is missing has passed',       null,             time,                       false],
    ['that is unreadable has passed',    Number.NaN,       time,                       false],
    ['with a confirmed clock',           wall + day,       { ...time, aheadMs: 0 },    false],
    ['with a wall clock that is behind', wall + day,       { ...time, aheadMs: -day }, false],
  ])('%s', (_what, untilMs, at, isUnclear) => {
    expect(isInGap(untilMs, at)).toBe(isUnclear);
    if (untilMs !== null) expect(refusalOf(() => assertTimeTrusted(at, untilMs))).toBe(isUnclear ? 'hub_time_jumped' : 'accepted');
  });
});

it('an action without an end time is refused while the wall clock is unconfirmed', () => {
  expect(refusalOf(() => assertTimeTrusted({ nowMs: wall, aheadMs: hour, monotonicMs: 0 }))).toBe('hub_time_jumped');
  expect(refusalOf(() => assertTimeTrusted({ nowMs: wall, aheadMs: 0, monotonicMs: 0 }))).toBe('accepted');
});

describe('a wall clock that is 30 days ahead', () => {
  const time: HubTime = { nowMs: wall, aheadMs: month, monotonicMs: 0 };
  const near = month - limits.clockJumpMs;
  // biome-ignore format: a table
  it.each<readonly [string, readonly number[], boolean]>([
    ['by no host',                                [],                              false],
    ['not by two hosts',                          [month, month],                  false],
    ['by three',                                  [month, month, near],            true],
    ['not by three that agree with elapsed time', [0, 0, 0],                       false],
    ['not by three with other times',             [near - 1, near - 1, 2 * month], false],
    ['not by half of them',                       [month, month, month, 0, 0, 0],  false],
    ['by more than half',                         [month, month, month, 0, 0],     true],
  ])('is confirmed %s', (_what, hosts, isConfirmed) => {
    expect(isConfirmedByHosts(time, hosts)).toBe(isConfirmed);
  });

  it('can be confirmed by hosts only because it is ahead', () => {
    expect(isConfirmedByHosts({ ...time, aheadMs: 0 }, [0, 0, 0])).toBe(false);
    expect(isConfirmedByHosts({ ...time, aheadMs: -day }, [-day, -day, -day])).toBe(false);
  });
});

describe('a deadline after hub time was corrected', () => {
  const forward = { beforeMs: wall, afterMs: wall + month, shortestMs: 2 * minute, longestMs: 7 * day };
  const back = { ...forward, beforeMs: wall + month, afterMs: wall };
  const soon = forward.afterMs + forward.shortestMs;
  // biome-ignore format: a table
  it.each<readonly [string, number | null, { readonly planned: number | null; readonly leaked: number | null }]>([
    ['that was never set',               null,       { planned: null,                leaked: null }],
    ['that had passed stays passed',     wall,       { planned: wall,                leaked: wall }],
    ['between the two times',            wall + day, { planned: soon,                leaked: wall + day }],
    ['too early after the correction',   soon - 1,   { planned: soon,                leaked: soon - 1 }],
    ['late enough after the correction', soon + 1,   { planned: soon + 1,            leaked: soon + 1 }],
    ['that is unreadable has passed',    Number.NaN, { planned: Number.NaN,          leaked: Number.NaN }],
  ])('forward: %s', (_what, untilMs, then) => {
    expect(moveDeadline({ untilMs, leaked: false, setAtMs: wall }, forward)).toBe(then.planned);
    expect(moveDeadline({ untilMs, leaked: true, setAtMs: wall }, forward)).toBe(then.leaked);
  });

  // biome-ignore format: a table
  it.each<readonly [string, number, number, number]>([
    ['that had passed stays passed',                    wall + day,          wall - 9,     wall],
    ['that had passed long ago',                        wall - day,          wall - month, wall - day],
    ['too late: keeps its remaining time',              wall + month + 1,    wall - 9,     wall + 1],
    ['set by the wrong time: keeps its remaining time', wall + month + hour, wall + day,   wall + hour],
  ])('back, after a leak: %s', (_what, untilMs, setAtMs, then) => {
    expect(moveDeadline({ untilMs, leaked: true, setAtMs }, back)).toBe(then);
  });

  it('backward by an hour stays the same, unless it was set while the clock was wrong', () => {
    const byAnHour = { ...back, beforeMs: wall + hour };
    expect(moveDeadline({ untilMs: wall + day, leaked: true, setAtMs: wall - 9 }, byAnHour)).toBe(wall + day);
    expect(moveDeadline({ untilMs: wall + hour + 1, leaked: false, setAtMs: wall + 9 }, byAnHour)).toBe(
      wall + 2 * minute,
    );
    expect(moveDeadline({ untilMs: wall + hour + 1, leaked: true, setAtMs: wall + 9 }, byAnHour)).toBe(wall + 1);
  });
});

describe('clockTransitions', () => {
  const { start, read, save, follow, accept } = clockTransitions;
  const floorMs = 1_800_000_000_000;
  const correctedMs = floorMs + limits.clockJumpMs;
  // The hub has started with a wrong wall clock, which was then corrected.
  const wrong = start({ floorMs, rewinds: 1 }, { wallMs: 0, monotonicMs: 0 });
  const corrected = read(wrong, { wallMs: correctedMs, monotonicMs: 0 });
  const timeAt = (nowMs: number) => ({ nowMs, aheadMs: 0, monotonicMs: 7 });
  const accepted = accept(corrected, timeAt(correctedMs));
  const running = start({ floorMs, rewinds: 1 }, { wallMs: floorMs, monotonicMs: 0 });
  const rewound = follow(running, { floorMs: floorMs - 120_000, rewinds: 2 });

  it.each([
    ['a correction waits', corrected, { time: { nowMs: floorMs }, hasMissedDowntime: true, correctedMs }],
    ['a correction is remembered', read(corrected, { wallMs: 0, monotonicMs: 0 }), { correctedMs }],
    ['a matching clock needs none', read(wrong, { wallMs: floorMs, monotonicMs: 0 }), { hasMissedDowntime: false }],
    ['a later time is not saved yet', accepted, { savedMs: floorMs, hasMissedDowntime: false, correctedMs: 0 }],
    ['an earlier time is saved', accept(corrected, timeAt(5), 2), { savedMs: 5, rewinds: 2 }],
    ['a write alone saves nothing', save(accepted, accepted.time, false), { savedMs: floorMs, savedMonotonic: 7 }],
    ['a commit saves', save(accepted, accepted.time, true), { savedMs: correctedMs }],
    ['a time from before a rewind is ignored', follow(corrected, { floorMs: correctedMs, rewinds: 0 }), corrected],
    [
      'a small step is no jump',
      follow(corrected, { floorMs: floorMs + 1, rewinds: 1 }),
      { savedMs: floorMs + 1, hasMissedDowntime: true, correctedMs },
    ],
    [
      'a rewind is followed',
      follow(corrected, { floorMs: 5, rewinds: 2 }),
      { time: { nowMs: 5 }, rewinds: 2, correctedMs: 0 },
    ],
    [
      'after a rewind, a replica with the same time needs no correction',
      read(rewound, { wallMs: floorMs - 120_000, monotonicMs: 0 }),
      { time: { nowMs: floorMs - 120_000, aheadMs: 0 }, hasMissedDowntime: false },
    ],
    [
      'after a rewind, a replica whose clock is still ahead waits until it has moved the deadlines',
      read(rewound, { wallMs: floorMs, monotonicMs: 0 }),
      { time: { nowMs: floorMs - 120_000, aheadMs: 120_000 }, hasMissedDowntime: true },
    ],
  ])('%s', (_name, state, expected) => {
    expect(state).toMatchObject(expected);
  });
});
