import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, it, vi } from 'vitest';
import { encodeFrame, readFrames } from '../shared/frames.ts';
import { responseTo } from '../shared/http.ts';
import { CALL_TIMEOUT_MS } from './daemons.ts';
import { EXPIRED, held, hostRow } from './hub.fixture.ts';
import { startPlane } from './plane.fixture.ts';
import { sweep, watch } from './watch.ts';

async function withSandbox() {
  const cloud = await startPlane();
  const host = await cloud.addHost('a');
  const sandbox = await cloud.create();
  const path = `/sandboxes/${sandbox.id}`;
  async function exec(...command: string[]) {
    const request = cloud.open('POST', `${path}/exec`);
    request.write(encodeFrame('start', { command }));
    return { request, frames: readFrames(await responseTo(request)) };
  }
  const announce = (changes: Parameters<typeof cloud.hub.change>[1]) =>
    watch(cloud.plane, [{ type: 'host', host: cloud.hub.change('a', changes), changed: ['lease'] }]);
  return { ...cloud, host, sandbox, path, exec, announce };
}

describe('sandboxes', () => {
  it('pauses, resumes, forks on the same host, and deletes', async () => {
    const { call, open, path, host, addHost } = await withSandbox();
    await addHost('emptier', 9);
    await text(await responseTo(open('PUT', `${path}/files?path=a%20b`).end('hello')));
    expect(await call('POST', `${path}/pause`)).toMatchObject({ state: 'paused' });
    expect(await call('POST', `${path}/resume`)).toMatchObject({ state: 'running' });
    const fork = await call('POST', `${path}/fork`);
    expect(await text(await responseTo(open('GET', `/sandboxes/${fork.id}/files?path=a%20b`).end()))).toBe('hello');
    await call('DELETE', path);
    await expect(call('GET', path)).rejects.toMatchObject({ code: 'not_found' });
    expect(await host.daemon.runtime.list()).toEqual({ sandboxes: [fork.id], snapshots: [] });
  });

  it('drains a host', async () => {
    const { call, create } = await withSandbox();
    await call('PUT', '/draining', { host: 'a', draining: true });
    await expect(create()).rejects.toMatchObject({ details: { hosts: { draining: 1 } } });
    expect(await call('GET', '/hosts')).toMatchObject({ hosts: [{ id: 'a', status: 'draining' }] });
  });

  it('uses a new id on the next host after a lost response, and the first host cleans up', async () => {
    const { addHost, create } = await startPlane();
    const a = await addHost('a');
    const b = await addHost('b');
    const start = a.daemon.create.bind(a.daemon);
    a.daemon.create = (id, spec) => start(id, spec).finally(() => a.server.closeAllConnections());
    const { id } = await create();
    expect([await a.sandboxes(), await b.sandboxes()]).toEqual([[expect.not.stringContaining(id)], [id]]);
    await a.reconcile();
    expect(await a.sandboxes()).toEqual([]);
  });

  it("sends nothing to a host that reports its neighbor's address", async () => {
    const { create, hub, plane, host } = await withSandbox();
    plane.fleet.update(hub.change('a', EXPIRED));
    hub.change('liar', hostRow('liar', {}, { url: host.url }));
    await expect(create()).rejects.toMatchObject({ code: 'no_authenticated_hosts', details: { count: 1 } });
    expect(await host.sandboxes()).toHaveLength(1);
  });

  it('gives up a create that a crash of the control plane interrupted', async () => {
    const { plane, sandbox, stateOf } = await withSandbox();
    const pending = { ...sandbox, id: 'pending', state: 'creating' } as const;
    await plane.records.of('a').add(pending, 1);
    await sweep(plane, new Date(Date.parse(sandbox.createdAt) + CALL_TIMEOUT_MS));
    expect(await stateOf(pending)).toBe('creating');
    await sweep(plane, new Date(Date.parse(sandbox.createdAt) + 3 * CALL_TIMEOUT_MS));
    expect([await stateOf(pending), await stateOf(sandbox)]).toEqual(['lost', 'running']);
  });
});

describe('streams', () => {
  it("flow in both directions, on one connection, without the user's token", async () => {
    const { exec, host } = await withSandbox();
    const seen: IncomingMessage[] = [];
    host.server.on('request', (request) => seen.push(request));
    for (const word of ['one', 'two']) {
      const { request, frames } = await exec('cat');
      request.write(encodeFrame('stdin', Buffer.from(word)));
      expect(String((await frames.next()).value?.data)).toBe(word);
      request.end();
      expect((await Array.fromAsync(frames)).at(-1)?.kind).toBe('exit');
    }
    expect(new Set(seen.map(({ socket }) => socket)).size).toBe(1);
    expect(seen.map(({ headers }) => headers['x-node-token'])).toEqual([undefined, undefined]);
  });

  it('close at the host when the user leaves without reading', async () => {
    const { exec, host } = await withSandbox();
    const arrived = once(host.server, 'request');
    const { request } = await exec('yes');
    const [, response] = await arrived;
    request.destroy();
    await vi.waitFor(() => expect(response.destroyed).toBe(true), 15_000);
  });

  it("return the host's error during a large upload", async () => {
    const { open, path } = await withSandbox();
    const request = open('PUT', `${path}/files?path=../x`).end(Buffer.alloc(2 ** 23));
    await expect(responseTo(request)).rejects.toMatchObject({ code: 'invalid_path' });
  });

  it('end when the host is suspended, although its certificate is still valid', async () => {
    const { exec, announce, host, hub } = await withSandbox();
    const { frames } = await exec('cat');
    await Promise.all([expect(Array.fromAsync(frames)).rejects.toThrow('aborted'), announce({ status: 'suspended' })]);
    await expect(exec('true')).rejects.toMatchObject({ code: 'host_unreachable' });
    await expect(host.reconcile()).rejects.toMatchObject({ code: 'forbidden' });
    hub.change('a', { status: 'active' });
    await host.reconcile();
  });
});

describe('leases', () => {
  it('gives up the sandboxes of an expired host, which deletes them when it returns', async () => {
    const { announce, exec, host, hub } = await withSandbox();
    await announce(EXPIRED);
    await expect(exec('true')).rejects.toMatchObject({ code: 'sandbox_lost' });
    hub.change('a', held(2));
    await expect(host.reconcile()).rejects.toMatchObject({ code: 'fenced' });
    await host.daemon.setLease({ held: true, fence: 2 });
    await host.reconcile();
    expect(await host.sandboxes()).toEqual([]);
  });

  it('keeps the sandboxes of a host that renewed after the event, is only stale, or fails to authenticate', async () => {
    const { announce, plane, stateOf, sandbox } = await withSandbox();
    await watch(plane, [{ type: 'host', host: { ...hostRow('a'), ...EXPIRED }, changed: ['lease'] }]);
    await announce({ liveness: 'stale' });
    await announce({ ...EXPIRED, authFailing: true });
    expect(await stateOf(sandbox)).toBe('running');
    await announce({ status: 'suspended' });
    expect(await stateOf(sandbox)).toBe('lost');
  });

  it('finishes a reclaim after a crash between the hub and the database', async () => {
    const { hub, plane, stateOf, sandbox } = await withSandbox();
    hub.change('a', EXPIRED);
    await hub.reclaim('a');
    await watch(plane, [{ type: 'synced' }]);
    expect(await stateOf(sandbox)).toBe('lost');
  });

  it('keeps and places sandboxes when the fencing number rises without a reclaim', async () => {
    const { hub, host, create, call, path } = await withSandbox();
    hub.change('a', held(2 ** 32));
    await host.daemon.setLease({ held: true, fence: 2 ** 32 });
    expect(await create()).toMatchObject({ hostId: 'a' });
    await host.reconcile();
    expect(await call('POST', `${path}/resume`)).toMatchObject({ state: 'running' });
  });
});
