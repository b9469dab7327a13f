import { expect, it } from 'vitest';
import { tokenRotation } from '../rotation/model/participant.fixture.ts';
import { evaluateService, HEALTHY } from './dependent.ts';
import {
  addOrphans,
  decideDeparture,
  isEndedBy,
  isSettledBy,
  NAMED_ORPHANS,
  type Orphan,
  toDependent,
  withoutTakenOver,
} from './orphans.ts';

const service = (at: number): Orphan => ({ kind: 'service', name: 'api', host: `web-${at}`, pool: 'web', sinceMs: at });
const store = (at: number): Orphan => ({ ...service(at), kind: 'store', uri: `vault://secret/${at}` });

it('limits the list when many hosts depart, and counts the omitted orphans', () => {
  let list: Orphan[] = [];
  for (let at = 1; at <= 500; at += 1) list = addOrphans(list, [service(at), store(at)]);
  expect(list).toHaveLength(2 * NAMED_ORPHANS + 2);
  expect(list.flatMap(({ count }) => count ?? [])).toEqual([400, 400]);
  expect(list).toEqual(expect.arrayContaining([service(500), store(1)]));
});

it('keeps the service of a host that leaves only if it still runs', () => {
  const host = { id: 'web-1', departure: 'left', registered: undefined, reported: [service(1), store(1)] } as const;
  expect(decideDeparture([], { ...host, stillRunning: [] })).toEqual([store(1)]);
  expect(decideDeparture([], { ...host, stillRunning: ['api'] })).toEqual([service(1), store(1)]);
});

it('does not take the silence or the first heartbeat of a successor as evidence', () => {
  const host = { isEvicted: false, joinedAtMs: 100, intervalMs: 10 };
  expect([null, 101, 111].map((reportedAtMs) => isSettledBy(service(1), { ...host, reportedAtMs }))).toEqual([
    false,
    false,
    true,
  ]);
});

it('keeps a service that vanished during a rotation if it may have the new version', () => {
  const done = tokenRotation('done');
  const late = service(done.startedAtMs + 1);
  const all = [{ ...late, version: done.from }, { ...late, version: done.to }, late];
  expect(all.map((one) => isEndedBy(one, done))).toEqual([true, false, false]);
});

it('lists a store under its last host', () => {
  const first = toDependent('a', store(1));
  const last = toDependent('a', { ...store(2), uri: 'vault://secret/1' });
  expect([withoutTakenOver([first, last]), withoutTakenOver([last, first])]).toEqual([[last], [last]]);
});

it.each([
  [[2], [3], true, null],
  [[3], [2], true, 'version_rejected'],
  [[1, 2], [], true, 'version_accepted'],
  [[2], [], false, 'any_token_accepted'],
])(
  'evaluates a service that accepts %j and refuses %j (random value: %s)',
  (accepts, refuses, randomRefused, problem) => {
    const seen = { probe: { accepts, refuses, randomRefused }, problem: null, file: HEALTHY };
    expect(evaluateService(seen, { send: 2, accept: [2, 3] }).problem).toBe(problem);
  },
);
