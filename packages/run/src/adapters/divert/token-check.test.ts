import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { TokenCheck } from './token-check.ts';

const token = { version: 2, token: 'new' };

/** Resolves to the number of rounds, each of which ends with a wrong token. */
async function proveReload(answerMs: number): Promise<number> {
  let asked = 0;
  const server = createServer(({ headers }, response) => {
    const isRight = headers['x-node-token'] === token.token;
    if (!isRight) asked += 1;
    setTimeout(() => response.writeHead(isRight ? 200 : 401).end(), isRight ? answerMs : 0);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const plan = { places: { header: ['X-Node-Token'] } } as unknown as ConstructorParameters<typeof TokenCheck>[0];
  const check = new TokenCheck(plan);
  vi.spyOn(check, 'read').mockReturnValue({ accept: [token], send: 2 } as unknown as TokenCheck['tokens']);
  const to = { host: '127.0.0.1', port, text: `127.0.0.1:${port}` };
  expect(await check.find({ to, path: '/', timeoutMs: 30_000 }, 2, true)).toEqual({ token, isProven: true });
  return asked;
}

it('asks a slow server fewer times to prove its reload', { timeout: 30_000 }, async () => {
  const [quick, slow] = await Promise.all([proveReload(0), proveReload(1_500)]);
  expect(slow).toBe(3);
  expect(quick).toBeGreaterThan(slow);
});
