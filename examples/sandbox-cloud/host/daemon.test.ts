import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Assigned } from '../shared/host-api.ts';
import type { Daemon } from './daemon.ts';
import { eventually, outcome, startHost } from './host.fixture.ts';
import { allProcesses } from './process/processes.ts';
import { reconcile } from './reconcile.ts';

const held = { held: true, fence: 1 };
const lost = { held: false, fence: 1 };

const pidOf = (directory: string, id: string) => Number(readFileSync(`${directory}/sandboxes/${id}/pid`, 'utf8'));
const exists = (pid: number) => allProcesses().some((each) => each.pid === pid);
/** Asks the kernel, not the daemon. */
const expectStopped = (directory: string, id: string, isStopped: boolean) =>
  eventually(() => allProcesses().find(({ pid }) => pid === pidOf(directory, id))?.isStopped).toBe(isStopped);
const assigned = (...ids: string[]): Assigned => ({
  sandboxes: ids.map((id) => ({ id, pending: false })),
  snapshots: [],
});

/** Returns what the daemon reported as lost. */
async function reconcileWith(daemon: Daemon, respond: () => Promise<Assigned>): Promise<string[]> {
  const reported: string[] = [];
  await reconcile(daemon, { assigned: respond, reportLost: async (id) => void reported.push(id) });
  return reported;
}

// Runs only on Linux, as the process runtime does.
describe.runIf(process.platform === 'linux')('the host daemon', () => {
  it('refuses to create a sandbox with an error code that gives the reason', async () => {
    const { create, call } = await startHost();
    expect(await create('b', { fence: 0 })).toBe('fenced');
    expect(await create('b', { fence: 2 })).toBe('fenced');
    expect(await create('b', { memoryMb: 769 })).toBe('memory');
    expect(await create('b', { snapshot: 'missing' })).toBe('not_found');
    await call('PUT', '/draining', { draining: true });
    expect(await create('b')).toBe('draining');
    await call('PUT', '/draining', { draining: false });
    expect(await create('b', { memoryMb: 768 })).toBe('ok');
  });

  it('gives each slot to one of many concurrent creates, and accepts a repeated create', async () => {
    const { create, call } = await startHost();
    const results = await Promise.all(['b', 'c', 'd', 'e', 'f'].map((id) => create(id)));
    expect(results.sort()).toEqual(['ok', 'ok', 'ok', 'slots', 'slots']);
    expect(await create('a')).toBe('ok');
    await call('DELETE', '/sandboxes/a');
    expect(await create('g')).toBe('ok');
  });

  it.each([
    ['ok', held, 0],
    ['lease_lost', lost, 0],
    ['fenced', { held: true, fence: 2 }, 0],
    ['disk_floor', held, 2 ** 40],
  ])('responds to every write with %s, and always deletes', async (code, lease, diskFloorMb) => {
    const { create, call, restart, limits } = await startHost();
    await (await restart({ limits: { ...limits, diskFloorMb } })).setLease(lease);
    expect(await create('b')).toBe(code);
    expect(await call('PUT', '/sandboxes/a/files?path=f', {})).toBe(code);
    expect(await call('POST', '/sandboxes/a/snapshot', { id: 's' })).toBe(code);
    expect(await call('DELETE', '/sandboxes/a')).toBe('ok');
  });

  it.each([false, true])('starts nothing without a lease, with pauseOnLeaseLoss %s', async (pauseOnLeaseLoss) => {
    const { daemon, directory, run, call } = await startHost({ pauseOnLeaseLoss });
    await daemon.setLease(lost);
    expect(await outcome(run(['true']))).toBe('lease_lost');
    expect(await call('POST', '/sandboxes/a/resume')).toBe('lease_lost');
    await expectStopped(directory, 'a', pauseOnLeaseLoss);
    await daemon.setLease(held);
    await expectStopped(directory, 'a', false);
    expect(await outcome(run(['true']))).toBe('ok');
  });

  it('stops sandboxes under a new lease, and continues only those that the control plane confirms', async () => {
    const { daemon, directory, create, run, restart } = await startHost();
    await create('reclaimed');
    const pid = pidOf(directory, 'reclaimed');
    await daemon.setLease({ held: true, fence: 2 });
    expect(await outcome(run(['true']))).toBe('fenced');
    const next = await restart();
    await next.setLease({ held: false, fence: 0 });
    await expectStopped(directory, 'a', true);

    await next.setLease({ held: true, fence: 2 });
    expect(await reconcileWith(next, async () => assigned('a'))).toEqual([]);
    await expectStopped(directory, 'a', false);
    expect(await outcome(run(['true']))).toBe('ok');
    await eventually(() => exists(pid)).toBe(false);
  });

  it('adopts sandboxes after a crash during a create and a snapshot', async () => {
    const { daemon, directory, create, call, run, restart } = await startHost();
    await create('paused');
    await call('POST', '/sandboxes/paused/pause');
    await daemon.runtime.create('half', { command: [], memoryMb: 16 });
    await daemon.runtime.pause('a');
    const half = pidOf(directory, 'half');

    const next = await restart();
    await next.setLease(held);
    await expectStopped(directory, 'a', false);
    await expectStopped(directory, 'paused', true);
    expect(await outcome(run(['true'], 'paused'))).toBe('paused');
    await eventually(() => exists(half)).toBe(false);
    expect(next.state().free).toMatchObject({ slots: 2, memory_mb: 512 });
  });

  it('does not treat an unreadable record as missing', async () => {
    const { daemon, directory, restart } = await startHost();
    writeFileSync(`${directory}/records/a.json`, '{');
    await expect(restart()).rejects.toThrow('a.json');
    expect(await daemon.runtime.isAlive('a')).toBe(true);
  });

  it('does not mistake another process for a sandbox whose process id was reused', async () => {
    const { daemon, directory, create, run } = await startHost();
    await create('b');
    writeFileSync(`${directory}/sandboxes/a/pid`, `${pidOf(directory, 'b')}`);
    expect(await outcome(run(['true']))).toBe('exited');
    await daemon.delete('a');
    expect(await outcome(run(['true'], 'b'))).toBe('ok');
  });

  it('leaves no main process behind when its directory is removed', async () => {
    const { directory } = await startHost();
    const pid = pidOf(directory, 'a');
    rmSync(`${directory}/sandboxes/a`, { recursive: true });
    await eventually(() => exists(pid)).toBe(false);
  });

  it('reconciles only with a lease, and keeps sandboxes that are created meanwhile', async () => {
    const { daemon, create } = await startHost();
    for (const id of ['kept', 'unknown']) await daemon.snapshot('a', id);
    const respond = async () => {
      await Promise.all([create('listed'), create('too-new')]);
      const { sandboxes } = assigned('listed', 'gone');
      return { sandboxes: [...sandboxes, { id: 'on-its-way', pending: true }], snapshots: [{ id: 'kept' }] };
    };
    await daemon.setLease(lost);
    expect(await reconcileWith(daemon, respond)).toEqual([]);
    await daemon.setLease(held);
    expect(await reconcileWith(daemon, respond)).toEqual(['gone']);
    const { sandboxes, snapshots } = await daemon.runtime.list();
    expect([sandboxes.sort(), snapshots]).toEqual([['listed', 'too-new'], ['kept']]);
  });
});
