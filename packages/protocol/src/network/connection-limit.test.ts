import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { FakeClock } from '@rollcall/core/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { CONNECTIONS_LOG_MS, type ConnectionLimit, limitConnections } from './connection-limit.ts';

/** One connection always stays free. */
const HELD = 5;
const STRANGER = '127.0.0.9';
const KNOWN = '127.0.0.2';

let clock: FakeClock;
let warnings: unknown[];
let server: Server;
let limit: ConnectionLimit;
let clients: Client[];

interface Client {
  readonly socket: Socket;
  /** The socket on the side of the server. */
  readonly accepted: Socket;
  /** Resolves when the client's socket has closed. */
  readonly closed: Promise<unknown>;
}

beforeEach(async () => {
  clock = new FakeClock(1_000);
  warnings = [];
  clients = [];
  server = createServer();
  const nothing = () => undefined;
  limit = limitConnections(server, {
    listener: 'hosts',
    connections: HELD + 1,
    perNetwork: 4,
    perOwner: 1,
    clock,
    log: { debug: nothing, info: nothing, error: nothing, warn: (_, fields) => void warnings.push(fields) },
  });
  limit.expect(KNOWN);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
});

afterEach(async () => {
  for (const { socket } of clients) socket.destroy();
  server.close();
  await once(server, 'close');
});

async function open(localAddress: string): Promise<Client> {
  const { port } = server.address() as AddressInfo;
  const accepted = once(server, 'connection');
  const socket = connect({ host: '127.0.0.1', port, localAddress });
  const closed = new Promise((resolve) => socket.on('error', () => undefined).once('close', resolve));
  const client: Client = { socket, accepted: (await accepted)[0] as Socket, closed };
  client.accepted.on('error', () => undefined);
  clients.push(client);
  return client;
}

async function openEach(...addresses: readonly string[]): Promise<Client[]> {
  const opened: Client[] = [];
  for (const address of addresses) opened.push(await open(address));
  return opened;
}

/** Returns which clients are still connected. The server sends each client a byte, which arrives unless the socket closes. */
function areOpen(...asked: readonly Client[]): Promise<readonly boolean[]> {
  return Promise.all(
    asked.map(({ socket, accepted, closed }) => {
      const received = new Promise((resolve) => socket.once('data', resolve));
      accepted.write('.');
      return Promise.race([received.then(() => true), closed.then(() => false)]);
    }),
  );
}

const strangers = (count: number) => Array.from({ length: count }, (_, index) => `127.0.1.${index + 1}`);

it('closes the oldest connection that has not authenticated, and none while there is room', async () => {
  const held = await openEach(...strangers(HELD));
  expect(await areOpen(...held)).toEqual([true, true, true, true, true]);
  limit.keep(held[0]?.accepted as Socket);
  const late = await open(STRANGER);
  expect(await areOpen(...held, late)).toEqual([true, false, true, true, true, true]);
});

it('closes none that has authenticated, and rejects new ones if all have', async () => {
  const held = await openEach(...strangers(HELD));
  for (const { accepted } of held) limit.keep(accepted);
  expect(await areOpen(...held, await open(STRANGER))).toEqual([true, true, true, true, true, false]);
});

it('prefers connections from networks in which a client has authenticated', async () => {
  const expected = await openEach(KNOWN, KNOWN, KNOWN);
  const others = await openEach(...strangers(2));
  const known = await open(KNOWN);
  expect(await areOpen(...expected, ...others, known)).toEqual([true, true, true, false, true, true]);
  // This network has reached its limit, so its own oldest connection is closed.
  expect(await areOpen(await open(KNOWN), ...expected, ...others)).toEqual([true, false, true, true, false, true]);
});

it('does not close a connection from a known network for one from an unknown network', async () => {
  limit.keep((await open('127.0.0.3')).accepted);
  const expected = await openEach(KNOWN, KNOWN, '127.0.0.3', '127.0.0.3');
  expect(await areOpen(...expected, await open(STRANGER))).toEqual([true, true, true, true, false]);
  expect(await areOpen(...expected, await open('127.0.0.3'))).toEqual([false, true, true, true, true]);
});

it('limits the connections of one network, and closes its oldest one for the next', async () => {
  const held = await openEach(STRANGER, STRANGER, STRANGER, STRANGER);
  const next = await open(STRANGER);
  const other = await open('127.0.1.1');
  expect(await areOpen(...held, next, other)).toEqual([false, true, true, true, true, true]);
});

it('logs once a minute how many it has closed', async () => {
  await openEach(...strangers(HELD + 3));
  expect(warnings).toEqual([expect.objectContaining({ code: 'connections_used_up', closedOld: 1, closedNew: 0 })]);
  await clock.advance(CONNECTIONS_LOG_MS);
  await open(STRANGER);
  expect(warnings[1]).toMatchObject({ closedOld: 3, closedNew: 0 });
});

it('frees a slot when a connection closes', async () => {
  const held = await openEach(STRANGER, STRANGER, STRANGER, STRANGER);
  for (const { accepted } of held) limit.keep(accepted);
  expect(await areOpen(await open(STRANGER))).toEqual([false]);
  held[0]?.socket.destroy();
  await once(held[0]?.accepted as Socket, 'close');
  expect(await areOpen(await open(STRANGER))).toEqual([true]);
});

it('gives no priority to a known network that holds more than half of the connections', async () => {
  limit.keep((await open('127.0.0.3')).accepted);
  const expected = await openEach(KNOWN, KNOWN, KNOWN, KNOWN);
  expect(await areOpen(...expected, await open(STRANGER))).toEqual([false, true, true, true, true]);
});

/** Simulates a connection from a fixed client port. */
function accept(localAddress: string): Socket {
  const addresses = { remoteAddress: STRANGER, remotePort: 40_000, localAddress };
  const socket = Object.assign(new PassThrough(), addresses) as unknown as Socket;
  server.emit('connection', socket);
  return socket;
}

it('counts each connection of a client that uses one port for several addresses of the server', () => {
  const held = strangers(5).map(accept);
  expect(held.map(({ destroyed }) => destroyed)).toEqual([true, false, false, false, false]);
});

it('frees the slot of a connection whose port the client has reused', async () => {
  const held = Array.from({ length: 4 }, () => accept('127.0.0.1'));
  expect(held.map(({ destroyed }) => destroyed)).toEqual([true, true, true, false]);
  expect(await areOpen(...(await openEach(STRANGER, STRANGER, STRANGER)))).toEqual([true, true, true]);
  expect(warnings).toEqual([]);
});

it('protects only the share of one owner, and frees it when a connection closes', async () => {
  const first = await open(KNOWN);
  const second = await open(KNOWN);
  for (const { accepted } of [first, second]) limit.keep(accepted, 'web-1');
  const [third] = (await openEach(KNOWN, KNOWN, KNOWN)) as [Client];
  expect(await areOpen(first, second)).toEqual([true, false]);
  first.accepted.destroy();
  await once(first.accepted, 'close');
  limit.keep(third.accepted, 'web-1');
  await openEach(KNOWN, KNOWN, KNOWN);
  expect(await areOpen(third)).toEqual([true]);
});
