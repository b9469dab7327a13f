import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Chart } from '@rollcall/core/internal/chart';
import type { FleetFile } from '@rollcall/core/internal/fleet-file';
import { ed25519PublicKey, encodeHubRootFile } from '@rollcall/core/keys';
import { PlatformError } from '@rollcall/platforms/secret-store';
import { beforeEach, expect, it } from 'vitest';
import { chartPaths, hubPaths } from '../../adapters/hub-paths.ts';
import type { OwnCluster } from '../../adapters/own-cluster.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { completeFile } from '../apply/complete-file.ts';
import { planSetup } from '../apply/plan-setup.ts';
import { exportSetup } from '../apply/read-setup.ts';
import { addPool, setPool } from '../manage-pools/manage-pools.ts';
import { changeParticipants } from '../manage-secrets/create-secret.ts';
import { type ChartJob, followChart } from './follow-chart.ts';

const ISSUER = 'https://cluster.example';
const bare: Chart = {
  namespace: 'ops',
  name: 'hub',
  kekSecret: 'kek',
  createsKek: true,
  restores: false,
  rootNamespaces: ['ops', 'shop'],
  hasFleet: false,
};
const claims = [{ claim: 'sub', values: ['system:serviceaccount:ops:agent'] }];
const chart: Chart = { ...bare, hasFleet: true, agentPool: 'own', pool: { jwt: { platform: 'kubernetes', claims } } };
const api = { generate: true, used_by: ['pool:own'] };

let hub: TestHub;
let maps: Map<string, Readonly<Record<string, string>>>;

beforeEach(async () => {
  hub = await createTestHub();
  await hub.replicas.renew();
  maps = new Map();
  return () => hub.close();
});

/** The first round of a new job, as after a restart. */
async function follow(fleet: object, other: Partial<OwnCluster> = {}): Promise<ChartJob> {
  maps.set('ops/hub', {
    'chart.json': JSON.stringify(other.chart ?? chart),
    'fleet.yaml': JSON.stringify({ version: 1, ...fleet }),
  });
  const used: Partial<OwnCluster> = {
    chart,
    issuer: async () => ISSUER,
    readMap: async (namespace, name) => maps.get(`${namespace}/${name}`),
    writeMap: async (namespace, name, data) => void maps.set(`${namespace}/${name}`, data),
  };
  hub.cluster = { ...used, ...other } as OwnCluster;
  const job = followChart(hub, hub.cluster, hubPaths(dirname(hub.file)));
  await job.round();
  return job;
}

const setup = (): Promise<FleetFile> => exportSetup(hub, undefined);
const problemOf = (job: ChartJob): string | undefined => job.checks().find(({ ok }) => !ok)?.hint;

it.each([
  [{ ...api, polcy: {} }, 'secrets.bad.polcy: unknown'],
  [{ ...api, used_by: ['pool:none'] }, 'unknown pool none'],
  [{ used_by: ['all'] }, '--import bad=-'],
  [null, 'secrets.bad'],
  ['text', 'secrets.bad'],
])('applies nothing of a file with %j, but lets the agent join', async (bad, problem) => {
  expect(problemOf(await follow({ secrets: { api, bad } }))).toContain(problem);
  const { secrets, pools } = await setup();
  expect([secrets, pools?.['own']?.jwt?.issuer, maps.has('ops/hub-root')]).toEqual([{}, ISSUER, true]);
  expect(problemOf(await follow({ secrets: { api } }))).toBeUndefined();
  expect((await setup()).secrets).toMatchObject({ api: { used_by: ['pool:own'] } });
});

it('does not undo a revocation at a restart, or restore a revoked JWT rule when the fleet file changes', async () => {
  await follow({ secrets: { api } });
  await setPool(hub, 'own', { jwt: null }, operator);
  await changeParticipants(hub, 'api', { remove: ['pool:own'] }, operator);
  await follow({ secrets: { api } });
  expect((await setup()).secrets?.['api']?.used_by).toEqual([]);
  await follow({ secrets: { api }, pools: { other: {} } });
  const { secrets, pools } = await setup();
  expect([secrets?.['api']?.used_by, pools?.['own']?.jwt]).toEqual([['pool:own'], undefined]);
});

it.each([
  [['sub', 'pod_uid'], false],
  [['node', 'node_uid'], true],
])('with the new instance claims %j, declares a revoked rule again: %s', async (instance_claims, hasRule) => {
  await follow({});
  await setPool(hub, 'own', { jwt: null }, operator);
  await follow({}, { chart: { ...chart, pool: { jwt: { platform: 'kubernetes', claims, instance_claims } } } });
  expect((await setup()).pools?.['own']?.jwt !== undefined).toBe(hasRule);
});

it('leaves a pool that an operator has added', async () => {
  await addPool(hub, 'own', { jwt: { issuer: 'https://other.example', claims, instanceClaims: ['sub'] } }, operator);
  await follow({});
  expect((await setup()).pools?.['own']?.jwt?.issuer).toBe('https://other.example');
});

it('only reminds of entries that the file omits, and excludes the pool of the chart from a prune', async () => {
  await follow({ pools: { old: {} }, secrets: { api: { ...api, used_by: ['pool:own', 'pool:old'] } } });
  expect((await follow({ secrets: { api } })).reminders().join()).toMatch(/used_by\.pool:old.*--prune/);
  const admin = { ...operator, role: 'admin' } as const;
  const body = await completeFile(hub, { file: { version: 1, pools: {}, secrets: { api } }, prune: true }, admin);
  const { changes } = await planSetup(hub, body, admin);
  expect(changes.map(({ path }) => path.join('.')).sort()).toEqual(['pools.old', 'secrets.api.used_by.pool:old']);
});

it('deletes its copy of the fleet file when the new file is invalid', async () => {
  const { fleetCopy } = chartPaths(hubPaths(dirname(hub.file)));
  await follow({ secrets: { api } });
  expect(existsSync(fleetCopy)).toBe(true);
  await follow({ secret: { api } });
  expect(existsSync(fleetCopy)).toBe(false);
});

it('updates its own root, and leaves that of another hub', async () => {
  const rootWith = (change: object): Record<string, string> => ({
    'hub-root.json': encodeHubRootFile({ ...hub.identity.hubTrust, ...change }),
  });
  const foreign = rootWith({ root: ed25519PublicKey(new Uint8Array(32).fill(7)) });
  maps.set('ops/hub-root', rootWith({ hubs: ['https://earlier.example'] })).set('shop/hub-root', foreign);
  expect(problemOf(await follow({}))).toContain('kubectl delete configmap -n shop hub-root');
  expect([maps.get('ops/hub-root'), maps.get('shop/hub-root')]).toEqual([rootWith({}), foreign]);
});

it('only shows the result of the leader on another replica', async () => {
  const problem = problemOf(await follow({ secret: {} }));
  hub.replicas.lead = () => undefined;
  expect(problemOf(await follow({ secrets: { api } }))).toBe(problem ?? 'a problem');
  expect((await setup()).secrets).toEqual({});
});

it('needs the API server only for values that declare something', async () => {
  const readMap = (): Promise<never> => Promise.reject(new PlatformError('unreachable', 'ETIMEDOUT'));
  expect(problemOf(await follow({}, { readMap }))).toContain('ETIMEDOUT');
  expect(problemOf(await follow({}, { readMap, chart: bare }))).toBeUndefined();
});
