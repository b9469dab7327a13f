/** Both ends of the sockets on which a front takes orders and reports its health. Each connection has one answer. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { controlPathOf, type FrontState, healthPathOf, type Order, parseFrontState } from '../../divert/messages.ts';

const ANSWER_MS = 5_000;
const HEALTH_MS = 1_000;
const ANSWER_BYTES = 4_096;

export async function takeOrders(front: string, follow: (order: Order) => FrontState): Promise<void> {
  rmSync(controlPathOf(front), { force: true });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const chunks: Buffer[] = [];
    socket.on('error', () => undefined).on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('end', () => socket.end(JSON.stringify(follow(JSON.parse(String(Buffer.concat(chunks))) as Order))));
  });
  await once(server.listen(controlPathOf(front)), 'listening');
}

/** Opens the front's health socket, which answers each connection with the current path fault. */
export async function reportHealth(front: string, findPathFault: () => string | undefined): Promise<void> {
  rmSync(healthPathOf(front), { force: true });
  const server = createServer((socket) => {
    const state: FrontState = { pathFault: findPathFault() };
    socket.on('error', () => undefined).end(JSON.stringify(state));
  });
  await once(server.listen(healthPathOf(front)), 'listening');
}

/** Resolves to `undefined` if the front does not answer. */
export function sendOrder(front: string, order: Order): Promise<FrontState | undefined> {
  const socket = connect({ path: controlPathOf(front), signal: AbortSignal.timeout(ANSWER_MS) });
  return readState(socket.end(JSON.stringify(order)));
}

/** Resolves to the reason if the front runs, and cannot connect to its server. */
export async function readPathFault(front: string): Promise<string | undefined> {
  const socket = connect({ path: healthPathOf(front), signal: AbortSignal.timeout(HEALTH_MS) });
  return (await readState(socket))?.pathFault;
}

async function readState(socket: Socket): Promise<FrontState | undefined> {
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of socket) {
      if (socket.bytesRead > ANSWER_BYTES) return undefined;
      chunks.push(chunk as Buffer);
    }
    return parseFrontState(Buffer.concat(chunks));
  } catch {
    return undefined;
  }
}
