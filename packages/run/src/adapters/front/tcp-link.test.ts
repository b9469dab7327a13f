/** HTTP/1 connections through the front of `--hold`, with callers that never pause or retry. */
import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, request, type Server } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { OLD, reservePort, WAIT } from './front.fixture.ts';
import type { Backend } from './front.ts';
import { TcpFront } from './tcp-front.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const limit = (): number => 10_000;

function get(socket: Socket): Promise<unknown> {
  socket.write(GET);
  return once(socket, 'data');
}

/** It answers with its name and the body. A request for /slow emits `slow` with a function that answers it. */
async function startProcess(name: string): Promise<Backend & { server: Server; stop: () => void }> {
  const server = createServer((incoming, response) => {
    let body = '';
    const answer = (): unknown => response.end(`<${name}${body}>`);
    incoming.on('data', (bytes: Buffer) => (body += bytes.toString()));
    incoming.on('end', () => (incoming.url === '/slow' ? server.emit('slow', answer) : answer()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = (): void => server.close().closeAllConnections();
  onTestFinished(stop);
  const { port } = server.address() as AddressInfo;
  return { to: { host: '127.0.0.1', port, text: '' }, token: OLD, isRollback: false, server, stop };
}

async function start() {
  const [{ listen }, old, next] = await Promise.all([reservePort(), startProcess('old'), startProcess('new')]);
  const ports = [{ listen, to: undefined, readyPath: undefined }] as const;
  const front = new TcpFront({ ports, holdLimit: 99, holdTimeoutMs: 60_000 });
  await front.listen();
  onTestFinished(() => front.close());
  front.serve(old);
  const call = (): { socket: Socket; heard: () => string[] } => {
    const socket = connect({ ...listen, allowHalfOpen: true });
    onTestFinished(() => void socket.destroy());
    let all = '';
    socket.on('data', (bytes: Buffer) => (all += bytes.toString()));
    return { socket, heard: () => all.match(/<\w+>|Connection: close/g) ?? [] };
  };
  const handovers = {
    drain: async (): Promise<void> => {
      await front.drain(limit);
      front.disconnect(old);
      old.stop();
      front.serve(next);
    },
    awaitEnd: async (): Promise<void> => {
      front.serve(next);
      await front.awaitEnd(old, limit);
      front.disconnect(old);
      old.stop();
    },
  };
  return { front, listen, old, call, handovers };
}

/** Sends requests on one connection until `isLast`. Rejects if one fails, and resolves to the count of connections. */
async function keepCalling(to: object, isLast: (body: string, response: IncomingMessage) => boolean): Promise<number> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const sockets = new Set();
  onTestFinished(() => agent.destroy());
  for (const untilMs = performance.now() + WAIT.timeout; performance.now() < untilMs; ) {
    const sent = request({ ...to, agent, method: 'POST' });
    sent.write('a');
    const [response] = (await once(sent.end('b'), 'response')) as [IncomingMessage];
    sockets.add(response.socket);
    if (isLast(await text(response), response)) return sockets.size;
  }
  throw new Error('The last response did not come.');
}

it.each(['drain', 'awaitEnd'] as const)('moves busy, idle and unused connections in %s', async (way) => {
  const { listen, call, handovers } = await start();
  const idle = call();
  const unused = way === 'drain' ? call() : undefined;
  await get(idle.socket);
  const seen = new Set<string>();
  const calling = Promise.all(
    [1, 2, 3, 4].map(() => keepCalling(listen, (body) => seen.add(body) && body === '<newab>')),
  );
  await expect.poll(() => seen.size, WAIT).toBe(1);
  const [connections] = await Promise.all([calling, handovers[way]()]);
  expect([connections, [...seen]]).toEqual([
    [1, 1, 1, 1],
    ['<oldab>', '<newab>'],
  ]);
  idle.socket.write(GET);
  unused?.socket.write(GET);
  await expect.poll(idle.heard, WAIT).toEqual(['<old>', '<new>']);
  if (unused) await expect.poll(unused.heard, WAIT).toEqual(['<new>']);
});

it('keeps requests that were sent ahead for the next process, also with the end of the input', async () => {
  const { old, call, handovers } = await start();
  const idle = call().socket;
  idle.write(GET);
  const [[atProgram]] = await Promise.all([once(old.server, 'connection'), once(idle, 'data')]);
  const { socket, heard } = call();
  socket.write(GET.replace('/', '/slow'));
  const [answer] = (await once(old.server, 'slow')) as [() => void];
  const moving = handovers.awaitEnd();
  // The idle connection leaves the old process as soon as the move begins.
  await once(atProgram as Socket, 'close');
  socket.end(GET + GET);
  await setImmediate();
  answer();
  await Promise.all([moving, once(socket, 'end')]);
  expect(heard()).toEqual(['<old>', '<new>', '<new>']);
});

it('closes a parked connection when its caller or the front ends', async () => {
  const { front, call } = await start();
  const first = call().socket;
  const second = call().socket;
  await Promise.all([first, second].map(get));
  await front.drain(limit);
  await once(first.end(), 'end');
  expect(second.readableEnded).toBe(false);
  await Promise.all([front.close(), once(second, 'end')]);
});

it('lingers until each HTTP connection has had a last response, or stayed idle', async () => {
  const { front, listen, old, call } = await start();
  const idle = call();
  const slow = call();
  await get(idle.socket);
  slow.socket.write(GET.replace('/', '/slow'));
  const [answer] = (await once(old.server, 'slow')) as [() => void];
  const begun = Promise.withResolvers<void>();
  const calling = keepCalling(listen, (_, { headers }) => {
    begun.resolve();
    return headers.connection === 'close';
  });
  await begun.promise;
  const lingering = front.linger().then(() => 'over');
  expect(await calling).toBe(1);
  await once(idle.socket, 'end');
  expect(await Promise.race([lingering, setImmediate('waits')])).toBe('waits');
  answer();
  await Promise.all([lingering, once(slow.socket, 'end')]);
  expect([idle.heard(), slow.heard()]).toEqual([['<old>'], ['Connection: close', '<old>']]);
});
