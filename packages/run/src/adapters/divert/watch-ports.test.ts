import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { Relay } from './relay.ts';
import { WatchedPort } from './watch-ports.ts';

const ADDRESSES = ['127.0.0.1', '127.0.0.2'] as const;

it.for([
  [ADDRESSES[0], true],
  [ADDRESSES[1], false],
] as const)('is cut off from its server by a firewall at %s: %s', async ([blocked, isCutOff]) => {
  let port = 0;
  for (const address of ADDRESSES) {
    const server = createServer().listen(port, address);
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    ({ port } = server.address() as AddressInfo);
  }
  // The real relay needs root and the kernel's diversion.
  const relay: Partial<Relay> = {
    test: async ({ address }) => (address === blocked ? 'dropped' : undefined),
    setBlocked: () => undefined,
  };
  const routes = ADDRESSES.map((address) => ({ address, port, listener: 0 }));
  const watched = new WatchedPort({ address: ADDRESSES[0], port, neighbors: [] }, 0, routes, relay as Relay);
  await watched.path.testIfDue();
  expect([watched.path.findFault(), watched.isCutOff]).toEqual([expect.stringContaining(`${blocked}:`), isCutOff]);
});
