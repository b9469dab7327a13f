import { NEW_UNIT } from '@rollcall/restarts/internal/units';
import { expect, it } from 'vitest';
import { needsOf } from './file-needs.ts';

const fileOf = (name: string, holding: number, place = 'DB_PASSWORD') =>
  ({ name, path: `/${name}`, secret: 'db', shared: { places: [{ name: place }] }, inFile: { holding } }) as never;
const unitOf = (files: string[], awaits?: Record<string, number>) => ({
  ...{
    config: { unit: files.join(), files: files.map((name) => `/${name}`) },
    facts: undefined,
    memory: NEW_UNIT,
    awaits,
  },
});

it('the files of a login with a user of its own change together, in the turn of any of their units', () => {
  const units = [
    unitOf(['web', 'compose']),
    unitOf(['worker', 'compose'], { worker: 2, compose: 2 }),
    unitOf(['other']),
  ];
  const awaited = (first: number, place: string) => {
    const files = [fileOf('web', first), fileOf('worker', 1), fileOf('compose', 1, place), fileOf('other', 1)];
    return files.map((file) => needsOf(file, files, units).awaits[0]);
  };
  expect(awaited(1, 'DB_USER (user)')).toEqual([2, 1, 1, undefined]);
  expect(awaited(2, 'DB_USER (user)')).toEqual([2, 2, 2, undefined]);
  expect(awaited(1, 'DB_PASSWORD')).toEqual([undefined, 2, 2, undefined]);
});

it('treats a daemon whose start is queued as running, so that its file changes only in its restart slot', () => {
  const file = fileOf('web', 1);
  const isRunning = (facts: object) => needsOf(file, [], [{ ...unitOf(['web']), facts: facts as never }]).isRunning;
  expect(isRunning({ state: 'inactive', isJob: false, isQueued: true })).toBe(true);
  expect(isRunning({ state: 'inactive', isJob: false, isQueued: false })).toBe(false);
  expect(isRunning({ state: 'inactive', isJob: true, isQueued: true })).toBe(false);
});
