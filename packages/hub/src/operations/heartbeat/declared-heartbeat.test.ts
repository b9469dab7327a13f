/** Heartbeats with only a shared token, which can name any host. */
import { encodeBase64url } from '@rollcall/core/bytes';
import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { addExisting, heartbeatBody, joinNew, requestWith } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../join/add-host.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../rotate/rotation.fixture.ts';
import { listHosts } from '../show-fleet/show-host.ts';
import { receiveHeartbeat } from './heartbeat.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
  await importToken(hub, ['caller:old']);
});

async function heartbeatAs(host: string, changes: Partial<HeartbeatBody> = {}, token = OLD_TOKEN) {
  const request = requestWith(['X-Node-Token', token, 'X-Rollcall-Host', host]);
  const answer = await receiveHeartbeat(hub, request, async () => ({ ...heartbeatBody(hub), ...changes }));
  return JSON.parse(answer) as { pin: { state: string }; deliveries: unknown[] };
}

const rowOf = async (id: string) => (await listHosts(hub)).hosts.find((row) => row.id === id);

it('updates the liveness of a host that has only used a shared token, and shows the auth method', async () => {
  await addExisting(hub, 'old-1');
  expect(await rowOf('old-1')).toMatchObject({ fresh: false, authMethod: null });
  expect(await heartbeatAs('old-1')).toMatchObject({ pin: { state: 'none' }, deliveries: [] });
  expect(await rowOf('old-1')).toMatchObject({ fresh: true, authMethod: 'shared-token', flags: [] });
  expect(await codeOf(heartbeatAs('old-1', {}, `${OLD_TOKEN}x`))).toBe('unauthenticated');
});

it('counts and flags a shared-token heartbeat for a host that has used a host token, but does not apply it', async () => {
  const host = await joinNew(hub, 'agent-7');
  const before = { ...(await rowOf('agent-7')) };
  await hub.wall.advance(120_000);
  expect((await rowOf('agent-7'))?.fresh).toBe(false);
  await heartbeatAs('agent-7', { hostKey: { suite: 'x25519', public: encodeBase64url(new Uint8Array(32).fill(9)) } });
  expect(await rowOf('agent-7')).toMatchObject({
    fresh: false,
    lastSeenAt: before.lastSeenAt,
    authMethod: before.authMethod,
    pin: before.pin,
    pending: false,
    flags: expect.arrayContaining(['weaker_credential_seen']),
  });
  expect(hub.counts.read('instances').get('weaker_credential')).toBe(1);
  await host.heartbeat(hub);
  expect((await rowOf('agent-7'))?.fresh).toBe(true);
});

it('does not change invited or unknown hosts, and must name the same host in its body', async () => {
  await addHost(hub, { host: 'new-1' }, operator);
  await heartbeatAs('new-1');
  expect(await rowOf('new-1')).toMatchObject({ status: 'invited', fresh: false, authMethod: null });
  expect(await heartbeatAs('unknown-host')).toMatchObject({ deliveries: [] });
  expect(await codeOf(heartbeatAs('new-1', { host: 'agent-7' }))).toBe('host_mismatch');
  expect(await codeOf(heartbeatAs('new-1', { host: 'new-1' }))).toBe('done');
});

it('is shown as a use by an unproven host, unless a host token comes with it', async () => {
  const host = await joinNew(hub, 'agent-7');
  // Reports of listeners are stored during a rotation.
  await rotateSecret(hub, { secret: 'fleet' });
  const sources = () => hub.evidence.watch('fleet', 1).sources.map(({ host: name, proven }) => [name, proven]);
  await heartbeatAs('agent-8');
  expect(sources()).toEqual([['agent-8', undefined]]);
  const sample = {
    at: heartbeatBody(hub).sentAt,
    address: '192.0.2.7',
    userAgent: 'x',
    route: '/',
    host: 'agent-9',
    version: 1,
  };
  const lie = { ...sample, proven: true };
  const tokens = [{ secret: 'fleet', counter: 'A'.repeat(22), uses: [{ version: 1, count: 1 }], samples: [lie] }];
  await host.heartbeat(hub, { tokens: [OLD_TOKEN], body: { tokens } });
  expect(sources()).toEqual([
    ['agent-7', true],
    ['agent-8', undefined],
  ]);
  const [said] = hub.evidence.of('agent-7', 'fleet', 1)?.sources ?? [];
  expect(said).toMatchObject({ host: 'agent-9', address: '192.0.2.7' });
  expect(said).not.toHaveProperty('proven');
});
