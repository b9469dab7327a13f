import { expect, it } from 'vitest';
import { participant } from '../model/participant.fixture.ts';
import type { Rotation } from '../model/phases.ts';
import { judgeTurnover } from './turnover.ts';

const store = { listsAccepted: false, keepsVersions: true };

it.each([
  ['a file that it has not written', false, { isReloaded: false }],
  ['a store that it has not written', true, { store, isReloaded: false }],
  ['a store that it has written', false, { store, isReloaded: true }],
])('waits for a starting host of a pool with %s: %s', (_what, waits, file) => {
  const rotation = { phase: 'observe', phaseStartedAtMs: 0, from: 1, to: 2, excluded: [] } as unknown as Rotation;
  const tokenFiles = [{ name: 'ci', problem: null, isCurrent: file.isReloaded, ...file }];
  const participants = [participant('old'), participant('new', { tokenFiles })];
  const blockers = [
    { who: 'new', code: file.isReloaded ? 'scan_pending' : 'token_file_outdated', sinceMs: 0 } as const,
  ];
  const members = new Map([
    ['old', { pool: 'web', joinedAtMs: null }],
    ['new', { pool: 'web', joinedAtMs: 59_000 }],
  ]);
  const judged = judgeTurnover(
    { rotation, participants, blockers },
    { members, paused: new Set(), departures: [] },
    { quietWindowMs: 30_000, reportedWithinMs: 30_000 },
    60_000,
  );
  expect(judged.blockers).toEqual(waits ? blockers : []);
});
