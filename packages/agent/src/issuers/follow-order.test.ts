import type { Goal, IssuerOrder } from '@rollcall/core/issuers';
import { seededRandom } from '@rollcall/core/testing';
import type { Ending } from '@rollcall/platforms/internal/issuers';
import { expect, it } from 'vitest';
import { followOrder } from './follow-order.ts';
import type { Issuer, Use } from './issuer.ts';
import { newJournal } from './journal.ts';

/** A system with keys, and an agent that dies right after its `crashAt`th effect. Each order starts from the stored journal. */
function createWorld(crashAt = 0) {
  const keys = new Map([['old-key', true]]);
  const uses: Use[] = [];
  const contained: string[] = [];
  const random = seededRandom('issuer');
  let stored = JSON.stringify(newJournal(random));
  let effects = 0;
  let isDead = false;
  const effect = async (act: () => unknown) => {
    if (!isDead) act();
    effects += 1;
    isDead ||= effects === crashAt;
    if (isDead) throw new Error('killed');
  };
  const end =
    (act: (value: string) => unknown) =>
    (value: string, { isUrgent, isFirst, keepsUrgent }: Ending) => {
      if (isUrgent && isFirst && !keepsUrgent) contained.push(value);
      return effect(() => act(value));
    };
  const issuer: Issuer = {
    kind: 'command',
    test: async (value) => keys.get(value) === true,
    usage: async (_versions, _cursor, note) => {
      for (const use of uses.splice(0)) note(use);
      return { delayMs: 0, gaps: [] };
    },
    changes: {
      create: (_current, { seed }) => effect(() => keys.set(seed, true)).then(() => seed),
      enable: (value) => effect(() => keys.set(value, true)),
      disable: end((value) => keys.set(value, false)),
      destroy: end((value) => keys.delete(value)),
    },
  };
  const once = async (order: IssuerOrder) => {
    isDead = false;
    const journal = JSON.parse(stored);
    const save = () =>
      effect(() => {
        stored = JSON.stringify(journal);
      });
    return followOrder(
      { issuer, journal, save, random, clock: { now: () => 0, monotonic: () => 0 } },
      order,
      new Map(),
    );
  };
  const follow = (order: IssuerOrder) => once(order).then((outcome) => (isDead ? once(order) : outcome));
  return { keys, uses, contained, once, follow, effects: () => effects };
}

function orderOf(goals: Record<string, Goal>, request: string | null = null, isUrgent = false): IssuerOrder {
  const versions = Object.entries(goals).map(([value, goal], at) => ({
    version: at + 1,
    id: `${at + 1}`,
    goal,
    isUrgent: isUrgent && (goal !== 'working' || request !== null),
    value: goal === 'destroyed' ? undefined : value,
  }));
  return { versions, request, rotation: 'r', phase: null, everyMs: 1 };
}

it('leaves exactly the new key, wherever the agent is killed', async () => {
  for (let [crashAt, last] = [0, 0]; crashAt <= last; crashAt += 1) {
    const { keys, follow, effects } = createWorld(crashAt);
    const { created = '' } = await follow(orderOf({ 'old-key': 'working' }, 'q'));
    expect((await follow(orderOf({ 'old-key': 'working' }, 'q'))).created).toBe(created);
    for (const [goal, works] of [
      ['retiring', true],
      ['disabled', false],
      ['enabled', true],
      ['destroyed', undefined],
    ] as const) {
      expect((await follow(orderOf({ 'old-key': goal, [created]: 'working' }))).problem).toBeUndefined();
      expect(Object.fromEntries(keys)).toEqual({ 'old-key': works, [created]: true });
    }
    last ||= effects();
  }
});

it.each([0, 1, 2, 3, 4, 5, 6])(
  'destroys a key that the hub no longer wants, with a kill after effect %i',
  async (crashAt) => {
    const { keys, once, follow } = createWorld(crashAt);
    await once(orderOf({ 'old-key': 'working' }, 'q'));
    await follow(orderOf({ 'old-key': 'working' }));
    expect([...keys]).toEqual([['old-key', true]]);
  },
);

it('offers a working key after a canceled request, wherever the agent is killed', async () => {
  for (let [crashAt, last] = [0, 0]; crashAt <= last; crashAt += 1) {
    const { keys, once, follow, effects } = createWorld(crashAt);
    await once(orderOf({ 'old-key': 'working' }, 'canceled'));
    await once(orderOf({ 'old-key': 'working' }));
    const { created = '' } = await follow(orderOf({ 'old-key': 'working' }, 'next'));
    expect(Object.fromEntries(keys)).toEqual({ 'old-key': true, [created]: true });
    last ||= effects();
  }
});

it.each([false, true])('disables the only working key only after a leak: %s', async (isUrgent) => {
  const { keys, follow } = createWorld();
  await follow(orderOf({ 'old-key': 'disabled', 'broken-key': 'working' }, null, isUrgent));
  expect(keys.get('old-key')).toBe(!isUrgent);
});

it('does not let a restored hub re-enable a version that the issuer has destroyed', async () => {
  const { keys, follow } = createWorld();
  keys.set('new-key', true);
  for (const goal of ['disabled', 'destroyed', 'disabled', 'enabled'] as const)
    await follow(orderOf({ 'old-key': goal, 'new-key': 'working' }));
  expect([...keys.keys()]).toEqual(['new-key']);
});

it('reports the one caller among many that has not switched, and reports a gap if there are too many', async () => {
  const { keys, uses, follow } = createWorld();
  keys.set('new-key', true);
  const order = orderOf({ 'old-key': 'retiring', 'new-key': 'working' });
  const many = (version: number, length: number) =>
    Array.from({ length }, (_, at) => ({ version, address: `a${at}`, userAgent: 'web' }));
  uses.push({ version: 1, address: 'b', userAgent: 'job old-key' }, ...many(1, 500), ...many(2, 500));
  const { usage } = await follow(order);
  expect(usage?.callers.filter(({ version, isLatest }) => version === 1 && isLatest)).toMatchObject([
    { userAgent: 'job [redacted]' },
  ]);
  expect(usage?.gaps).toEqual([]);
  uses.push(...many(1, 5_000));
  expect((await follow(order)).usage).toMatchObject({ callers: { length: 40 }, gaps: [{ code: 'logins_forgotten' }] });
});

it.each([
  ['observe', 'old-key', [2]],
  ['observe', 'dead-key', []],
  ['accept', 'old-key', []],
])('reports a new key as refused only if hosts can return to the old key: %s, %s', async (phase, old, refuses) => {
  const order = { ...orderOf({ [old]: 'retiring', 'broken-key': 'working' }), phase };
  expect(await createWorld().follow(order)).toMatchObject({ accepts: [], refuses });
});

it.each(['from its start', 'after a planned disabling', 'as a new issuer'])(
  'marks only the first attempt to disable a leaked version with isFirst: %s',
  async (how) => {
    const { follow, contained } = createWorld();
    const ended = { leaked: 'disabled', 'old-key': 'working' } as const;
    if (how !== 'as a new issuer') await follow(orderOf({ leaked: 'retiring' }));
    if (how === 'after a planned disabling') await follow({ ...orderOf(ended), phase: 'disable' });
    for (const leaked of ['disabled', 'disabled', 'destroyed'] as const)
      await follow({ ...orderOf({ ...ended, leaked }, null, true), phase: 'disable', isLeak: true });
    expect(contained).toEqual(['leaked']);
  },
);

it.each([
  ['done', null],
  ['disable', 'request'],
])('does not treat a version that was disabled in the phase %s as leaked in a later leak', async (phase, request) => {
  const { follow, contained } = createWorld();
  await follow(orderOf({ earlier: 'retiring' }));
  await follow({ ...orderOf({ earlier: 'disabled', 'old-key': 'working' }), phase });
  await follow(orderOf({ earlier: 'destroyed', 'old-key': 'working' }, request, true));
  expect(contained).toEqual([]);
});
