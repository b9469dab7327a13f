import { parseReceivers } from '@rollcall/core/internal/webhook';
import type { ServiceReport, TokenFileReport } from '@rollcall/protocol';
import type { PreviewBody } from '@rollcall/protocol/internal/preview';
import { beforeEach, describe, expect, it } from 'vitest';
import type { WebhookPort } from '../../adapters/send-webhook.ts';
import { transact } from '../../database/transaction.ts';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, runFor } from '../../fleet/pools/pool.fixture.ts';
import type { TestHost } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { containHost } from '../../operations/contain/contain-host.ts';
import { addOperator } from '../../operations/manage-access/manage-operators.ts';
import { removeHost } from '../../operations/manage-hosts/end-host.ts';
import { issuePoolToken } from '../../operations/manage-pools/issue-pool-token.ts';
import { addPool } from '../../operations/manage-pools/manage-pools.ts';
import { changeParticipants } from '../../operations/manage-secrets/create-secret.ts';
import { previewChange } from '../../operations/manage-secrets/preview-change.ts';
import { withFaults } from '../../operations/manage-secrets/show-dependents.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { syncReplica } from '../../operations/replicate/sync-replica.ts';
import { importToken, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { writePolicy } from '../../operations/schedule/policies.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';
import { writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { changeVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { createOperatorTcp } from '../../server/operator-listener.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { createMetrics } from '../metrics/create-metrics.ts';
import { readScrape } from '../metrics/metrics.fixture.ts';
import { createWebhook, type Webhook } from '../webhook/webhook.ts';
import { checkHosts } from './host-checks.ts';
import type { HubStatus } from './hub-status.ts';

type State = 'healthy' | 'rejects' | 'open' | 'down' | 'full' | 'store' | 'silent';

let hub: TestHub;
let hosts: TestHost[];
let webhook: Webhook;
let metrics: () => Promise<string>;
const sent: unknown[] = [];

beforeEach(async () => {
  hub = await createTestHub();
  const token = await addWebPool(hub);
  hosts = [await joinWith(hub, token, 'web-1')];
  await hub.wall.advance(1_000);
  hosts.push(await joinWith(hub, token, 'web-2'));
  await importToken(hub, ['pool:web']);
  const post: WebhookPort['post'] = async ({ body }) => {
    sent.push(JSON.parse(body));
    return { status: 200, detail: '' };
  };
  webhook = createWebhook(
    hub,
    { read: () => parseReceivers('https://hook.invalid', true), post },
    new AbortController().signal,
  );
  metrics = createMetrics(hub, { version: '0', checks: async () => [], jobs: { states: () => [] }, certificates: [] });
  await report();
  await after(1);
  return () => hub.close();
});

async function report(...states: State[]): Promise<void> {
  for (const [at, host] of hosts.entries()) {
    const state = states[at] ?? 'healthy';
    if (state === 'silent') continue;
    const { revision = 0, accept = [] } = host.tokens.get('fleet') ?? {};
    const versions = accept.map(({ version }) => version);
    const [accepts, refuses] = state === 'rejects' ? [[], versions] : [versions, []];
    const of = { name: 'api', secret: 'fleet' };
    const probe = {
      secret: 'fleet',
      revision,
      accepts,
      refuses,
      randomRefused: state !== 'open',
      at: '2026-01-01T00:00:00Z',
    };
    const service: ServiceReport = {
      ...of,
      probe,
      usage: null,
      ...(state === 'down' && { problem: 'service_unreachable' }),
    };
    const file: TokenFileReport = { ...of, version: 1, revision, digest: null, state: 'reloaded' };
    const tokenFiles = [
      ...(state === 'full' ? [{ ...file, problem: 'token_file_disk_full' }] : []),
      ...(state === 'store' ? [{ ...file, name: 'ci', store: { uri: 'vault://secret/ci' } }] : []),
    ];
    await host.heartbeat(hub, { body: { services: [service], tokenFiles } });
  }
}

/** The events after the hosts have reported these states. */
async function after(minutes: number, ...states: State[]): Promise<unknown[]> {
  await hub.wall.advance(minutes * MINUTE_MS);
  await syncReplica(hub);
  await hub.registry.loadAll();
  await report(...states);
  await webhook.round();
  await webhook.settled();
  return sent.splice(0);
}

async function gauges(fault: string): Promise<unknown[]> {
  const { value } = readScrape(await metrics());
  return ['dependents_unhealthy', 'dependent_fault_seconds'].map((name) =>
    value(`rollcall_${name}{secret="fleet",fault="${fault}"}`),
  );
}

const listed = async () => (await withFaults(hub, [await showSecret(hub, hub.db, 'fleet')]))[0];

async function addIssuer(): Promise<void> {
  const order = { rotation: null, phase: null, everyMs: 10_000, failedRequest: null };
  const evidence = { ...order, kind: 'command' as const, accepts: [1], refuses: [], atMs: hub.clock.now() };
  await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'fleet', { host: 'web-1', evidence }));
}

it.each<[State, string, number, string]>([
  ['rejects', 'rejects_token', 1, 'service_problem'],
  ['open', 'accepts_any', 1, 'service_problem'],
  ['down', 'unreachable', 15, 'service_problem'],
  ['full', 'token_file', 15, 'token_file_problem'],
])('shows the state %s at once as %s, and announces it once after %d minutes', async (state, fault, minutes, flag) => {
  expect([await after(1, state, state), await gauges(fault)]).toEqual([[], [2, 0]]);
  expect((await listed())?.faults).toMatchObject([{ fault, hosts: ['web-1', 'web-2'] }]);
  expect(await showHost(hub, 'web-1')).toMatchObject({ host: { flags: [flag] }, dependents: [{ health: 'failing' }] });
  expect(await after(minutes - 0.5, state, state)).toEqual([]);
  expect(await after(0.5, state, state)).toMatchObject([{ type: 'dependent.unhealthy', data: { fault, count: 2 } }]);
  expect(await gauges(fault)).toEqual([2, minutes * 60]);
  expect([await after(90, state), await after(1), await gauges(fault)]).toEqual([[], [], [0, 0]]);
  expect((await listed())?.faults).toBeUndefined();
});

it('announces no rolling deployment', async () => {
  const steps: State[][] = [['down'], ['down', 'down'], ['healthy', 'down'], ['rejects']];
  for (const states of steps) expect(await after(10, ...states)).toEqual([]);
});

it('announces a fault again only if it was gone for an hour', async () => {
  const events: number[] = [];
  for (const healthyMinutes of [1, 10, 60]) {
    await after(1);
    await after(healthyMinutes);
    await after(1, 'rejects');
    events.push((await after(1, 'rejects')).length);
  }
  expect(events).toEqual([1, 0, 1]);
});

it('leaves a fault to the rotation that it blocks', async () => {
  await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
  const events: unknown[] = [];
  for (const minutes of [1, 1, 1, 20]) events.push(...(await after(minutes, 'rejects')));
  expect(events).toMatchObject([{ type: 'rotation.needs_operator', text: expect.stringContaining('web-1/api') }]);
});

describe('an unattended secret', () => {
  const owner = '@web <!channel>';
  beforeEach(async () => {
    await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true, owner }, operator));
  });

  it.each<[State, number]>([
    ['down', 15],
    ['full', 15],
    ['rejects', 1],
  ])('tells its owner once of the state %s, after %d minutes', async (state, minutes) => {
    await rotateSecret(hub, { secret: 'fleet', auto: 'all' });
    await after(0, state);
    expect([await after(0, state), await after(minutes - 0.5, state)]).toEqual([[], []]);
    const text = expect.stringMatching(/^[^<]*web-1\/api[^<]* Owner: `@web [^<]*$/);
    expect(await after(0.5, state)).toMatchObject([{ text, data: { owner } }]);
    expect([await after(20, state), await after(90, state)]).toEqual([[], []]);
  });

  it('gives a fault no time to heal after a leak', async () => {
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + 60 * MINUTE_MS });
    await after(0, 'rejects');
    await after(0, 'rejects');
    expect(await after(1, 'rejects')).toMatchObject([{ data: { reason: 'blocked' } }]);
  });
});

it('announces the store of an expired host, but not its service', async () => {
  await after(1, 'store');
  await runFor(hub, 2 * EXPIRE_AFTER_MS, () => report('silent'));
  expect(await preview({ removePool: 'web' })).toEqual(['web-1/api', 'web-1/ci']);
  expect([await after(1, 'silent'), await after(15, 'silent')]).toMatchObject([
    [],
    [{ data: { fault: 'orphaned', items: [{ who: 'web-1/ci', code: 'store_orphaned' }] } }],
  ]);
});

it('reports an issuer whose host is gone under its earlier names, once', async () => {
  await addIssuer();
  await removeHost(hub, 'web-1', operator);
  expect((await listed())?.issuer?.problem).toContain('rollcall secret issuer fleet');
  expect(readScrape(await metrics()).value('rollcall_issuer_silent{secret="fleet"}')).toBe(1);
  await after(1, 'silent');
  expect(await after(20, 'silent')).toMatchObject([{ data: { items: [{ code: 'issuer_silent' }] } }]);
});

it('reports a compromised host until no item needs a person', async () => {
  const gauge = async (): Promise<unknown> => readScrape(await metrics()).value('rollcall_hosts_compromised');
  expect(await checkHosts(hub)).toEqual([]);
  await containHost(hub, 'web-2', {}, operator);
  expect(await checkHosts(hub)).toMatchObject([{ detail: expect.stringContaining('pool-token:web') }]);
  await after(1, 'healthy', 'silent');
  expect(await after(1, 'healthy', 'silent')).toContainEqual(expect.objectContaining({ type: 'host.compromised' }));
  expect(await gauge()).toBe(1);
  await issuePoolToken(hub, 'web', {}, operator);
  expect(await gauge()).toBe(0);
});

async function preview(body: PreviewBody): Promise<string[]> {
  return (await previewChange(hub, body)).map(({ host, name }) => `${host}/${name}`).sort();
}

describe('the preview of a change', () => {
  const secret = 'fleet';

  it('names only what the change affects', async () => {
    await changeParticipants(hub, secret, { add: ['web-2'] }, operator);
    await changeVerifiers(
      hub,
      secret,
      { add: { name: 'pay', url: 'https://pay.example/', header: 'X-Token' } },
      operator,
    );
    await runFor(hub, 1.5 * MINUTE_MS, () => report('healthy', 'silent'));
    await addIssuer();
    const both = ['web-1', 'web-2'];
    const cases: [PreviewBody, string[]][] = [
      [{ unassign: { secret, participants: ['pool:web'] } }, ['web-1/api']],
      [{ unassign: { secret, participants: ['web-2'] } }, []],
      [{ unassign: { secret: 'unknown', participants: ['all'] } }, []],
      [{ moveHosts: { pool: 'db', add: both, remove: [] } }, ['web-1/api']],
      [{ moveHosts: { pool: 'web', add: [], remove: both } }, ['web-1/api']],
      [{ moveHosts: { pool: 'web', add: both, remove: [] } }, []],
      [{ hosts: ['web-2', 'unknown'] }, ['web-2/api']],
      [{ rejoin: 'web-1' }, ['web-1/api', 'web-1/issuer']],
      [{ rejoin: 'web-2' }, []],
      [{ expirePool: 'web' }, ['web-2/api']],
      [{ setIssuer: { secret, host: 'web-2' } }, ['web-1/issuer']],
      [{ setIssuer: { secret, host: 'web-1' } }, []],
      [{ removeVerifier: { secret, name: 'pay' } }, ['null/verifier:pay']],
      [{ endVersion: { secret, version: 1 } }, ['web-1/api', 'web-2/api']],
      [{ endVersion: { secret, version: 2 } }, []],
      [{ deleteSecret: secret }, ['null/verifier:pay', 'web-1/api', 'web-1/issuer', 'web-2/api']],
    ];
    for (const [body, names] of cases) expect([body, await preview(body)]).toEqual([body, names]);
  });

  it('shows a limited operator only its own pools', async () => {
    await addPool(hub, 'db', {}, operator);
    const app = createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);
    const ask = async (pool: string): Promise<unknown> => {
      const { token } = await addOperator(hub, pool, 'operator', operator, { pools: [pool], secrets: [] });
      const request = { headers: { authorization: `Bearer ${token}` }, payload: { hosts: ['web-1'] } };
      return (await app.inject({ method: 'POST', url: '/v1/dependents/preview', ...request })).json();
    };
    expect([await ask('web'), await ask('db')]).toMatchObject([{ dependents: [{ name: 'api' }] }, { dependents: [] }]);
  });
});
