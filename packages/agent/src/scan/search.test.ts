import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import { describePlace, fitReport } from './search.ts';

const tokens = [{ secret: 'fleet', version: 1, text: 'a/b+token', use: 'sent' as const }];

describe('the location of a copy', () => {
  it.each([
    ['/etc/app.env', '/etc/app.env'],
    ['/srv/a/b+token/config', '/srv/[redacted]/config'],
    ['/srv/a%2Fb%2Btoken', '/srv/[redacted]'],
    [`/srv/${Buffer.from('a/b+token').toString('base64')}.txt`, '/srv/[redacted].txt'],
  ])('%s is reported as %s', (path, place) => {
    expect(describePlace(path, tokens)).toBe(place);
  });

  it('is shortened in the middle', () => {
    const place = describePlace(`/start/${'ü'.repeat(4_000)}/end`, tokens);
    expect([...place].length).toBeLessThanOrEqual(limits.placeCharacters);
    expect(place).toMatch(/^\/start\/.+…ü+\/end$/);
  });
});

describe('the report', () => {
  const copies = Array.from({ length: 100 }, (_, at) => ({ secret: 'fleet', version: 1, place: `/etc/${at}` }));
  const report = { id: 1, copies, more: 5, unread: 0, skipped: [], isComplete: true };

  it('counts the omitted copies', () => {
    expect(fitReport(report, 32_768)).toMatchObject({ copies: copies.slice(0, 64), more: 41 });
    expect(fitReport({ ...report, copies: copies.slice(0, 3) }, 32_768)).toMatchObject({ more: 5 });
  });

  it('fits into the bytes that are left', () => {
    const fitted = fitReport(report, 1_000);
    expect(JSON.stringify(fitted).length).toBeLessThanOrEqual(1_000);
    expect(fitted.copies.length).toBeGreaterThan(10);
    expect(fitted.copies.length + fitted.more).toBe(105);
    expect(fitReport(report, 0)).toMatchObject({ copies: [], more: 105 });
  });

  const fleet = { secret: 'fleet', version: 1 };
  const pay = { secret: 'pay', version: 1, place: '/etc/cron.d/pay' };
  const next = copies.map((copy) => ({ ...copy, version: 2 }));

  it.each([32_768, 400])(
    'keeps a copy of each version in %i bytes, and lists the versions whose copies it truncated',
    (bytes) => {
      const fitted = fitReport({ ...report, copies: [...copies, next[0] as typeof pay, pay] }, bytes);
      expect(fitted.copies).toEqual(expect.arrayContaining([copies[0], next[0], pay]));
      expect(fitted.moreOf).toEqual([fleet]);
    },
  );

  it('lists all copies of the first version if only later ones are too many', () => {
    const fitted = fitReport({ ...report, copies: [...copies.slice(0, 60), ...next] }, 32_768);
    expect(fitted.copies).toEqual([...copies.slice(0, 60), ...next.slice(0, 4)]);
    expect(fitted.moreOf).toEqual([{ ...fleet, version: 2 }]);
  });

  it('lists a version of which the search has listed only some copies', () => {
    const full = { ...report, copies: copies.slice(0, limits.copiesPerHost) };
    expect(fitReport(full, 32_768).moreOf).toEqual([fleet]);
    expect(fitReport({ ...full, more: 0 }, 32_768)).toEqual({ ...full, more: 0 });
  });

  it('lists no versions if their list does not fit', () => {
    expect(fitReport(report, 0)).not.toHaveProperty('moreOf');
  });

  it('drops skipped locations before copies, and still counts them', () => {
    const skipped = [{ place: '/root', reason: 'unreadable' as const }];
    const full = { ...report, copies: copies.slice(0, 3), more: 0, unread: 1, skipped };
    const bytes = JSON.stringify(full).length;
    expect(fitReport(full, bytes)).toEqual(full);
    expect(fitReport(full, bytes - 1)).toEqual({ ...full, skipped: [] });
  });
});

it('a report that must shrink still has a gap, and still says which tokens were searched for', () => {
  const paths = Array.from({ length: 8 }, (_, n) => `/${n}`.repeat(100));
  const covered = { paths, encodings: ['plain'], secrets: ['fleet'], files: 1, processes: 1 };
  const gaps = paths.map((place) => ({ code: 'path_missing', place }));
  const report = { id: 1, copies: [], more: 0, unread: 0, skipped: [], isComplete: true, covered, gaps };
  expect(fitReport(report, 32_768)).toEqual(report);
  expect(fitReport(report, 500)).toMatchObject({
    covered: { paths: [], secrets: ['fleet'] },
    gaps: [{ code: 'more_gaps', count: 8 }],
  });
});
