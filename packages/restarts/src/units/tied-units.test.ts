import type { Properties } from '@rollcall/core/internal/units';
import { expect, it } from 'vitest';
import { findTiedUnits } from './tied-units.ts';

const running = { ActiveState: 'active', SubState: 'running', Type: 'simple' };

async function find(units: Record<string, Properties>, known: string[] = [], unit = 'app.service') {
  const tied = await findTiedUnits({ show: async (name) => units[name] }, unit, units[unit] ?? {}, known);
  return tied && [...tied.keys()].toSorted();
}

it('finds the units that depend on a unit, also through a target and in a cycle', async () => {
  const units = {
    'app.service': { ...running, RequiredBy: 'proxy.service', BoundBy: 'sidecar.service', ConsistsOf: 'all.target' },
    'proxy.service': { ...running, RequiredBy: 'app.service' },
    'sidecar.service': running,
    'all.target': { ActiveState: 'active', ConsistsOf: 'worker.service' },
    'worker.service': { ...running, WantedBy: 'other.service' },
    'other.service': running,
  };
  expect(await find(units)).toEqual(['all.target', 'proxy.service', 'sidecar.service', 'worker.service']);
});

it('leaves out a job, a stopped unit, and what depends only on the stopped unit', async () => {
  const units = {
    'app.service': { ...running, RequiredBy: 'backup.service proxy.service' },
    'backup.service': { ActiveState: 'activating', Type: 'oneshot' },
    'proxy.service': { ActiveState: 'inactive', RequiredBy: 'edge.service' },
    'edge.service': running,
  };
  expect(await find(units)).toEqual([]);
  expect(await find({ ...units, 'proxy.service': { ...running, RequiredBy: 'edge.service' } })).toEqual([
    'edge.service',
    'proxy.service',
  ]);
});

it('keeps reporting a known member of the group after it has failed', async () => {
  const units = { 'app.service': running, 'proxy.service': { ActiveState: 'failed' } };
  expect(await find(units, ['proxy.service'])).toEqual(['proxy.service']);
});

it.each(['masked', 'not-found'])('leaves out a known member that is %s', async (LoadState) => {
  const units = { 'app.service': running, 'proxy.service': { ActiveState: 'failed', LoadState } };
  expect(await find(units, ['proxy.service'])).toEqual([]);
});

it('returns no group if systemd does not answer for one member', async () => {
  expect(await find({ 'app.service': { ...running, RequiredBy: 'proxy.service' } })).toBeUndefined();
});

it("looks for the dependents of a user's unit among the units of that user", async () => {
  const units = {
    'user:ann:app.service': { ...running, RequiredBy: 'proxy.service' },
    'user:ann:proxy.service': running,
    'proxy.service': running,
  };
  expect(await find(units, [], 'user:ann:app.service')).toEqual(['user:ann:proxy.service']);
});
