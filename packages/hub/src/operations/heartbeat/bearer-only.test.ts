/** Heartbeats without a certificate, in the name of a host that has used mTLS. */
import { X509Certificate } from 'node:crypto';
import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, DAY_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { decideAuthMethodRule } from '../manage-access/decide-auth-method.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { showHost } from '../show-fleet/show-host.ts';

type Body = Partial<HeartbeatBody>;
const OTHER = 'BBBBBBBBBBBBBBBBBBBBBA';

let hub: TestHub;
let host: TestHost;
let certificate: X509Certificate;

beforeEach(async () => {
  hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token) } });
  host = await joinNew(hub, 'web-1');
  certificate = new X509Certificate(
    leafOf(await certify(hub, proofBody(hub, host, newRequest().csr, { use: 'client' }))).der,
  );
  await importToken(hub);
  await host.heartbeat(hub);
  await host.heartbeat(hub);
});

const overMtls = (body: Body = {}) => host.heartbeat(hub, { certificate, body });
const withBearer = (body: Body = {}) => host.heartbeat(hub, { body });
const start = () => rotateSecret(hub, { secret: 'fleet', auto: 'all' });

function serviceAccepts(...accepts: number[]): Body {
  const { revision = 0 } = host.tokens.get('fleet') ?? {};
  const probe = { secret: 'fleet', revision, accepts, refuses: [], randomRefused: true, at: new Date(0).toISOString() };
  return { services: [{ name: 'api', secret: 'fleet', probe, usage: null }] };
}

/** Runs the rotation job, and returns the phase and its blockers. */
async function step(): Promise<string> {
  do await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
  const { rotation, blockers } = await showRotation(hub, 'fleet');
  return [rotation.phase, ...blockers.map(({ who, code }) => `${who} ${code}`)].join(', ');
}

it.each<[string, number, () => Body]>([
  ['as another instance', 0, () => ({ instance: OTHER })],
  ['as the agent’s instance, with a high seq', 0, () => ({ seq: 1e9 })],
  ['after the host went offline and its certificate expired', 2 * DAY_MS, () => ({ instance: OTHER })],
])('a forged probe result does not switch callers: %s', async (_how, waitMs, sender) => {
  await start();
  await overMtls();
  await overMtls(serviceAccepts(1));
  await hub.wall.advance(waitMs);
  await withBearer({ ...serviceAccepts(1, 2), ...sender() });
  expect(await step()).toMatch(/^accept, .*web-1\/api/);
  await overMtls(serviceAccepts(1, 2));
  expect(await step()).toMatch(/^switch/);
});

it.each([0, MINUTE_MS])('records no claim and grants no lease, %i ms after the agent’s heartbeat', async (waitMs) => {
  await overMtls();
  await hub.wall.advance(waitMs);
  const claims: Body = {
    agent: { version: '9.9.9' },
    bundle: 'other',
    nextSpki: 'other',
    reloading: true,
    upgrade: { rollout: 'r', problem: 'p' },
    leaseHolder: OTHER,
    listener: { address: '127.0.0.1:1', open: true },
    scan: { id: 1, copies: [], more: 0, unread: 0, skipped: [], isComplete: true },
  };
  const recorded = () => {
    const entry = hub.registry.get('web-1');
    if (entry === undefined) throw new Error('the host is missing');
    const { agentVersion, bundleId, nextSpki, isReloading, upgrade, incarnation } = entry;
    const reports = [hub.reports.of('web-1', incarnation), hub.scans.of(entry)];
    return [agentVersion, bundleId, nextSpki, isReloading, upgrade, ...reports].map((value) => JSON.stringify(value));
  };
  const before = recorded();
  expect(await withBearer({ ...claims, instance: OTHER })).not.toHaveProperty('lease');
  expect(recorded()).toEqual(before);
  expect(await overMtls(claims)).toHaveProperty('lease');
  expect(recorded().filter((value, index) => value === before[index])).toEqual([]);
});

it.each<[string, () => Promise<unknown>]>([
  ['it presents a certificate', () => overMtls()],
  [
    'an operator denies mTLS for it',
    () =>
      decideAuthMethodRule(hub, 'mtls', { isAccepted: false, reason: 'test', host: 'web-1' }, operator).then(() =>
        withBearer(),
      ),
  ],
])('a host that falls back to its bearer gets deliveries, and blocks with a reason until %s', async (_what, repair) => {
  const canary = await joinNew(hub, 'web-2');
  await overMtls();
  await start();
  await hub.wall.advance(MINUTE_MS);
  host.newInstance();
  expect(await withBearer()).toMatchObject({ certify: true, deliveries: [{ secret: 'fleet' }] });
  for (let round = 0; round < 6; round += 1) {
    await canary.heartbeat(hub);
    await withBearer();
    await step();
  }
  expect(host.tokens.get('fleet')?.send).toBe(2);
  expect((await showHost(hub, 'web-1')).host).toMatchObject({ fresh: true, authMethod: 'host-token' });
  expect(await step()).toBe('switch, web-1 certificate_not_presented');
  await repair();
  expect(await step()).toMatch(/^observe/);
});

it('another replica requires the certificate too', async () => {
  await overMtls();
  await hub.liveness.writeChanges();
  const other = await hub.replica('b');
  await host.heartbeat(other, { body: { ...serviceAccepts(1), instance: OTHER } });
  expect(other.reports.of('web-1', 1).services).toEqual([]);
  await host.heartbeat(other, { certificate, body: serviceAccepts(1) });
  expect(other.reports.of('web-1', 1).services).toHaveLength(1);
});

it('an attacker who became the current instance before the host used mTLS does not stay it', async () => {
  for (let seq = 1; seq <= 6; seq += 1) {
    await withBearer({ ...serviceAccepts(1, 2), instance: OTHER, seq });
    await overMtls(serviceAccepts(1));
    await hub.wall.advance(10_000);
  }
  expect(hub.reports.of('web-1', 1).services).toMatchObject([{ probe: { accepts: [1] } }]);
});
