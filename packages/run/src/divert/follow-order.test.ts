import { describe, expect, it } from 'vitest';
import {
  afterSilence,
  afterStall,
  duringTrial,
  fatesOf,
  findObstacle,
  findRefused,
  isAnswerCurrent,
  isSpent,
  nextAction,
  replaces,
  type Standing,
  toldVersion,
  type View,
} from './follow-order.ts';
import type { Order } from './messages.ts';

const order = (step: Order['step'], more: Partial<Order> = {}): Order => ({
  ...{ step, invocation: 'a', versions: { api: { has: 1, next: 2 } } },
  ...more,
});
const served = { invocation: 'a', told: 1, version: 1, isProven: true };
const view = (step: Order['step'], more: Partial<View> = {}): View => ({
  ...{ order: order(step), secret: 'api', invocation: 'a', isListening: true, served },
  ...more,
});
const held = { served: undefined };

describe('the next action', () => {
  it('holds requests from the drain until the next run listens', () => {
    const story = [
      view('serve'),
      view('drain'),
      view('drain', held),
      view('restart', held),
      view('restart', { ...held, invocation: '', isListening: false }),
      view('restart', { ...held, invocation: 'b', isListening: false }),
      view('restart', { ...held, invocation: 'b' }),
      view('restart', { invocation: 'b', served: { ...served, invocation: 'b', version: 2 } }),
    ];
    expect(story.map(nextAction).join()).toBe('keep,drain,wait,end_streams,end_streams,wait,find,keep');
  });

  it('closes the port with a server that somebody else has stopped', () => {
    const gone = { invocation: '', isListening: false };
    expect([view('serve', gone), view('serve', { ...gone, ...held })].map(nextAction)).toEqual(['pause', 'close']);
  });

  it('serves after a reload only with proof of the new version', () => {
    const after = (more: object) => nextAction(view('reload', { served: { ...served, ...more } }));
    expect([after({}), after({ version: 2, isProven: false }), after({ version: 2 })]).toEqual([
      'drain',
      'drain',
      'keep',
    ]);
  });

  it('asks again when the agent corrects a guess, but trusts a probe more', () => {
    const guessed = { ...served, told: undefined, version: 2 };
    const actions = [false, true].map((isProven) => nextAction(view('serve', { served: { ...guessed, isProven } })));
    expect(actions).toEqual(['pause', 'keep']);
  });
});

it('expects each later run to use the version in the files, and also a reloaded run', () => {
  expect([view('serve'), view('serve', { invocation: 'b' }), view('reload')].map(toldVersion)).toEqual([1, 2, 2]);
});

it('discards what a server answered before its reload or restart began', () => {
  const asked = view('serve', held);
  const later = [view('reload', held), view('drain', held), view('restart', { ...held, invocation: 'b' })];
  expect(later.map((now) => isAnswerCurrent(asked, now))).toEqual([false, false, false]);
  const back = view('reload', { ...held, order: order('reload', { versions: { api: { has: 1, next: 1 } } }) });
  expect([asked, view('reload', held)].map((earlier) => isAnswerCurrent(earlier, back))).toEqual([false, false]);
  expect([asked, back].map((same) => isAnswerCurrent(same, same))).toEqual([true, true]);
});

it('reports the version that a server should use but has rejected', () => {
  const next = { invocation: 'b', served: { ...served, invocation: 'b', told: 2 } };
  expect(findRefused(view('restart', next))).toBe(2);
  expect(findRefused(view('serve', { ...next, served: { ...next.served, isProven: false } }))).toBe(2);
  expect(findRefused(view('restart', { ...next, served: { ...next.served, version: 2 } }))).toBeUndefined();
  expect([view('serve'), view('reload'), view('restart', { invocation: 'b' })].map(findRefused).join('')).toBe('');
});

it('serves again when the agent falls silent, unless the restart has begun', () => {
  const after = (step: Order['step'], ms: number, invocation = 'a') =>
    afterSilence(order(step), ms, { invocation, isListening: invocation === 'a' }, 90_000).step;
  expect([after('drain', 10_000), after('drain', 20_000), after('restart', 20_000)]).toEqual([
    'drain',
    'serve',
    'serve',
  ]);
  expect([after('restart', 20_000, 'b'), after('restart', 100_000, 'b')]).toEqual(['restart', 'serve']);
  expect(after('leave', 100_000)).toBe('leave');
});

it('serves a run again if its restart or reload stalls for a third of the hold timeout', () => {
  const after = (step: Order['step'], ms: number, isListening = true) =>
    afterStall(order(step), ms, { invocation: 'a', isListening }, 90_000).step;
  expect([after('restart', 31_000), after('reload', 31_000)]).toEqual(['serve', 'serve']);
  expect([after('restart', 29_000), after('restart', 31_000, false), after('drain', 31_000)]).toEqual([
    'restart',
    'restart',
    'drain',
  ]);
});

it('lets neither the agent nor a command end a restart of the other', () => {
  const byCommand = { isFromCommand: true };
  expect(replaces(order('serve'), order('restart', byCommand))).toBe(false);
  expect(replaces(order('serve', byCommand), order('restart'))).toBe(false);
  expect(replaces(order('serve', byCommand), order('restart', byCommand))).toBe(true);
  expect(replaces(order('serve'), order('serve', byCommand))).toBe(true);
});

describe('new connections', () => {
  const all = (['holds', 'shares', 'guards'] as const).flatMap((role) =>
    (['expected', 'gone', 'stuck'] as const).flatMap((server) =>
      [0, 1, 2, 3].map(
        (bits): Standing => ({
          ...{ role, server, isAside: false },
          ...{ hasDisabledVersion: (bits & 1) > 0, isStopping: (bits & 2) > 0 },
        }),
      ),
    ),
  );
  const passes = (standing: Standing): boolean => Object.values(fatesOf(standing)).includes('pass');

  it('never pass a front that may be the only check, or whose server has a disabled version', () => {
    const closed = all.filter(
      ({ role, hasDisabledVersion }) => role === 'guards' || (role === 'shares' && hasDisabledVersion),
    );
    expect(closed.filter(passes)).toEqual([]);
    expect(closed.map((one) => ({ ...one, isAside: true })).every(passes)).toBe(true);
  });

  it('otherwise reach the server while the front is absent', () => {
    const open = all.filter(({ role, hasDisabledVersion }) => role !== 'guards' && !hasDisabledVersion);
    expect(new Set(open.map((one) => fatesOf(one).absent))).toEqual(new Set(['pass']));
  });
});

describe('a front on demand', () => {
  it('works with the server before it drains, and does not report a drain while it holds no requests', () => {
    expect(nextAction(view('drain', held))).toBe('wait');
    expect(nextAction(view('drain', { ...held, order: duringTrial(order('drain')) }))).toBe('find');
    expect(duringTrial(order('restart')).step).toBe('restart');
  });

  it('exits when it is told to, or when it receives no instructions', () => {
    expect([isSpent(order('leave'), 0), isSpent(order('serve'), 16_000), isSpent(undefined, 16_000)]).not.toContain(
      false,
    );
    expect([isSpent(order('serve'), 14_000), isSpent(undefined, 14_000)]).not.toContain(true);
  });

  it('outlasts a dead agent for as long as a restart that has begun may be held', () => {
    const endsAfter = (silentMs: number, invocation: string): boolean =>
      isSpent(
        afterSilence(order('restart'), silentMs, { invocation, isListening: invocation !== '' }, 90_000),
        silentMs,
      );
    expect([endsAfter(16_000, 'a'), endsAfter(16_000, ''), endsAfter(91_000, '')]).toEqual([true, false, true]);
  });

  it('does not let the agent dismiss it during the restart of a command', () => {
    const ofCommand = { isFromCommand: true };
    expect(replaces(order('leave'), order('restart', ofCommand))).toBe(false);
    expect([replaces(order('leave'), order('restart')), replaces(order('leave', ofCommand), order('restart'))]).toEqual(
      [true, true],
    );
  });
});

it('prevents a new front from taking over the port of a server that terminates TLS or refuses its token', () => {
  const kinds = ['tls', 'refused', 'proxies'] as const;
  expect(kinds.map((kind) => findObstacle([{ kind }], true))).toEqual(['tls', 'refuses', undefined]);
  expect(kinds.map((kind) => findObstacle([{ kind }], false))).toEqual([undefined, 'refuses', undefined]);
});
