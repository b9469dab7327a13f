import type { TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import { expect, it, vi } from 'vitest';
import type { Relay } from './relay.ts';
import { WatchedPath } from './watch-path.ts';

it.each([
  [[], [80]],
  [[{ address: '0.0.0.0', queued: 9 }], []],
])('refuses the waiting connections only if the server has no listener: %j', async (listeners, expected) => {
  const refused: number[] = [];
  const relay = { isWaiting: true, refuseWaiting: (port: number) => refused.push(port) } as unknown as Relay;
  await new WatchedPath(80, [], relay, async () => listeners as TcpSocket[]).testIfDue();
  expect(refused).toEqual(expected);
});

it('reports a shortage of source ports immediately, until a test succeeds', async () => {
  const relay = { test: async () => undefined, setBlocked: vi.fn() };
  const listeners = [{ address: '0.0.0.0', queued: 0 }] as TcpSocket[];
  const path = new WatchedPath(80, ['127.0.0.1'], relay as unknown as Relay, async () => listeners);
  await path.testIfDue();
  path.recordShortage('192.0.2.1');
  expect(path.findFault()).toBeUndefined();

  path.recordShortage('127.0.0.1');
  expect(path.findFault('IPv4')).toContain('no source port is free');
  expect(path.isBlockedAt('127.0.0.1')).toBe(false);
  expect(relay.setBlocked).not.toHaveBeenCalledWith(expect.anything(), true);
  await path.testIfDue();
  expect(path.findFault()).toBeUndefined();
});
