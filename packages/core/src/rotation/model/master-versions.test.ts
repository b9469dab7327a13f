import { describe, expect, it } from 'vitest';
import { liveMasterVersions, type MasterVersion } from './master-versions.ts';

const now = 1_000;
const current: MasterVersion = { version: 3, state: 'current', verifyUntilMs: null, leaked: false };

function previous(verifyUntilMs: number | null, version: number = 2): MasterVersion {
  return { version, state: 'previous', verifyUntilMs, leaked: false };
}

function liveVersions(rows: readonly MasterVersion[], at: number = now): readonly number[] {
  return liveMasterVersions(rows, at).map((masterVersion) => masterVersion.version);
}

describe('accepted versions', () => {
  it('are the current one, and the previous one until its deadline', () => {
    expect(liveVersions([previous(now + 1), current])).toEqual([3, 2]);
  });

  it.each([
    ['the deadline is now', now],
    ['the deadline has passed', now - 1],
    ['there is no deadline', null],
    ['the deadline is zero', 0],
    ['the deadline is negative', -1],
    ['the deadline is not a number', Number.NaN],
    ['the deadline is infinite', Number.POSITIVE_INFINITY],
    ['the deadline is a text', `${now + 1}` as unknown as number],
    ['the field is missing', undefined as unknown as number],
  ])('do not include the previous one if %s', (_what, until) => {
    expect(liveVersions([previous(until), current])).toEqual([3]);
  });

  it('do not include a previous version without a deadline, even if the clock is before 1970', () => {
    expect(liveVersions([previous(0), current], -1)).toEqual([3]);
  });

  it('are only the current one if the clock is unreadable', () => {
    expect(liveVersions([previous(now + 1), current], Number.NaN)).toEqual([3]);
  });

  it('include the current one with any deadline', () => {
    for (const verifyUntilMs of [null, 0, 1, Number.NaN])
      expect(liveVersions([{ ...current, verifyUntilMs }])).toEqual([3]);
  });

  it('are at most two, the newest ones', () => {
    expect(liveVersions([previous(now + 1, 1), previous(now + 1, 2), current])).toEqual([3, 2]);
    expect(liveVersions([current, previous(now + 1, 2), previous(now + 1, 1)])).toEqual([3, 2]);
    expect(liveVersions([previous(now + 1, 1), previous(now, 2), current])).toEqual([3]);
  });

  it('are empty without a master key; two current ones are an error', () => {
    expect(liveVersions([])).toEqual([]);
    expect(() => liveVersions([current, { ...current, version: 4 }])).toThrow('at most one version may be current');
  });
});
