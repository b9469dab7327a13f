import type { TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import { expect, it } from 'vitest';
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
