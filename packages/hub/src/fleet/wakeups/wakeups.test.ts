import { EventEmitter } from 'node:events';
import { WAKE_HEADER, WAKEUP } from '@rollcall/protocol';
import { expect, it, vi } from 'vitest';
import { createEntry } from '../registry/host-entry.ts';
import { FLEET_WAKEUPS, WAKE_RESPONSE_MS, WAKE_WINDOW, Wakeups } from './wakeups.ts';

class FakeSocket extends EventEmitter {
  writable = true;
  written = '';
  write(text: string): void {
    this.written += text;
  }
}

function setUp(size = 1) {
  const clock = { nowMs: 0, monotonic: () => clock.nowMs };
  const nudgeRotation = vi.fn<() => void>();
  const wakeups = new Wakeups({ clock, secrets: { catchUp: async () => undefined }, nudgeRotation });
  let news = 0;
  wakeups.watch(() => news);
  const wakeAll = (): void => {
    news += 1;
    wakeups.check();
  };
  const connect = (id: string) => {
    const entry = createEntry(id);
    entry.status = 'active';
    const socket = new FakeSocket();
    const beat = (headers = {}, on = socket) =>
      wakeups.noteHeartbeat(entry, { headers: { [WAKE_HEADER]: '1', ...headers }, socket: on });
    beat();
    return { entry, socket, beat };
  };
  const host = connect('a');
  const hosts = [host, ...Array.from({ length: size - 1 }, (_, index) => connect(`host-${index}`))];
  /** Runs the job, and returns the number of wake-ups so far. */
  const sent = async () => {
    await wakeups.send();
    return hosts.reduce((sum, { socket }) => sum + socket.written.length / WAKEUP.length, 0);
  };
  return { clock, wakeups, wakeAll, host, hosts, sent, nudgeRotation };
}

it('wakes a host whose instructions change, once for each heartbeat', async () => {
  const { wakeups, host, sent } = setUp(2);
  const change = (fields: object) => {
    wakeups.recordChange(Object.assign(host.entry, fields));
    return sent();
  };
  expect(await change({ provenVersion: 2 })).toBe(0);
  expect(await change({ identities: ['/service/a'] })).toBe(1);
  expect(await change({ identities: ['/service/b'] })).toBe(1);
  host.beat();
  expect(await change({ status: 'suspended' })).toBe(1);
  expect(await change({ status: 'active' })).toBe(2);
});

it('writes nothing to an agent that does not ask for wake-ups', async () => {
  const { wakeAll, host, sent } = setUp(2);
  host.beat({ [WAKE_HEADER]: undefined });
  wakeAll();
  expect([await sent(), host.socket.written]).toEqual([1, '']);
});

it('keeps only the connection of the last heartbeat, until it closes', async () => {
  const { wakeups, host, sent } = setUp();
  const second = new FakeSocket();
  host.beat({}, second);
  host.socket.emit('close');
  wakeups.wake('a');
  expect([await sent(), second.written]).toEqual([0, WAKEUP]);
  second.emit('close');
  expect(wakeups.isConnected('a')).toBe(false);
});

it('wakes more hosts as earlier ones respond, or stay silent for too long', async () => {
  const { clock, wakeups, wakeAll, hosts, sent } = setUp(3 * WAKE_WINDOW);
  wakeAll();
  expect([await sent(), await sent()]).toEqual([WAKE_WINDOW, WAKE_WINDOW]);
  wakeups.onDue = vi.fn<() => void>();
  for (const { beat } of hosts.slice(0, WAKE_WINDOW / 2)) beat();
  expect(wakeups.onDue).toHaveBeenCalledOnce();
  expect(await sent()).toBe(1.5 * WAKE_WINDOW);
  clock.nowMs += WAKE_RESPONSE_MS;
  expect(await sent()).toBe(2.5 * WAKE_WINDOW);
});

it('postpones frequent fleet-wide changes, but not the change of one host', async () => {
  const { clock, wakeups, wakeAll, hosts, sent } = setUp(FLEET_WAKEUPS.perSecond);
  for (let woken = 0; woken <= FLEET_WAKEUPS.burst; woken += hosts.length) {
    wakeAll();
    expect(wakeups.hasBacklog).toBe(true);
    for (const { beat } of hosts) beat();
  }
  wakeAll();
  wakeups.wake('a');
  expect(await sent()).toBe(1);
  clock.nowMs += 1_000;
  wakeups.check();
  expect(wakeups.hasBacklog).toBe(true);
});

it('triggers the rotation job early only for a few changed reports after a wake-up', async () => {
  const { clock, wakeups, host, nudgeRotation } = setUp();
  const report = async (headers = {}) => {
    for (let count = 0; count < 10; count += 1) {
      host.beat(headers);
      clock.nowMs += 10;
      await wakeups.send();
    }
    return nudgeRotation.mock.calls.length;
  };
  expect(await report()).toBe(0);
  wakeups.wake('a');
  await wakeups.send();
  expect(await report({ 'content-length': '0' })).toBe(0);
  expect(await report()).toBe(4);
});
