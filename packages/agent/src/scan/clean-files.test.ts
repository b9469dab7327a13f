import { expect, it } from 'vitest';
import { identifyTokens, indexRecords, listReliableDevices, mayReuse, showsNextWrite } from './clean-files.ts';
import type { HeldToken, SearchedToken } from './search.ts';

const file = { dev: 2_049, ino: 12, size: 100, ctimeMs: 1_000_000.25 };

it('relies on the change times of ext4 and XFS only', () => {
  const types = ['8:1 ext4', '259:300 xfs', '0:30 tmpfs', '0:31 nfs4', '0:32 overlay', '8:2 vfat', '0:33 fuse.sshfs'];
  const lines = types.map((one) => `1 0 ${one.replace(' ', ' / /mnt rw shared:1 - ')} /dev/disk rw\n`);
  expect([...listReliableDevices(lines.join(''))]).toEqual([2_049, 0x11032c]);
});

it.each([
  ['a file that has not changed for a while', file, true],
  ['a file that has just changed', { ...file, ctimeMs: 1_005_000.25 }, false],
  ['a change time in the future', { ...file, ctimeMs: 2_000_000.25 }, false],
  ['a change time in whole seconds', { ...file, ctimeMs: 1_000_000 }, false],
  ['another file system', { ...file, dev: 30 }, false],
  ['an inode number that is not exact', { ...file, ino: 2 ** 60 }, false],
])('decides whether the next write would alter the change time for %s', (_name, one, shows) => {
  expect(showsNextWrite(one, new Set([file.dev]), 1_010_000)).toBe(shows);
});

it('discards the records after the clock was set back, but not after it was set forward', () => {
  const reusesAt = (bootedAtMs: number) => mayReuse({ tokens: 'a', bootedAtMs: 0 }, { tokens: 'a', bootedAtMs });
  expect([-3_000, -10, 60_000].map(reusesAt)).toEqual([false, true, true]);
});

it('tells apart any tokens for which a search could find something else', () => {
  const held: HeldToken = { secret: 'fleet', version: 1, text: 'one', use: 'sent' };
  const other = { ...held, text: 'two' };
  const leaked = { secret: 'fleet', version: 0, use: 'leaked', key: 'k', bytes: 30, checksum: 1, digest: 'd' } as const;
  const sets: SearchedToken[][] = [
    [held],
    [other],
    [held, other],
    [{ ...held, isLogin: true }],
    [leaked],
    [{ ...leaked, digest: 'e' }],
  ];
  expect(new Set(sets.map(identifyTokens)).size).toBe(sets.length);
  expect(identifyTokens([other, { ...held, use: 'disabled' }])).toBe(identifyTokens([held, other]));
});

it.each([0, 1, 2, 1_000])('finds each of %d records, and no file that differs in a field', (count) => {
  const files = Array.from({ length: count }, (_, at) => ({ ...file, ino: at * 2 ** 20 }));
  // The search that wrote them was killed in the middle of the last one.
  const isRecorded = indexRecords(Float64Array.from([...files.flatMap(Object.values), file.dev, file.ino]));
  const changed = files.flatMap((one) => Object.entries(one).map(([key, value]) => ({ ...one, [key]: value + 1 })));
  expect([...files, ...changed, file].filter(isRecorded)).toEqual(files);
});
