import { describe, expect, it } from 'vitest';
import { limits } from '../../limits.ts';
import { detailsOf } from '../../refusal.fixture.ts';
import { invitedHost, registeredHost } from '../model/registry.fixture.ts';
import { hostsBehind } from '../model/registry.ts';
import { isHalfOver } from '../model/window.ts';
import { assertTimeToSwitch, canaryMs, shortestDeadlineMs } from './shortest-deadline.ts';

describe('the shortest safe deadline', () => {
  // biome-ignore format: a table
  it.each([
    // heartbeat, canary, shortest
    [limits.heartbeatMinMs, 600,    3_000],
    [1_000,                 6_000,  12_000],
    [limits.heartbeatMs,    60_000, 105_000],
    [limits.heartbeatMaxMs, 60_000, 325_000],
  ])('with a heartbeat every %d ms', (heartbeatMs, canary, shortest) => {
    expect([canaryMs(heartbeatMs), shortestDeadlineMs(heartbeatMs)]).toEqual([canary, shortest]);
  });

  it('is required for hosts that have not switched and are not excluded', () => {
    const errorFor = (ms: number, excluded: readonly string[], behind: readonly string[]) =>
      detailsOf(() =>
        assertTimeToSwitch({ untilMs: 1_000_000 + ms, heartbeatMs: 10_000, excluded }, behind, 1_000_000),
      );
    expect(errorFor(104_999, ['b'], ['a', 'b'])).toEqual({ minMs: 105_000, hosts: ['a'] });
    expect(errorFor(105_000, ['b'], ['a', 'b'])).toBeUndefined();
    expect(errorFor(0, ['a', 'b'], ['a', 'b'])).toBeUndefined();
    expect(errorFor(0, [], [])).toBeUndefined();
  });
});

describe('half of the time to a deadline', () => {
  // biome-ignore format: a table
  it.each<readonly [string, number | null, number, boolean]>([
    ['before half of it',           200,        149, false],
    ['at half of it',               200,        150, true],
    ['just before the deadline',    200,        199, true],
    ['at the deadline',             200,        200, false],
    ['without a deadline',          null,       150, false],
    ['with an unreadable deadline', Number.NaN, 150, false],
  ])('%s', (_what, untilMs, nowMs, isIt) => {
    expect(isHalfOver({ startedAtMs: 100 }, untilMs, nowMs)).toBe(isIt);
  });

  it('names hosts that must still switch', () => {
    const behind = { provenVersion: 2 } as const;
    const hosts = [
      registeredHost('new', { provenVersion: 3 }),
      registeredHost('old', behind),
      registeredHost('never-seen', { provenVersion: null }),
      registeredHost('suspended', { ...behind, status: 'suspended' }),
      registeredHost('excluded', behind),
      registeredHost('evicted', { ...behind, status: 'evicted' }),
      invitedHost('invited'),
      { ...registeredHost('silent', behind), sends: false },
    ];
    expect(hostsBehind({ to: 3, excluded: ['excluded'] }, hosts)).toEqual(['old', 'never-seen', 'suspended']);
  });
});
