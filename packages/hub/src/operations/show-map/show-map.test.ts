import type { ServiceReport } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { addExisting, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, MINUTE_MS, type TestHub } from '../../hub.fixture.ts';
import { writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { showMap } from './show-map.ts';

const heartbeatMs = 10_000;
let hub: TestHub;
let web: TestHost;

beforeEach(async () => {
  hub = await createTestHub({ settings: { heartbeatMs }, ask: { replica: (token) => probeHub(hub, token) } });
  web = await joinNew(hub, 'web-1');
  await importToken(hub);
});

/** `shop` follows its host, and `nightly` always sends version 1. */
function api(): ServiceReport {
  const { revision = 0, accept = [], send } = web.tokens.get('fleet') ?? {};
  const secret = 'fleet';
  const at = new Date(hub.wall.now()).toISOString();
  const accepts = accept.map(({ version }) => version);
  const samples = Object.entries({ shop: send ?? 1, nightly: 1 }).map(([userAgent, version]) => ({
    at,
    address: '10.0.0.7',
    userAgent,
    route: '/',
    host: null,
    version,
  }));
  const usage = {
    secret,
    counter: 'A'.repeat(22),
    uses: accepts.map((version) => ({ version, count: web.seq })),
    samples,
  };
  return { name: 'api', secret, probe: { secret, revision, accepts, refuses: [], randomRefused: true, at }, usage };
}

async function rounds(times: number, changes: Partial<ServiceReport> = {}): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    await web.heartbeat(hub, { body: { services: [{ ...api(), ...changes }] } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

async function lines(secret = 'fleet'): Promise<string[]> {
  const { nodes } = await showMap(hub, secret);
  return nodes.map(({ name, shares, state, calls }) =>
    [
      `${name} [${shares.map(({ versions }) => versions.join()).join('|')}] ${state}`,
      ...calls.map((id) => nodes.find((node) => node.id === id)?.name),
    ].join(' > '),
  );
}

it('follows a rotation with the same nodes, and marks the forgotten job', async () => {
  const ids = async () => (await showMap(hub, 'fleet')).nodes.map(({ id }) => id);
  web.copies = [{ secret: 'fleet', version: 1, place: '/etc/cron.d/nightly' }];
  await rounds(2);
  const before = await ids();
  const copy = '/etc/cron.d/nightly [1] warn';
  expect(await lines()).toEqual(['nightly [1] ordinary > api', 'shop [1] ordinary > api', 'api [1] ordinary', copy]);
  await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable' });
  for (let round = 0; round < 8; round += 1) {
    expect(await ids()).toEqual(before);
    await rounds(1);
  }
  expect(await lines()).toEqual(['nightly [1] warn > api', 'shop [2] ordinary > api', 'api [1,2] ordinary', copy]);
});

it('shows missing usage reports, scans and heartbeats as unseen', async () => {
  web = await joinNew(hub, 'web-2');
  await rounds(5, { usage: null });
  expect(await lines()).toEqual(
    expect.arrayContaining(['Unknown callers [] unseen > api', 'api [1] ordinary', 'Rollcall agent [] unseen']),
  );
  await addExisting(hub, 'web-3');
  await hub.wall.advance(5 * MINUTE_MS);
  expect(await lines()).toEqual(expect.arrayContaining(['api [1] unseen', 'Unknown copies [] unseen']));
});

it.each([
  ['postgres', [], ['shop [1] ordinary > PostgreSQL', 'PostgreSQL [1] ordinary']],
  [
    'redis',
    [{ code: 'logins_unseen' as const }],
    ['shop [1] ordinary > Redis', 'Unknown callers [] unseen > Redis', 'Redis [1] ordinary'],
  ],
])('shows the sessions at a %s issuer', async (kind, gaps, expected) => {
  const atMs = hub.clock.now();
  const callers = [{ version: 1, address: '10.0.0.7', userAgent: 'shop', serial: 1, open: 1, isLatest: true, atMs }];
  const usage = { session: 'a', delayMs: 0, gaps, callers, sinceMs: atMs, untilMs: atMs };
  const evidence = {
    kind,
    accepts: [1],
    refuses: [],
    rotation: null,
    phase: null,
    everyMs: MINUTE_MS,
    atMs,
    failedRequest: null,
    usage,
  };
  await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'fleet', { host: 'web-1', evidence }));
  expect((await lines()).slice(0, -1)).toEqual(expected);
});

it('shows the agents as the callers of the master key', async () => {
  for (const id of ['web-2', 'web-3']) await joinNew(hub, id);
  await rotateSecret(hub);
  await rounds(3);
  expect(await lines('master')).toEqual([
    'Rollcall agent [1|2] ordinary > Rollcall hub',
    'Rollcall hub [1,2] ordinary',
  ]);
});

it('refuses an unknown secret', async () => {
  expect(await codeOf(showMap(hub, 'other'))).toBe('secret_unknown');
});
