import type { ScanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { formatScan } from './scan.ts';
import { plainStyle } from './style.ts';

it('offers to dismiss each Helm revision, but not the copy of a workload', () => {
  const places = [
    'cronjobs/report#spec',
    'secrets/sh.helm.release.v1.shop.v1#release',
    'secrets/sh.helm.release.v1.shop.v2#release',
  ];
  const copies = places.map((place) => ({ place: `kubernetes://shop/${place}`, version: 1, dismissed: null }));
  const host = {
    host: 'k8s',
    copies,
    searchedAt: '2026-11-29T12:00:00Z',
    isComplete: true,
    more: 0,
    unread: 0,
    skipped: [],
  };
  const answer = { secret: 'api', stayingVersion: 2, hosts: [host] } as unknown as ScanAnswer;
  const lines = formatScan(answer, { width: 80, style: plainStyle, nowMs: 0 });
  expect(lines.filter((line) => line.includes('Helm history'))).toEqual(
    copies.slice(1).map(({ place }) => `  rollcall secret dismiss api 'k8s:${place}' --reason 'Helm history'`),
  );
  expect(lines.join()).toContain('secretKeyRef');
});

it('does not say that there are no copies while a server sees a caller that no copy explains', () => {
  const searched = { searchedAt: '2026-11-29T12:00:00Z', isComplete: true, more: 0, unread: 0, skipped: [] };
  const format = (copies: object[], ...callers: (string | null)[]) => {
    const unconnectedCallers = callers.map((host) => ({ host, address: '192.0.2.9', userAgent: 'pg_dump' }));
    const hosts = [{ host: 'batch', copies, ...searched }];
    const answer = { secret: 'db', stayingVersion: null, hosts, unconnectedCallers } as unknown as ScanAnswer;
    return formatScan(answer, { width: 400, style: plainStyle, nowMs: 0 }).join('\n');
  };
  expect(format([])).toContain('No copies of db to fix');
  expect(format([], 'batch')).toMatch(/^Found no copy of db, but.*pg_dump on batch/s);
  expect(format([], null)).toMatch(/^No copies of db to fix.*pg_dump at 192\.0\.2\.9/s);
  expect(format([{ place: '/root/.pgpass', version: 1, dismissed: null }], 'batch')).not.toContain('pg_dump');
});

it('gives a leaked version its own steps, and says which leaked versions it could not search for', () => {
  const readers = ['nginx.service', 'x; reboot .service'].map((name) => ({ kind: 'unit', name, source: 'file' }));
  const copies = [{ place: '/etc/nginx/conf.d/api.conf', version: 3, isLeaked: true, readers, dismissed: null }];
  const host = { searchedAt: '2026-11-29T12:00:00Z', isComplete: true, more: 0, unread: 0, skipped: [] };
  const answer = {
    secret: 'api',
    stayingVersion: null,
    hosts: [
      { ...host, host: 'web-1', copies },
      { ...host, host: 'web-2', copies: [], unsearchedLeaks: [3] },
    ],
    unsearchable: [{ version: 1, reason: 'too_short' }],
  } as unknown as ScanAnswer;
  const lines = formatScan(answer, { width: 200, style: plainStyle, nowMs: 0 });
  expect(lines).toContain('  On web-1: systemctl daemon-reload && systemctl try-restart nginx.service');
  expect(lines.join('\n')).toMatch(
    /3 \(leaked\).*version 1 of api cannot be searched for.*every leaked version of api: web-2/s,
  );
  expect(lines.join()).not.toContain('rollcall service connect');
});
