import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { limits } from '../../limits.ts';
import { CallerList } from '../evidence/caller-list.ts';
import type { Rotation } from '../model/phases.ts';
import { type History, historyOf, historyRule, lastCallOf } from './history.ts';
import type { CallerTerms } from './old-callers.ts';
import { DAY_MS, type Timing } from './rhythm.ts';
import { findUnsettled, isToBlame } from './settle.ts';

/** Times are in quiet windows. The rotation starts at `START`, and all hosts have switched at 0. */
const START = -0.5;
const WEEK = 168 / 50;
const DEFAULT: Timing = { quietWindowMs: 50 * 3_600_000, heartbeatMs: 10_000 };

interface Call {
  readonly at: number;
  readonly address: string;
  readonly userAgent: string;
  readonly version: number;
}

interface World {
  readonly timing: Timing;
  /** A restart of the agent or the hub delays the reports of this period until its end. */
  readonly outage?: readonly [from: number, length: number];
  /** A crash of the hub loses the unwritten rhythms before this time. */
  readonly crashAt?: number;
  readonly replicas?: number;
  readonly isUnattended?: boolean;
}

const between = (min: number, max: number): fc.Arbitrary<number> =>
  fc.integer({ min: 0, max: 1_000 }).map((share) => min + ((max - min) * share) / 1_000);
const timing = fc.constantFrom(
  DEFAULT,
  { quietWindowMs: 3_600_000, heartbeatMs: 10_000 },
  { quietWindowMs: 8_000, heartbeatMs: 250 },
);
const worlds = fc.record({
  timing,
  outage: fc.tuple(between(-6, -1), between(0, 0.4)),
  crashAt: between(-6, 0),
  replicas: fc.constantFrom(1, 2),
});
const names = fc.constantFrom('shop/1.0', 'curl/8.5.0', '');
const job = '127.0.0.99';

/** Includes both ends. Without `version`, the program reads its token file for each call. */
function calls(
  address: string,
  userAgent: string,
  [from, to, every]: readonly [number, number, number],
  version?: number,
): Call[] {
  const times = [...Array.from({ length: Math.ceil((to - from) / every) }, (_, n) => from + n * every), to];
  return times.map((at) => ({ at, address, userAgent, version: version ?? (at > 0 ? 2 : 1) }));
}

/** Pods that get a new address at each of these times, and at the switch. */
function pods(name: string, count: number, restarts: readonly number[] = []): Call[] {
  const edges = [-8, ...restarts, 0, 24];
  return Array.from({ length: count }, (_, pod) =>
    edges.slice(1).flatMap((to, n) => calls(`127.1.${pod}.${n}`, name, [(edges[n] ?? 0) + 0.001, to, 0.2])),
  ).flat();
}

function weekly(name: string, times: readonly number[], burst: number, version?: number, address = job): Call[] {
  return times.flatMap((at) => calls(address, name, [at - burst, at, 0.05], version));
}

const toMs = ({ timing: { quietWindowMs } }: World, at: number): number => Math.round((1_000 + at) * quietWindowMs);

const inWindows = ({ timing: { quietWindowMs } }: World, days: number): number => (days * DAY_MS) / quietWindowMs;

function termsOf(world: World, now: number): CallerTerms {
  const rotation = {
    id: 'r',
    terms: { deadlineMs: null },
    from: 1,
    to: 2,
    phase: 'observe',
    phaseStartedAtMs: toMs(world, 0),
  } as Rotation;
  return { ...world.timing, rotation, isUnattended: world.isUnattended ?? true, delayMs: 0, nowMs: toMs(world, now) };
}

function record(world: World, history: readonly Call[], now: number): readonly History[] {
  const { outage: [from, length] = [0, 0], crashAt = -99, replicas = 1 } = world;
  const { rotation } = termsOf(world, now);
  const rule = historyRule(() => rotation, String);
  const lists = Array.from({ length: replicas }, () => new CallerList(rule));
  for (const [n, { at, ...call }] of history
    .filter((one) => one.at <= now)
    .sort((a, b) => a.at - b.at)
    .entries()) {
    const atMs = toMs(world, at > from && at < from + length ? from + length : at);
    const use = { ...call, atMs, host: null, verifier: 'a/api' };
    const lostMs = toMs(world, crashAt) - atMs;
    const isWrittenAtOnce = at >= START && call.version === 1;
    if (isWrittenAtOnce || lostMs < 0 || lostMs > Math.min(60_000, world.timing.quietWindowMs / 8))
      lists[Math.floor(n / 3) % replicas]?.note(historyOf(use, world.timing, at < START ? undefined : rotation));
  }
  return new CallerList(
    rule,
    lists.flatMap((list) => list.newestFirst()),
  ).kept();
}

/** `ADDRESS waits` or `ADDRESS asks` for each caller that holds the rotation. */
function holders(world: World, history: readonly Call[], now: number): string[] {
  return findUnsettled(record(world, history, now), termsOf(world, now)).map(
    ({ address, untilMs }) => `${address} ${untilMs === undefined ? 'asks' : 'waits'}`,
  );
}

/** The seed is fixed, so that a failure repeats. */
const options = { seed: 1, numRuns: 60 };
const counts = fc.integer({ min: 1, max: 3 });
const bursts = fc.oneof(fc.constant(0), between(0, 0.4));

describe('no false alarm:', () => {
  it('steady callers and restarted pods are settled when the quiet window ends', () => {
    fc.assert(
      fc.property(worlds, names, counts, fc.boolean(), (world, name, count, isUnattended) => {
        const history = [...pods(name, count, [-5, -2]), ...calls('127.0.0.1', name, [-8, 2, 0.2])];
        expect(holders({ ...world, isUnattended }, history, 1)).toEqual([]);
      }),
      options,
    );
  });

  it('pods that lived for less than a window continue the rhythm of those that they replaced', () => {
    fc.assert(
      fc.property(timing, names, counts, between(0.15, 0.9), (one, name, count, life) => {
        expect(holders({ timing: one }, pods(name, count, [-3 * life, -2 * life, -life]), 1)).toEqual([]);
      }),
      options,
    );
  });

  it('a pod that the hub met just before the switch is settled by its successor, unless that one stops', () => {
    fc.assert(
      fc.property(timing, names, (one, name) => {
        const restarted = (until: number): Call[] => [
          ...calls(job, name, [-0.1, 0, 0.05]),
          ...calls('b', name, [0.001, until, 0.05]),
        ];
        expect([1, 0.2].map((until) => holders({ timing: one }, restarted(until), 1))).toEqual([[], [`${job} waits`]]);
      }),
      options,
    );
  });

  it('a replaced pod stays steady across a late report, also with a window that is shorter than a heartbeat', () => {
    const world = { timing: { quietWindowMs: 300, heartbeatMs: 1_000 } };
    const replaced = [...calls(job, 'shop/1.0', [-0.4, -0.4, 1]), ...calls('b', 'shop/1.0', [-0.2, 40, 1])];
    expect(holders(world, [...calls(job, 'shop/1.0', [-40, -11, 1]), ...replaced], 40)).toEqual([]);
    expect(holders(world, replaced, 40)).toEqual([`${job} asks`]);
  });

  it('a job that was fixed needs no person, if it keeps its address or has a name of its own', () => {
    const input = fc.record({
      world: fc.record({ timing, isUnattended: fc.boolean() }),
      name: names,
      every: fc.constantFrom(0.1, 0.48, WEEK),
      fixedAt: between(0.6, 4),
      place: fc.constantFrom('alone', 'beside a steady caller', 'at a new address'),
    });
    fc.assert(
      fc.property(input, ({ world, name, every, fixedAt, place }) => {
        fc.pre(place !== 'at a new address' || name === 'shop/1.0');
        const history = [
          ...calls(job, name, [-8, fixedAt, every], 1),
          ...calls(place === 'at a new address' ? 'b' : job, name, [fixedAt + 0.1, 20, every]),
          ...(place === 'beside a steady caller' ? calls(job, name, [-8, 20, 0.2]) : []),
        ];
        expect(holders(world, history, fixedAt)).toEqual([`${job} asks`]);
        for (const after of [1.01, 3, 5, 12])
          expect(holders(world, history, fixedAt + after)).not.toContain(`${job} asks`);
        expect(holders(world, history, fixedAt + inWindows(world, 36))).toEqual([]);
      }),
      options,
    );
  });

  it('a correct job just before the switch is awaited without blame, until its next run', () => {
    fc.assert(
      fc.property(worlds, names, between(START, 0), bursts, (world, name, at, burst) => {
        const history = weekly(name, [at, at + WEEK], burst);
        expect(holders(world, history, 2)).toEqual([`${job} waits`]);
        expect(record(world, history, 2).map((one) => isToBlame(lastCallOf(one), termsOf(world, 2)))).toEqual([false]);
        expect(holders(world, history, at + WEEK)).toEqual([]);
      }),
      options,
    );
  });

  it('an outage of more than a window only delays a restarted pod', () => {
    fc.assert(
      fc.property(timing, between(1.1, 2), (one, length) => {
        const world: World = { timing: one, outage: [-0.3 - length, length] };
        expect([1, 6].map((now) => holders(world, pods('shop', 1), now))).toEqual([['127.1.0.0 waits'], []]);
      }),
      options,
    );
  });
});

describe('a forgotten weekly job', () => {
  it('holds until its next run, whether it calls once or in a burst, and whatever its name', () => {
    const input = fc.record({
      world: worlds,
      name: names,
      own: names,
      count: counts,
      at: between(-2, -0.001),
      burst: bursts,
      share: between(0, 1),
    });
    fc.assert(
      fc.property(input, fc.boolean(), ({ world, name, own, count, at, burst, share }, isFirstRun) => {
        // A job whose only call was lost is not known.
        const known = isFirstRun ? { ...world, crashAt: -7 } : world;
        const runs = weekly(own, isFirstRun ? [at] : [at - 2 * WEEK, at - WEEK, at], burst, 1);
        expect(holders(known, [...pods(name, count), ...runs], 1 + share * (at + WEEK - 1))).toEqual([`${job} waits`]);
      }),
      options,
    );
  });

  it('needs a person after the switch, and is released by one correct run', () => {
    fc.assert(
      fc.property(worlds, between(1, 3), bursts, (world, at, burst) => {
        const history = [...pods('shop', 2), ...weekly('shop', [at - WEEK, at], burst, 1)];
        expect(holders(world, history, 20)).toEqual([`${job} asks`]);
        expect(holders(world, [...history, ...weekly('shop', [at + 1], 0)], at + 1)).toEqual([]);
      }),
      options,
    );
  });

  it('with the name and address of a steady caller holds until it has missed two runs', () => {
    fc.assert(
      fc.property(worlds, names, between(0.8, 1), (world, name, at) => {
        const steady = calls(job, name, [-8, 20, 0.2]);
        const once = [...steady, ...weekly(name, [at], 0, 1)];
        const times = [at + 0.9, at + inWindows(world, 34), at + inWindows(world, 36)];
        expect(times.map((now) => holders(world, once, now))).toEqual([[`${job} asks`], [`${job} waits`], []]);
        const twice = [...steady, ...weekly(name, [at, at + WEEK], 0, 1)];
        expect([1.2, 3, 4].map((weeks) => holders(world, twice, at + weeks * WEEK))).toEqual([
          [`${job} asks`],
          [`${job} waits`],
          [],
        ]);
      }),
      options,
    );
  });

  it('with the name and address of a replaced pod holds', () => {
    fc.assert(
      fc.property(worlds, names, between(0.5, 1), (world, name, at) => {
        const history = [...pods(name, 1), ...weekly(name, [at], 0, 1, '127.1.0.0')];
        expect(holders(world, history, 20)).toEqual(['127.1.0.0 asks']);
      }),
      options,
    );
  });
});

describe('with the default window,', () => {
  const world = { timing: DEFAULT };
  const waits = `${job} waits`;
  const asks = `${job} asks`;
  const stays = (name: string): Call[] => calls('127.0.0.2', name, [-8, 20, 0.2]);
  const stops = (name: string): Call[] => calls(job, name, [-8, 0, 0.2]);

  it.each<[string, Call[], string[]]>([
    ['a steady caller that stops without its like', [...stops('shop'), ...stays('other')], [waits, asks]],
    ['a scale-in', [...stops('shop'), ...stays('shop')], ['', '']],
    ['a new release', [...stops('shop/1.2'), ...stays('shop/1.3')], ['', '']],
    ['one of two programs with a default name', [...stops('curl/8'), ...stays('curl/8')], [waits, asks]],
    ['a pod of one hour', [...weekly('shop', [-0.1], 0.02), ...stays('shop')], [waits, '']],
    ['one call before the start', weekly('report', [-1], 0), [waits, '']],
    [
      'a monthly job with a new address for each run',
      [...weekly('report', [-32], 0, 1, 'a'), ...weekly('report', [-17], 0)],
      [waits, waits],
    ],
    [
      'a monthly job that outlasts the window',
      [...weekly('shop', [-31, -16, -1], 1.5), ...stays('shop')],
      [waits, waits],
    ],
    ['one of two programs with the name of a driver', [...stops('psql'), ...stays('psql')], [waits, asks]],
    [
      'a late curl that ends as another begins',
      [...weekly('curl/8', [0.2], 0.01, 1), ...calls('b', 'curl/8', [0.201, 20, 0.2])],
      [asks, asks],
    ],
    [
      'a late curl before the next run of a daily one',
      [...stops('curl/8'), ...weekly('curl/8', [0.2], 0, 1), ...calls(job, 'curl/8', [0.4, 20, 0.4])],
      [waits, waits],
    ],
    [
      'a fixed job that moves to an address that it had before',
      [...weekly('ci', [-WEEK], 0, 1, 'b'), ...weekly('ci', [0.2], 0, 1), ...weekly('ci', [0.4], 0, 2, 'b')],
      [waits, ''],
    ],
    ['a monthly job', weekly('report', [-20, -5], 0), [waits, waits]],
    ['a job that rests at weekends', [...weekly('shop', [-WEEK, 0], 1.9), ...stays('shop')], [waits, '']],
    [
      'a late call between those of a daily job',
      [...stops('shop'), ...weekly('shop', [0.2], 0, 1), ...weekly('shop', [0.4], 0)],
      [waits, ''],
    ],
    [
      'a pod that switches late, in a workload that once stood still',
      [
        ...calls('a', 'shop', [-30, -20, 0.2], 0),
        ...calls(job, 'shop', [-8, 0.1, 0.2], 1),
        ...calls(job, 'shop', [0.11, 20, 0.2]),
      ],
      [waits, ''],
    ],
  ])('judges %s after one window and after five', (_name, history, expected) => {
    expect([1.3, 5].map((now) => holders(world, history, now).join())).toEqual(expected);
  });

  it.each([
    ['planned', null, false],
    ['planned', toMs(world, 3), true],
    ['leak', null, true],
  ])('asks about a fixed curl job for the reason %s and the deadline %s: %s', (reason, deadlineMs, isAsked) => {
    const histories = record(world, [...weekly('curl/8', [0.2], 0, 1), ...weekly('curl/8', [0.4], 0)], 2);
    const terms = termsOf({ ...world, isUnattended: false }, 2);
    const rotation = { ...terms.rotation, reason, terms: { deadlineMs } } as Rotation;
    expect(findUnsettled(histories, { ...terms, rotation }).map(({ untilMs }) => untilMs === undefined)).toEqual([
      isAsked,
    ]);
  });

  it('holds an attended rotation only for callers that it has seen', () => {
    const at = (time: number): string[] => holders({ ...world, isUnattended: false }, weekly('report', [time], 0), 1);
    expect([at(-1), at(-0.1)]).toEqual([[], [asks]]);
  });

  it('settles nothing without rhythms, or with those of a longer window', () => {
    const rhythms = record(world, pods('shop', 1), 1);
    const terms = termsOf(world, 1);
    expect(findUnsettled(rhythms, terms)).toEqual([]);
    const lastCalls = rhythms.map((one) => historyOf(lastCallOf(one), terms, terms.rotation));
    expect(findUnsettled(lastCalls, terms)).toHaveLength(1);
    expect(findUnsettled(rhythms, { ...terms, quietWindowMs: 3_600_000 })).toHaveLength(1);
  });

  it('keeps a rare job among thousands of pods, in bounded room', () => {
    const churn = Array.from({ length: 3_000 }, (_, n) => weekly('shop', [-0.9], 0, 1, `pod-${n}`)).flat();
    const rhythms = record(world, [...calls(job, 'shop', [-1 - 50 * WEEK, -1, WEEK]), ...churn], 0);
    expect(rhythms).toHaveLength(limits.callersPerSecret);
    expect(rhythms.find(({ address }) => address === job)?.runs).toHaveLength(12);
  });
});

it('does not take a weekly job for a pod because the window is short', () => {
  const world = { timing: { quietWindowMs: 3_600_000, heartbeatMs: 10_000 } };
  const history = [...pods('shop', 1), ...weekly('shop', [-0.1], 0.1)];
  const after = (days: number): string[] => holders(world, history, inWindows(world, days));
  expect([after(7), after(9)]).toEqual([[`${job} asks`], []]);
});

it.each(['curl/8', 'shop'])('remembers a second %s at an address, however often the first one runs', (name) => {
  const world = { timing: { quietWindowMs: 3_600_000, heartbeatMs: 10_000 }, isUnattended: false };
  const history = [...calls(job, name, [1, inWindows(world, 37), 6]), ...weekly(name, [10], 0, 1)];
  const after = (days: number): string[] => holders(world, history, inWindows(world, days));
  for (const days of [1, 3, 4, 5, 34]) expect(after(days), `after ${days} days`).toEqual([`${job} waits`]);
  expect(record(world, history, inWindows(world, 34))[0]?.runs).toHaveLength(15);
});
