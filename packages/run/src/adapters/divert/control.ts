/** Both ends of the socket on which a front takes orders. Each connection has one order, and one answer. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { controlPathOf, type FrontState, type Order, parseFrontState } from '../../divert/messages.ts';

const ANSWER_MS = 5_000;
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

/** Resolves to `undefined` if the front does not answer. */
export async function sendOrder(front: string, order: Order): Promise<FrontState | undefined> {
  const socket = connect({ path: controlPathOf(front), signal: AbortSignal.timeout(ANSWER_MS) });
  socket.end(JSON.stringify(order));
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
