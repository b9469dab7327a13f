import { once } from 'node:events';
import { request } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { type Exchange, exchange, readAnswer } from './exchange.ts';

/** The server writes `text` as soon as a client connects, and then ends or stays silent. */
async function ask(text: string, ends: boolean, more: Partial<Exchange<string>> = {}): Promise<string> {
  const closed = Promise.withResolvers<void>();
  const server = createServer((socket) => {
    socket.on('error', () => undefined).on('close', () => closed.resolve());
    socket.resume()[ends ? 'end' : 'write'](text);
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const outcome = await exchange(request({ host: '127.0.0.1', port, agent: false }), {
    signal: new AbortController().signal,
    read: async (response) => Buffer.from((await readAnswer(response, 4)).body).toString(),
    ...more,
  }).catch((error: unknown) => (error as NodeJS.ErrnoException).code ?? (error as Error).message);
  await closed.promise;
  return outcome;
}

const head = (length: number) => `HTTP/1.1 200 OK\r\nContent-Length: ${length}\r\n\r\n`;

it.each([
  [`${head(4)}body`, false, 'body'],
  [`${head(5)}large`, false, 'EFBIG'],
  [`${head(4)}bo`, true, 'ECONNRESET'],
  ['', true, 'ECONNRESET'],
  ['HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n', false, 'HPE_INVALID_STATUS'],
])('finishes and closes the connection when the peer sends %j', async (text, ends, expected) => {
  expect(await ask(text, ends)).toBe(expected);
});

it('stops waiting for an incomplete body when the signal aborts', async () => {
  const deadline = new AbortController();
  const read: Exchange<string>['read'] = async (response) => {
    deadline.abort(new Error('too late'));
    return `${(await readAnswer(response, 4)).status}`;
  };
  expect(await ask(`${head(4)}bo`, false, { signal: deadline.signal, read })).toBe('too late');
});

it('returns no response while the caller is still verifying the peer', async () => {
  const send: Exchange<string>['send'] = async (unsent) => {
    await once(unsent.end(), 'response');
    throw new Error('untrusted');
  };
  expect(await ask(`${head(4)}body`, false, { send })).toBe('untrusted');
});
