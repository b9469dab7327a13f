import { expect, it } from 'vitest';
import { takesOverTurn } from '../../legacy/pacing.ts';
import type { Rotation } from '../model/phases.ts';
import {
  awaitsOtherSecret,
  findRestartObstacle,
  type Instance,
  isLastMoment,
  type RestartFacts,
  skipsRestartQueue,
} from './restarts.ts';

const NOW = 100;
const rotation = (changes: Partial<Rotation>, deadlineMs: number | null = null) =>
  ({
    from: 2,
    to: 3,
    phase: 'disable',
    reason: 'planned',
    excluded: [],
    terms: { deadlineMs },
    ...changes,
  }) as Rotation;
const leak = { reason: 'leak' } as const;

// biome-ignore format: one case per line
it.each<[string, Partial<RestartFacts>, boolean]>([
  ['no rotation', {}, false],
  ['a rotation without a deadline', { rotation: rotation({}) }, false],
  ['a leak before its deadline', { rotation: rotation(leak, NOW + 1) }, false],
  ['a leak at its deadline', { rotation: rotation(leak, NOW) }, true],
  ['a leak rotation that has ended', { rotation: rotation({ ...leak, phase: 'done' }, NOW) }, true],
  ['a version from before the leaked one', { rotation: rotation(leak, NOW), mayAccept: [1, 3] }, true],
  ['programs that have dropped the leaked version', { rotation: rotation(leak, NOW), mayAccept: [3] }, false],
  ['an assignment that still accepts the version', { rotation: rotation(leak, NOW), accept: [3, 2] }, false],
  ['a planned rotation at its deadline', { rotation: rotation({}, NOW) }, true],
  ['a version that was enabled after that rotation', { rotation: rotation({ phase: 'done' }, NOW) }, false],
  ['a disabled version', { versions: [{ version: 2, state: 'disabled' }] }, false],
  ['a destroyed version', { versions: [{ version: 2, state: 'destroyed' }] }, true],
  ['a destroyed version that the host has dropped', { versions: [{ version: 1, state: 'destroyed' }] }, false],
  ['an unassigned token', { accept: [] }, true],
])('a restart skips the queue for %s', (_what, changes, expected) => {
  const facts = { accept: [3], mayAccept: [2, 3], versions: [], rotation: undefined, ...changes };
  expect(skipsRestartQueue(facts, NOW)).toBe(expected);
});

it.each<[Partial<Rotation>, boolean]>([
  [{}, false],
  [{ excluded: ['holder'] }, true],
  [{ excluded: ['holder/api'] }, true],
  [{ excluded: ['holder/mail'] }, false],
  [{ excluded: ['holder', 'next'] }, false],
  [{ excluded: ['holder'], phase: 'done' }, false],
])('in a rotation with %j, the next host takes over the restart slot: %s', (changes, expected) => {
  expect(takesOverTurn('next', 'holder', 'api', rotation(changes))).toBe(expected);
});

const instance = (host: string, changes: Partial<Instance> = {}): Instance => ({
  ...{ host, id: 'web', service: 'web', state: 'up', isBehind: true, handover: 'closes', budget: '1' },
  ...{ hasTurn: false, presence: 'online', isExcluded: false, ...changes },
});
const busy = { state: 'restarting', hasTurn: true } as const;
const failed = { state: 'failed', hasTurn: true } as const;
const offline = { presence: 'offline' } as const;
const two = { budget: '2' };
const half = { budget: '50%' };

// biome-ignore format: one case per line
it.each<[string, Partial<Instance>, Partial<Instance>[], string | undefined, number?]>([
  ['the only instance', {}, [], undefined],
  ['healthy peers', {}, [{}, {}], undefined],
  ['a peer that restarts', {}, [busy, {}], '0'],
  ['a peer whose turn has not begun', {}, [{}, { hasTurn: true }], '1'],
  ['a peer that someone is starting', {}, [{ state: 'starting' }, {}], '0'],
  ['a peer that has crashed', {}, [{ state: 'crashed' }, {}], '0'],
  ['a peer that the new hub has not heard from', {}, [{ presence: 'unknown' }, {}], '0'],
  ['a turn from a deadline, beside one that is starting', { hasTurn: true }, [{ hasTurn: true, state: 'starting' }, {}], '0'],
  ['such a turn, beside a later one that waits', { hasTurn: true, host: '' }, [{ hasTurn: true }, {}], undefined],
  ['such a turn, beside an earlier one that waits', { hasTurn: true, host: 'z' }, [{ hasTurn: true }, {}], '0'],
  ['a budget of two', two, [{ ...busy, ...two }, two], undefined],
  ['a full budget of two', two, [{ ...busy, ...two }, { ...busy, ...two }, two], '0'],
  ['a peer with a smaller budget', two, [{ ...busy, ...two }, {}], '0'],
  ['half of four', half, [{ ...busy, ...half }, half, half], undefined],
  ['half of three', half, [{ ...busy, ...half }, half], '0'],
  ['--batch 2', {}, [busy, {}], undefined, 2],
  ['a failure, whatever the budget', {}, [{}, failed, {}], '1', 5],
  ['a lost peer', { hasTurn: true }, [{ state: 'lost', hasTurn: true }, {}], '0', 5],
  ['its own retry', failed, [failed, {}], undefined],
  ['a retry after all instances have failed', failed, [failed, failed], undefined],
  ['a retry of the last one that serves', failed, [{ state: 'crashed' }], '0'],
  ['an offline peer', {}, [offline, {}], undefined],
  ['a peer that went offline in its turn', {}, [{ ...busy, ...offline }, {}], '0'],
  ['the last healthy one', {}, [offline], '0'],
  ['the last healthy one, with room in the budget', {}, [busy], '0', 5],
  ['the last healthy one, which holds its requests', { handover: 'holds' }, [offline], undefined],
  ['a peer that has not reported since its assignment', {}, [{ isUnheard: true }], '0'],
  ['such a peer, beside a healthy one', {}, [{ isUnheard: true }, {}], undefined],
  ['such a peer that had crashed', {}, [{ isUnheard: true, state: 'crashed' }, {}], '0'],
  ['such a peer, and held requests', { handover: 'holds' }, [{ isUnheard: true }], undefined],
  ['such a peer, for a command', { isAsked: true }, [{ isUnheard: true }], undefined],
  ['a silent peer that waits', {}, [{ isSilent: true }], '0'],
  ['silent ones', { isSilent: true }, [{ isSilent: true }], undefined],
  ['silent ones, of which one restarts', { isSilent: true }, [{ ...busy, isSilent: true }, { isSilent: true }], '0'],
  ['an excluded failure', {}, [{ ...failed, isExcluded: true }], undefined],
  ['two excluded ones', { isExcluded: true }, [{ ...busy, isExcluded: true }, {}], '0'],
])('a restart with %s finds its obstacle', (_what, own, peers, expected, batch = 1) => {
  const others = peers.map((changes, at) => instance(`${at}`, changes));
  // The size is only an upper bound.
  expect(findRestartObstacle(instance('own', own), { others, size: 100, batch })?.host).toBe(expected);
});

const auto = (phase: Rotation['phase'], terms: object = { auto: 'all' }) =>
  ({ ...rotation({ phase }), terms }) as Rotation;
const due = { rotation: auto('switch'), send: 3, assignedAtMs: 0, isDue: true };

// biome-ignore format: one case per line
it.each<[string, object, number, boolean]>([
  ['is about to switch', { rotation: auto('accept') }, 0, true],
  ['is switching other hosts', { rotation: auto('switch', { auto: 'off' }) }, 59_999, true],
  ['takes too long', { rotation: auto('switch') }, 60_000, false],
  ['waits for an operator', { rotation: auto('accept', { auto: 'off' }) }, 0, false],
  ['is paused', { rotation: { ...auto('switch'), pausedBecause: { host: 'a' } } }, 0, false],
  ['has switched this host', { rotation: auto('switch'), send: 3 }, 0, false],
  ['has ended', { rotation: auto('rolled_back') }, 0, false],
])('a restart waits for a second rotation that %s', (_what, changes, nowMs, expected) => {
  const other = { send: 2, assignedAtMs: 0, isDue: false, ...changes } as typeof due;
  const secrets = [due, { ...other, rotation: { ...other.rotation, pausedBecause: other.rotation.pausedBecause ?? null } }];
  expect(awaitsOtherSecret(secrets, nowMs, 10_000)).toBe(expected);
});

it('overrides the budget two heartbeats and two restarts before a deadline', () => {
  const secrets = [{ ...due, rotation: rotation({ phase: 'observe' }, 100_000) }];
  expect([59_999, 60_000].map((nowMs) => isLastMoment({ restartMs: 10_000 }, secrets, nowMs, 10_000))).toEqual([
    false,
    true,
  ]);
  expect(isLastMoment({}, [{ ...due, rotation: rotation({ phase: 'observe' }) }], 1e9, 10_000)).toBe(false);
});
