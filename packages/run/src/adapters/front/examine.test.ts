import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { examine } from './examine.ts';

const WAIT = { timeout: 20_000 };

/** Asks a program that leaves every answer to the test. */
async function ask(timeoutMs = 600_000) {
  const asked: ServerResponse[] = [];
  const program = createServer((_, response) => void asked.push(response)).listen(0, '127.0.0.1');
  await once(program, 'listening');
  onTestFinished(() => program.close().closeAllConnections());
  const { port } = program.address() as AddressInfo;
  const to = { host: '127.0.0.1', port, text: `127.0.0.1:${port}` };
  const status = examine({ to, path: '/', timeoutMs }, [{}]).then((examined) => examined?.status);
  const responseAt = async (at: number): Promise<ServerResponse> => {
    await expect.poll(() => asked.length, WAIT).toBeGreaterThan(at);
    return asked[at] as ServerResponse;
  };
  return { status, responseAt };
}

it('asks again while the first readiness request hangs', async () => {
  const { status, responseAt } = await ask();
  (await responseAt(1)).writeHead(204).end();
  expect(await status).toBe(204);
});

it('waits for the slow answer of a program that turns further requests away', async () => {
  const { status, responseAt } = await ask();
  (await responseAt(1)).writeHead(503).end();
  (await responseAt(2)).destroy();
  await responseAt(3);
  (await responseAt(0)).writeHead(204).end();
  expect(await status).toBe(204);
});

it('takes a timeout that was measured from a slow first start', async () => {
  const { status, responseAt } = await ask(32_000.75);
  (await responseAt(0)).writeHead(204).end();
  expect(await status).toBe(204);
});
