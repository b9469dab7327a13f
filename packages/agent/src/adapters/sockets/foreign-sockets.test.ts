import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { listConnections } from './list-connections.ts';

const portOf = (server: Server): number => (server.address() as AddressInfo).port;

async function listen(): Promise<Server> {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return server;
}

async function accept(server: Server): Promise<Socket> {
  const client = connect(portOf(server), '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  onTestFinished(() => void [client.destroy(), socket.destroy()]);
  return socket;
}

it('lists a connection to a second port of the proxy, but not one to another program', async () => {
  const probed = await listen();
  const second = await listen();
  const other = await listen();
  const own = await accept(second);
  const foreign = await accept(other);
  const remotePorts = new Set([own.remotePort ?? 0, foreign.remotePort ?? 0]);
  const program = spawn('sleep', ['60'], { stdio: [foreign, 'ignore', 'ignore'] });
  onTestFinished(() => void program.kill());
  await once(program, 'spawn');
  await once(foreign.destroy(), 'close');

  const ports = (await listConnections(portOf(probed), remotePorts)).connections.map(({ port }) => port);
  expect([ports.includes(portOf(second)), ports.includes(portOf(other))]).toEqual([true, false]);
});
