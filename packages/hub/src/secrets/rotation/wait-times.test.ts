import { listBriefWaits } from '@rollcall/core/internal/causes';
import type { Blocker, Participant, Rotation } from '@rollcall/core/rotation';
import { expect, it } from 'vitest';
import { WaitTimes } from './wait-times.ts';

const MINUTE_MS = 60_000;
const HEARTBEAT_MS = 10_000;
const rotation = { id: 'r1', secret: 'api', phase: 'observe', phaseStartedAtMs: 0 } as Rotation;
const scan: Blocker = { who: 'web-1', code: 'scan_pending', sinceMs: 0 };

/** Observes the blockers of each minute, and returns since which minute `blocker` is stuck at the end. */
function observe(minutes: readonly (readonly [number, Blocker[], Rotation?])[], blocker = scan): number | undefined {
  const times = new WaitTimes();
  for (const [minute, blockers, running = rotation] of minutes)
    times.record({ rotation: running, blockers }, minute * MINUTE_MS);
  const sinceMs = times.findStuckSinceMs('api', blocker, HEARTBEAT_MS);
  return sinceMs === undefined ? undefined : sinceMs / MINUTE_MS;
}

it('reports a blocker that has lasted for 90 heartbeats', () => {
  expect(
    observe([
      [5, [scan]],
      [15, [scan]],
      [19, [scan]],
    ]),
  ).toBeUndefined();
  expect(
    observe([
      [5, [scan]],
      [15, [scan]],
      [20, [scan]],
    ]),
  ).toBe(5);
});

it('starts again if the blocker has cleared, the phase has changed, or nobody has observed it', () => {
  expect(
    observe([
      [0, [scan]],
      [10, []],
      [20, [scan]],
    ]),
  ).toBeUndefined();
  expect(
    observe([
      [0, [scan]],
      [10, [scan]],
      [20, [scan], { ...rotation, phase: 'disable' }],
    ]),
  ).toBeUndefined();
  expect(
    observe([
      [0, [scan]],
      [360, [scan]],
    ]),
  ).toBeUndefined();
});

it.each(['quiet_window', 'switch_pending', 'restart_waiting', 'reencryption_running', 'host_offline'] as const)(
  'never reports %s, which takes long or has its own remedy',
  (code) => {
    const blocker = { ...scan, code };
    expect(
      observe(
        [0, 10, 20].map((minute) => [minute, [blocker]]),
        blocker,
      ),
    ).toBeUndefined();
  },
);

it('expects no quick end of a search behind a restart, of a job, or of a drain', () => {
  const file: Blocker = { ...scan, code: 'token_file_outdated', tokenFile: 'api' };
  const hostThat = (drains: boolean) =>
    [{ id: 'web-1', tokenFiles: [{ programs: [{ drains, isBehind: true }] }] }] as unknown as Participant[];
  expect(listBriefWaits({ blockers: [scan, { ...file, code: 'restart_waiting' }] })).toEqual([]);
  expect(listBriefWaits({ blockers: [{ ...file, problem: 'jobs_running' }] })).toEqual([]);
  expect(listBriefWaits({ blockers: [scan, file], participants: hostThat(true) })).toEqual([]);
  expect(listBriefWaits({ blockers: [scan, file], participants: hostThat(false) })).toEqual([file]);
});
