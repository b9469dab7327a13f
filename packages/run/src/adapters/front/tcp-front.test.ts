import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { PortPlan } from '../../plan.ts';
import { readBacklog } from './backend.ts';
import { TcpFront } from './tcp-front.ts';

const WAIT = { timeout: 20_000 };

/** The front and the program use the number of a port that stays reserved, each at its own address. */
async function start({ readyPath, ...settings }: Partial<PortPlan> & { readyPath?: string } = {}) {
  const reserved = createServer().listen(0, '127.0.0.1');
  await once(reserved, 'listening');
  const { port } = reserved.address() as AddressInfo;
  const listen = { host: '127.0.9.1', port };
  const to = { host: '127.0.9.2', port, text: `127.0.9.2:${port}` };
  const front = new TcpFront({ ports: [{ listen, to, readyPath }], holdLimit: 9, holdTimeoutMs: 60_000, ...settings });
  await front.listen();
  onTestFinished(async () => {
    reserved.close();
    await front.close();
  });
  const run = async (program: Server): Promise<void> => {
    await once(program.listen(to), 'listening');
    onTestFinished(() => void program.close());
  };
  const call = (): Socket => {
    const socket = connect({ ...listen, allowHalfOpen: true }).on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    return socket;
  };
  return { front, backend: { to, token: { version: 1, token: 'unused' }, isRollback: false }, run, call };
}

/** Speaks first, and repeats its input only after the end of it. */
const greeter = (): Server =>
  createServer({ allowHalfOpen: true }, (socket) => {
    const parts: Buffer[] = [];
    socket.on('error', () => undefined).write('hello ');
    socket.on('data', (part: Buffer) => parts.push(part)).on('end', () => socket.end(Buffer.concat(parts)));
  });

it('passes a greeting, a half-close and more bytes than any buffer holds', async () => {
  const { front, backend, run, call } = await start();
  await run(greeter());
  front.serve(backend);
  const socket = call();
  const sent = randomBytes(20_000_000);
  await once(socket, 'readable');
  const received = await buffer(socket.end(sent));
  expect(received.equals(Buffer.concat([Buffer.from('hello '), sent]))).toBe(true);
});

it('holds connections up to the limit, and keeps one that the program has refused', async () => {
  const { front, backend, run, call } = await start({ holdLimit: 1 });
  const results = [call(), call()].map((socket) => text(socket.end('there')).catch(() => 'reset'));
  expect(await Promise.race(results)).toBe('reset');
  front.serve(backend);
  expect(await front.probe(backend, 60_000)).toBe('waiting');
  await run(greeter());
  expect((await Promise.all(results)).sort()).toEqual(['hello there', 'reset']);
});

it('turns a connection away after the hold timeout', async () => {
  const { front, call } = await start({ holdTimeoutMs: 0 });
  const socket = call().resume();
  await expect.poll(() => [front.poll(), socket.errored], WAIT).toMatchObject([undefined, { code: 'ECONNRESET' }]);
});

it.each([
  ['kept = [s.accept(), s.accept()]; input()', 'ready'],
  ['exit(3)', 'waiting'],
])('takes a process that binds its port, and later runs %s, as %s', async (code, readiness) => {
  const { front, backend } = await start();
  const script = `import socket; s = socket.create_server(("${backend.to.host}", ${backend.to.port})); input(); ${code}`;
  const program = spawn('python3', ['-c', script]);
  onTestFinished(() => void program.kill());
  await expect.poll(() => readBacklog(backend.to), WAIT).toBe(0);
  const probing = front.probe(backend, 60_000);
  await expect.poll(() => readBacklog(backend.to), WAIT).toBe(2);
  program.stdin.write('go\n');
  expect(await probing).toBe(readiness);
});

it.each([
  [404, 'ready'],
  [500, 'waiting'],
])('takes %i at the ready path as %s', async (status, readiness) => {
  const { front, backend, run } = await start({ readyPath: '/healthz' });
  await run(createHttpServer(({ url }, response) => response.writeHead(url === '/healthz' ? status : 200).end()));
  expect(await front.probe(backend, 60_000)).toBe(readiness);
});

it('resets the callers of a stopped program when told to, so that its own stop does not wait for them', async () => {
  const { front, backend, call } = await start();
  front.serve(backend);
  const caller = call();
  await once(caller, 'connect');
  const turning = setInterval(() => front.turnAway(), 20);
  onTestFinished(() => clearInterval(turning));
  await expect(text(caller)).rejects.toMatchObject({ code: 'ECONNRESET' });
  const startMs = performance.now();
  await front.linger();
  expect(performance.now() - startMs).toBeLessThan(WAIT.timeout);
});
