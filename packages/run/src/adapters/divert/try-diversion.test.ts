import { closeSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { connectFrom, openListener } from './sockets.ts';
import { nextCallerAt } from './try-diversion.ts';

it('does not take a half-open test connection for the caller on an overloaded host', async () => {
  const { fd, port } = openListener();
  const accepted: (string | undefined)[] = [];
  const server = createServer((socket) => {
    accepted.push(socket.remoteAddress);
    socket.on('error', () => undefined).resume();
  }).listen({ fd });
  onTestFinished(() => void server.close());

  const halfOpen = connectFrom({ address: '127.0.0.2', port: 0 }, { address: '127.0.0.1', port }, true) as number;
  // Block this process for longer than the kernel delays the last step of the handshake.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
  closeSync(halfOpen);
  const caller = connect({ host: '127.0.0.1', port, localAddress: '127.0.0.3' });
  onTestFinished(() => void caller.destroy());

  expect(await nextCallerAt(server)).toBe('127.0.0.3');
  expect(accepted).toEqual([undefined, expect.stringContaining('127.0.0.3')]);
});
