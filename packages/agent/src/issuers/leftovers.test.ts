import { encodeCredential, fieldsOf, type Goal, type IssuerOrder } from '@rollcall/core/issuers';
import { seededRandom } from '@rollcall/core/testing';
import { NotYet } from '@rollcall/platforms/internal/issuers';
import { beforeEach, expect, it } from 'vitest';
import { followOrder, type Outcome } from './follow-order.ts';
import type { Issuer } from './issuer.ts';
import { newJournal } from './journal.ts';

type Goals = Record<string, Goal>;

const LEAKED = 'leaked-0123456789';
const OTHER = 'other-0123456789';
const random = seededRandom('leftovers');
/** The other system: whether each key is enabled. */
let keys: Map<string, boolean>;
let system: { room: number; newValue: (seed: string) => string; placeOf: (value: string) => string | undefined };
/** Each is an action, or an action and its value. */
let denied: string[];
let failure: new (message: string) => Error;
let calls: string[];
let numbered: string[];
let stored: string;

beforeEach(() => {
  keys = new Map([[LEAKED, true]]);
  system = { room: 9, newValue: (seed) => seed, placeOf: (value) => value };
  [denied, calls, numbered, failure] = [[], [], [], Error];
  stored = JSON.stringify(newJournal(random));
});

async function call<T>(action: string, value: string, act: () => T): Promise<T> {
  calls.push(action);
  if (denied.includes(action) || denied.includes(`${action} ${value}`)) throw new failure(`no access to ${value}`);
  return act();
}

function remove(value: string): void {
  for (const key of keys.keys()) if (system.placeOf(key) === system.placeOf(value)) keys.delete(key);
}

const issuer: Issuer = {
  kind: 'command',
  test: (value) => call('test', value, () => keys.get(value) === true),
  usage: async () => ({ delayMs: 0, gaps: [] }),
  changes: {
    async create(_current, { seed }) {
      const value = system.newValue(seed);
      remove(value);
      if (keys.size >= system.room) throw new Error('no room');
      keys.set(value, true);
      return value;
    },
    enable: async (value) => void keys.set(value, true),
    disable: (value) => call('disable', value, () => void (keys.has(value) && keys.set(value, false))),
    destroy: (value) => call('destroy', value, () => remove(value)),
  },
};

/** The agent restarts before each order. */
function follow(goals: Goals, phase = 'done', isLeak = false): Promise<Outcome> {
  numbered = [...new Set([...numbered, ...Object.keys(goals)])];
  const request = phase === 'planned' ? 'q' : null;
  const versions = Object.entries(goals).map(([value, goal]) => {
    const version = numbered.indexOf(value) + 1;
    const isUrgent = isLeak && (request !== null || goal !== 'working');
    return { version, id: `${version}-${version}`, goal, isUrgent, value: goal === 'destroyed' ? undefined : value };
  });
  const order: IssuerOrder = { versions, request, rotation: 'r', phase, isLeak, everyMs: 1 };
  const journal = JSON.parse(stored);
  const save = async (): Promise<void> => {
    await call('save', '', () => undefined);
    stored = JSON.stringify(journal);
  };
  return followOrder({ issuer, journal, save, random, clock: { now: () => 0, monotonic: () => 0 } }, order, new Map());
}

/** Expects that nothing holds the rotation before its last phase, and returns the outcome of that. */
async function leak(ended: Goals, leaked = LEAKED): Promise<Outcome & { next: string }> {
  const { created: next = '', problem } = await follow({ ...ended, [leaked]: 'working' }, 'planned', true);
  expect([problem, keys.get(next)]).toEqual([undefined, true]);
  calls = [];
  for (const phase of ['accept', 'switch', 'observe']) {
    const outcome = await follow({ ...ended, [leaked]: 'retiring', [next]: 'working' }, phase, true);
    expect([outcome.problem, outcome.waitsFor]).toEqual([undefined, undefined]);
  }
  const last = await follow({ ...ended, [leaked]: 'disabled', [next]: 'working' }, 'disable', true);
  expect(keys.get(leaked)).toBe(false);
  expect(calls.slice(0, calls.indexOf('disable'))).not.toContain('destroy');
  return { ...last, next };
}

async function addVersion(goal: Goal): Promise<Goals> {
  keys.set(OTHER, true);
  await follow({ [LEAKED]: 'working', [OTHER]: goal });
  return { [OTHER]: 'destroyed' };
}

async function cancelRequest(): Promise<Goals> {
  await follow({ [LEAKED]: 'working' }, 'planned');
  await follow({ [LEAKED]: 'working' });
  return {};
}

const loseVersion = (): Promise<Goals> => addVersion('disabled').then(() => ({}));
const kinds: [string, () => Promise<Goals>][] = [
  ['an unused credential', cancelRequest],
  ['a disabled version', () => addVersion('disabled')],
  ['a superseded version', () => addVersion('retiring')],
  ['a lost version', loseVersion],
];

it.each(kinds)('ends a leak although it cannot destroy %s, and reports that until it can', async (_kind, leave) => {
  denied = ['destroy'];
  const ended = await leave();
  expect((await follow({ ...ended, [LEAKED]: 'working' }, 'planned')).created).toBeUndefined();
  const { next, problem, obstacle } = await leak(ended);
  const report = expect.stringMatching(/destroy .*, which is disabled: no access to \[redacted\]$/);
  expect([problem, obstacle, [...keys.values()]]).toEqual([undefined, report, [false, false, true]]);
  const later: Goals = { [LEAKED]: 'disabled', [next]: 'working' };
  expect(await follow(later, 'planned')).toMatchObject({ problem: report, created: undefined });
  denied = [];
  expect(await follow(later)).toMatchObject({ problem: undefined, obstacle: undefined });
  expect([...keys.keys()]).toEqual([LEAKED, next]);
});

it.each(kinds)('names %s that has the last place, and continues once it is gone', async (_kind, leave) => {
  [denied, system.room] = [['destroy'], 2];
  const ended = await leave();
  const { problem } = await follow({ ...ended, [LEAKED]: 'working' }, 'planned', true);
  expect(problem).toMatch(/^create: no room; .*destroy/);
  denied = [];
  expect(await leak(ended)).toMatchObject({ problem: undefined, obstacle: undefined });
});

it.each([2, 3])('does not wait for the test of a lost version, with room for %i', async (room) => {
  await loseVersion();
  [denied, system.room] = [[`test ${OTHER}`], room];
  const request = (): Promise<Outcome> => follow({ [LEAKED]: 'working' }, 'planned', true);
  expect((await request()).created !== undefined).toBe(room === 3);
  denied = [];
  expect(keys.get((await request()).created ?? '')).toBe(true);
});

it.each([Error, NotYet])('is not done while a superseded version works (%#)', async (kind) => {
  const ended = await addVersion('retiring');
  [denied, failure] = [['destroy', `disable ${OTHER}`], kind];
  const { problem, next } = await leak(ended);
  expect(problem).toContain('version 2, which may still work');
  denied = ['destroy'];
  const outcome = await follow({ [LEAKED]: 'disabled', [next]: 'working' }, 'disable', true);
  expect([outcome.problem, keys.get(OTHER)]).toEqual([undefined, false]);
});

it('offers no credential that it may have destroyed, also after the journal was unwritable', async () => {
  denied = ['destroy'];
  await cancelRequest();
  remove([...keys.keys()][1] ?? '');
  denied = ['destroy', 'save'];
  expect((await follow({ [LEAKED]: 'working' }, 'planned', true)).created).toBeUndefined();
  denied = ['destroy'];
  expect((await leak({})).problem).toBeUndefined();
});

it.each(['a', 'b'])('spares the new version if it has the login of the leftover: %s', async (user) => {
  system.newValue = (password) => encodeCredential({ user, password });
  const leaked = encodeCredential({ user: 'a', password: LEAKED });
  const old = system.newValue(OTHER);
  // With two logins, this system ignores the password of the credential to destroy.
  if (user === 'b') system.placeOf = (value) => fieldsOf(value)?.['user'];
  keys = new Map([old, leaked].map((value) => [value, true]));
  await follow({ [old]: 'disabled', [leaked]: 'working' });
  denied = ['destroy'];
  const { next } = await leak({ [old]: 'destroyed' }, leaked);
  denied = [];
  const { problem } = await follow({ [leaked]: 'destroyed', [next]: 'working' });
  expect([problem, [...keys]]).toEqual([undefined, [[next, true]]]);
});

it('forgets the value of a leftover with its secret', async () => {
  denied = ['destroy'];
  await leak(await addVersion('disabled'));
  expect(stored).toContain(OTHER);
  await follow({});
  expect(stored).not.toContain(OTHER);
});
