/** `@rollcall/client` against a real hub and agent. The tests run in order. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { AgentClient, type FleetEvent, HubClient, type Lease } from '@rollcall/client';
import { limits } from '@rollcall/core/limits';
import type { OperatorToken } from '@rollcall/protocol';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Child } from './harness/child.ts';
import { freePort } from './harness/fleet.ts';
import { succeed } from './harness/operations.ts';
import { useFleet } from './harness/use-fleet.ts';

const address = `127.0.0.1:${await freePort()}`;
const fleet = useFleet({
  hubFlags: ['--operators', address, '--heartbeat', '200ms'],
  hubEnv: { ROLLCALL_LEASE_TIMEOUT: '2s' },
});
const events: FleetEvent[] = [];
let hub: HubClient;
let agent: AgentClient;
let agentProcess: Child;
let following: Promise<unknown>;

const nextEvent = (matches: (event: FleetEvent) => boolean) =>
  fleet().waitUntil('the event arrives', () => events.find(matches));

beforeAll(async () => {
  const at = fleet();
  const { token } = await at.ask<OperatorToken>('POST', '/v1/operators', { name: 'plane', role: 'control-plane' });
  const hubRootFile = at.write('hub-root.json', readFileSync(at.files.hubRoot));
  hub = new HubClient({ url: `https://${address}`, tokenFile: at.write('token', `${token}\n`), hubRootFile });
  agent = new AgentClient({ socket: join(at.stateOf('web-1'), 'agent.sock') });
  agentProcess = await at.joinAgent('web-1');
  following = Array.fromAsync(hub.events(), (event) => events.push(event));
  await nextEvent(({ type }) => type === 'synced');
  await at.waitUntil('the host has a lease', async () => (await agent.getLease()).state === 'held');
});

afterAll(async () => {
  hub.close();
  await following;
});

it('carries an inventory from the host to the control plane, within its ceilings', async () => {
  await fleet().ask('PUT', '/v1/hosts/web-1/ceilings', { ceilings: { slots: 4 } });
  await agent.setInventory({ capacity: { slots: 99 }, attributes: { zone: 'Zürich' } });
  const inventory = { capacity: { slots: 4 }, clamped: { slots: 99 }, attributes: { zone: 'Zürich' } };
  expect(await nextEvent((event) => event.type === 'host' && event.host.inventory !== null)).toMatchObject({
    host: { inventory },
  });
  expect(await hub.getHost('web-1')).toMatchObject({ liveness: 'fresh', authFailing: false, inventory });
});

it('rejects with the codes of hub and agent', async () => {
  await expect(hub.getHost('web-2')).rejects.toMatchObject({ code: 'host_unknown', status: 404 });
  await expect(hub.getHost('web-1?x')).rejects.toMatchObject({ code: 'malformed_host_id' });
  await expect(agent.setInventory({ capacity: { slots: -1 }, attributes: {} })).rejects.toMatchObject({
    code: 'inventory_invalid',
    status: 400,
  });
});

it('queues more calls than the hub allows connections', async () => {
  const calls = Array.from({ length: limits.operatorConnectionsPerNetwork + 1 }, () => hub.getHost('web-1'));
  expect(new Set((await Promise.all(calls)).map(({ id }) => id))).toEqual(new Set(['web-1']));
});

it('reports the loss of a lease without the agent, and the new number after a reclaim', async () => {
  const leases = agent.watchLease();
  const next = async (state: Lease['state']): Promise<Lease> => {
    const lease = (await leases.next()).value as Lease;
    return lease.state === state ? lease : next(state);
  };
  const before = await next('held');
  await agentProcess.kill('SIGKILL');
  await expect(agent.getLease()).rejects.toMatchObject({ code: 'unreachable' });
  await next('lost');
  const { fencingNumber } = await fleet().waitUntil('the reclaim succeeds', () => hub.reclaim('web-1'), {
    refusals: ['lease_not_expired'],
  });
  expect(fencingNumber).toBeGreaterThan(before.fencingNumber as number);
  fleet().startAgent('web-1');
  expect(await next('held')).toMatchObject({ fencingNumber });
});

it('lists all pages', async () => {
  const hosts = Array.from({ length: limits.hostsPerPage }, (_, n) => ({ host: `idle-${n}` }));
  await fleet().ask('POST', '/v1/host-imports', { hosts, dryRun: false });
  expect(await hub.listHosts()).toHaveLength(hosts.length + 1);
  expect(await hub.listHosts({ fresh: true })).toMatchObject([{ id: 'web-1' }]);
});

it('uses a rotated token as soon as it is in the file', async () => {
  const { token } = await fleet().ask<OperatorToken>('POST', '/v1/operators/plane/rotate-token');
  await expect(hub.getHost('web-1')).rejects.toMatchObject({ code: 'unauthenticated' });
  fleet().write('token', token);
  expect(await hub.getHost('web-1')).toMatchObject({ id: 'web-1' });
});

it('resumes events after the hub has rotated its keys and restarted', async () => {
  const at = fleet();
  const [publicKey = ''] = /\w{64}(?=\n$)/.exec(await succeed(at, 'hub-key', 'request')) ?? [];
  const signature = await succeed(at, 'hub-key', 'sign', publicKey, '--root-key-file', at.files.offlineKey);
  await succeed(at, 'hub-key', 'rotate', signature.trim(), '--now');
  events.length = 0;
  await at.hub().kill('SIGKILL');
  await nextEvent((event) => event.type === 'disconnected' && event.error.code === 'unreachable');
  events.length = 0;
  await at.startHub();
  await nextEvent(({ type }) => type === 'synced');
  expect(events.filter(({ type }) => type === 'removed')).toEqual([]);
  expect(await hub.getHost('web-1')).toMatchObject({ id: 'web-1' });
});
