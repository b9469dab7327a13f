import { expect, it } from 'vitest';
import { authMethodData, certificateData, oldVersionData } from './chart-data.ts';

const points = [{}, { fleet: 0.5 }, { fleet: 0, master: 3 }, { master: 3 }].map((oldUses, at) => ({
  at: new Date(10_000 * at).toISOString(),
  accepted: 0,
  refused: 0,
  authMethods: {},
  oldUses,
}));

it('shows uses per minute, and only while the hub recorded them', () => {
  expect(oldVersionData(points, 'fleet', null)).toMatchObject({
    domain: [10_000, 20_000],
    series: [{ values: [30, 0] }],
  });
  expect(oldVersionData(points, 'constructor', null).columns).toEqual([]);
});

it('shows a warning instead of a zero while data is missing', () => {
  const label = 'No data from 4 verifiers';
  expect(oldVersionData(points, 'fleet', label)).toMatchObject({ zone: { label }, series: [{ figure: 'unknown' }] });
  expect(oldVersionData(points, 'master', label).series[0]?.figure).toBe('≥ 180');
  const complete = oldVersionData(points, 'fleet', null);
  expect(complete.series[0]?.figure).toBe('0');
  expect(complete.zone).toBeUndefined();
});

it('counts certificates in the last quarter of their lifetime as overdue', () => {
  const { series, columns } = certificateData({ lifetimeMs: 4 * 3_600_000, expired: 1, expiring: [2, 30, 400, 5_000] });
  expect(series.map(({ label, figure }) => `${label} ${figure}`)).toEqual(['Expired 1', 'Overdue 2', 'On time 5,430']);
  expect(columns.slice(0, 3).map(({ label }) => label)).toEqual(['Expired', 'Under 1 h left', '1 h to 2 h left']);
});

it('omits an auth method that no agent has used, but keeps one that agents have stopped using', () => {
  const history = points.map((point, at) => ({ ...point, authMethods: { mtls: 2, 'host-token': at === 0 ? 1 : 0 } }));
  expect(authMethodData(history).series.map(({ label, figure }) => `${label} ${figure}`)).toEqual([
    'mTLS 2',
    'Host token 0',
  ]);
});
