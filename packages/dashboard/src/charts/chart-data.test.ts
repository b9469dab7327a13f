import { expect, it } from 'vitest';
import { certificateData, oldVersionData } from './chart-data.ts';

it('shows uses per minute, and only while the hub recorded them', () => {
  const points = [{}, { fleet: 0.5 }, { fleet: 0, master: 3 }, { master: 3 }].map((oldUses, at) => ({
    at: new Date(10_000 * at).toISOString(),
    accepted: 0,
    refused: 0,
    authMethods: {},
    oldUses,
  }));
  expect(oldVersionData(points, 'fleet')).toMatchObject({ domain: [10_000, 20_000], series: [{ values: [30, 0] }] });
  expect(oldVersionData(points, 'fleet').zone?.label).toBe('No use seen for 10 s');
  expect(oldVersionData(points, 'master').zone).toBeUndefined();
  expect(oldVersionData(points, 'constructor').columns).toEqual([]);
});

it('counts certificates in the last quarter of their lifetime as overdue', () => {
  const { series, columns } = certificateData({ lifetimeMs: 4 * 3_600_000, expired: 1, expiring: [2, 30, 400, 5_000] });
  expect(series.map(({ label, figure }) => `${label} ${figure}`)).toEqual(['Expired 1', 'Overdue 2', 'On time 5,430']);
  expect(columns.slice(0, 3).map(({ label }) => label)).toEqual(['Expired', 'Under 1 h left', '1 h to 2 h left']);
});
