/** The load generator for what persistent small requests do not show: a connection for each request, and large answers. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { answerParent } from '../heartbeat/process.ts';

export interface Round {
  readonly port: number;
  readonly request: string;
  readonly ms: number;
}

const CONNECTIONS = 16;
const DOWNLOADS = 4;

/** Resolves when the answer is whole. Throws unless it has status 200 and a `Content-Length`. */
function exchange(socket: Socket, request: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let missing: number | undefined;
    const onClose = (): void => reject(new Error('the connection has ended before its answer'));
    const onData = (chunk: Buffer): void => {
      if (missing === undefined) {
        const head = chunk.toString('latin1', 0, chunk.indexOf('\r\n\r\n') + 4);
        missing = head.length + Number(/^HTTP\/1\.1 200 .*\r\ncontent-length: (\d+)\r\n/is.exec(head)?.[1]);
        if (Number.isNaN(missing)) reject(new Error(`unexpected answer: ${head}`));
      }
      missing -= chunk.length;
      if (missing !== 0) return;
      socket.off('data', onData).off('close', onClose);
      resolve();
    };
    socket.on('data', onData).on('close', onClose).write(request);
  });
}

async function open(port: number): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  await once(socket, 'connect');
  return socket;
}

async function inParallel(callers: number, call: () => Promise<number>): Promise<{ count: number }> {
  const counts = await Promise.all(Array.from({ length: callers }, call));
  return { count: counts.reduce((sum, count) => sum + count) };
}

function connections({ port, request, ms }: Round): Promise<{ count: number }> {
  const untilMs = performance.now() + ms;
  return inParallel(CONNECTIONS, async () => {
    let count = 0;
    for (; performance.now() < untilMs; count += 1) {
      const socket = await open(port);
      await exchange(socket, request);
      socket.destroy();
    }
    return count;
  });
}

function downloads({ port, request, ms }: Round): Promise<{ count: number }> {
  const untilMs = performance.now() + ms;
  return inParallel(DOWNLOADS, async () => {
    const socket = await open(port);
    let count = 0;
    for (; performance.now() < untilMs; count += 1) await exchange(socket, request);
    socket.destroy();
    return count;
  });
}

const answers = { connections, downloads };
export type OtherLoadAnswers = typeof answers;
answerParent(answers);
