import type { Goal, IssuerOrder } from '@rollcall/core/issuers';
import { seededRandom } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { followOrder } from './follow-order.ts';
import type { Ending, Issuer } from './issuer.ts';
import { newJournal } from './journal.ts';

type Goals = Record<number, Goal>;

/** Two logins alternate, as in PostgreSQL. A disabled credential keeps its place, as in AWS. Values are `LOGIN-secret-N`. */
function createWorld() {
  const random = seededRandom('lost');
  const values = ['', 'a-secret-1'];
  const logins = new Map([['a', { value: 'a-secret-1', works: true }]]);
  const working = () => [...logins.values()].flatMap(({ value, works }) => (works ? value : []));
  const end =
    (act: (login: string) => unknown) =>
    async (value: string, { keep }: Ending) =>
      void (keep.some((other) => other[0] === value[0]) || act(value.charAt(0)));
  const state = { journal: newJournal(random), used: '', obstacle: '' };
  const issuer: Issuer = {
    kind: 'command',
    test: async (value) => working().includes(value),
    list: async (known) => working().map((value) => ({ id: value.charAt(0), isKnown: known.includes(value) })),
    async check() {
      if (state.obstacle !== '') throw new Error(state.obstacle);
    },
    async usage(versions, _cursor, note) {
      for (const { version, value } of versions)
        if (value[0] === state.used) note({ version, address: 'job', userAgent: '' });
      return { delayMs: 0, gaps: [] };
    },
    changes: {
      async create(current) {
        const login = current[0] === 'a' ? 'b' : 'a';
        if (logins.has(login)) throw new Error('no room');
        const value = `${login}-secret-${values.length}`;
        values.push(value);
        logins.set(login, { value, works: true });
        return value;
      },
      enable: async () => {},
      disable: end((login) => Object.assign(logins.get(login) ?? {}, { works: false })),
      destroy: end((login) => logins.delete(login)),
    },
  };
  const follow = (goals: Goals, rest: Partial<IssuerOrder> = {}, ids: Record<string, string> = {}) => {
    const versions = Object.entries(goals).map(([number, goal]) => {
      const value = goal === 'destroyed' ? undefined : values[Number(number)];
      return { version: Number(number), id: ids[number] ?? `${number}-${number}`, goal, value, isUrgent: false };
    });
    const ports = {
      issuer,
      journal: state.journal,
      save: async () => {},
      random,
      clock: { now: () => 0, monotonic: () => 0 },
    };
    return followOrder(ports, { versions, rotation: null, phase: null, request: null, everyMs: 1, ...rest }, new Map());
  };
  const begin = async (from: number, ended: Goals = {}) => {
    const to = values.length;
    const rotation = `r${values.length}`;
    const { problem } = await follow(
      { ...ended, [from]: 'working' },
      { rotation, phase: 'planned', request: rotation },
    );
    expect(problem).toBeUndefined();
    const enter = (phase: string) =>
      follow({ ...ended, [from]: phase === 'disable' ? 'disabled' : 'retiring', [to]: 'working' }, { rotation, phase });
    await enter('accept');
    return enter;
  };
  const rotate = async (from: number) => (await begin(from, from > 1 ? { [from - 1]: 'destroyed' } : {}))('disable');
  return {
    issuer,
    state,
    values,
    logins,
    working,
    follow,
    begin,
    rotate,
    loseJournal: () => Object.assign(state, { journal: newJournal(random) }),
  };
}

it.each([1, 2, 3])('names the credential of %i lost rotations, and ends it with the next one', async (lost) => {
  const { state, values, working, follow, begin, rotate } = createWorld();
  for (let from = 1; from <= lost; from += 1) await rotate(from);
  const [inUse = ''] = working();
  const name = `version ${lost + 1} of 1970-01-01T00:00Z`;
  expect((await follow({ 1: 'working' })).unknown).toEqual([{ name, isHeld: true, isRetiring: false }]);

  const enter = await begin(1);
  state.used = inUse.charAt(0);
  expect(await enter('observe')).toMatchObject({
    usage: { callers: [{ version: 1 }] },
    unknown: [{ isRetiring: true }],
  });
  expect(working()).toEqual([inUse, values.at(-1)]);
  expect(await enter('disable')).toMatchObject({ refuses: [1], problem: undefined, unknown: undefined });
  expect(working()).toEqual([values.at(-1)]);
  await (await begin(lost + 2, { 1: 'destroyed' }))('disable');
  expect(working()).toEqual([values[lost + 3]]);
});

it.each([true, false])('lets no restored disable phase end a later credential; has its journal: %s', async (isHeld) => {
  const { working, follow, begin, rotate, loseJournal } = createWorld();
  await rotate(1);
  await begin(2, { 1: 'destroyed' });
  if (!isHeld) loseJournal();
  const outcome = await follow({ 1: 'disabled', 2: 'working' }, { rotation: 'r2', phase: 'disable' });
  expect(outcome).toMatchObject({ refuses: [1], unknown: [{ isHeld }] });
  await follow({ 1: 'destroyed', 2: 'working' });
  expect(working()).toEqual(['b-secret-2', 'a-secret-3']);
});

it('frees no place while both credentials work', async () => {
  const { working, follow, begin } = createWorld();
  await begin(1);
  const { problem } = await follow({ 1: 'working' }, { rotation: 'r9', phase: 'planned', request: 'r9' });
  expect([problem, working()]).toEqual(['create: no room', ['a-secret-1', 'b-secret-2']]);
});

it('recognizes an adopted credential under its new id', async () => {
  const { follow, rotate } = createWorld();
  await rotate(1);
  const outcome = await follow({ 1: 'disabled', 2: 'working' }, {}, { 2: '2-99' });
  expect(outcome).toMatchObject({ accepts: [2], refuses: [1], problem: undefined, unknown: undefined });
});

it('stops naming a credential that was revoked by hand', async () => {
  const { logins, follow, begin } = createWorld();
  await begin(1);
  expect((await follow({ 1: 'working' })).unknown).toHaveLength(1);
  logins.delete('b');
  expect((await follow({ 1: 'working' })).unknown).toBeUndefined();
});

it('leaves the credential of a deleted secret of the same name alone', async () => {
  const { values, logins, working, follow, begin } = createWorld();
  logins.set('c', { value: 'c-secret', works: true });
  values[0] = 'c-secret';
  await follow({ 0: 'working' });
  await (await begin(1))('disable');
  expect(working()).toEqual(['c-secret', 'b-secret-2']);
});

it('reports an obstacle between rotations, without the credential', async () => {
  const { state, follow, begin } = createWorld();
  expect((await follow({ 1: 'working' })).obstacle).toBeUndefined();
  state.obstacle = 'denied for a-secret-1';
  expect(await follow({ 1: 'working' })).toMatchObject({ obstacle: 'denied for [redacted]', problem: undefined });
  expect((await (await begin(1))('observe')).obstacle).toBeUndefined();
});

it('forgets the values of a deleted secret, and ends none', async () => {
  const { state, working, follow, rotate } = createWorld();
  await rotate(1);
  expect(JSON.stringify(state.journal)).toContain('-secret-');
  await follow({});
  expect(JSON.stringify(state.journal)).not.toContain('-secret-');
  expect(working()).toEqual(['b-secret-2']);
});

it('lets hosts switch although the list fails, and reports that afterward', async () => {
  const { issuer, begin } = createWorld();
  const enter = await begin(1);
  issuer.list = () => Promise.reject(new Error('too many connections'));
  expect([(await enter('accept')).problem, (await enter('switch')).problem]).toEqual([undefined, undefined]);
  expect((await enter('observe')).problem).toContain('too many connections');
});

it('disables its own new credential after a quick rollback, although that does not work yet', async () => {
  const { issuer, working, follow } = createWorld();
  await follow({ 1: 'working' }, { rotation: 'r2', phase: 'planned', request: 'r2' });
  expect(working()).toHaveLength(2);
  issuer.test = async (value) => value === 'a-secret-1';
  await follow({ 1: 'working', 2: 'disabled' }, { rotation: 'r2', phase: 'withdrawing' });
  expect(working()).toEqual(['a-secret-1']);
});
