import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { IssuerContext } from '../../issuer-provider.ts';
import { createPgBouncer } from './pgbouncer.ts';

it('mentions auth_file if the console does not answer a login, and pauses before the next one', async () => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `postgresql://rollcall@127.0.0.1:${(server.address() as AddressInfo).port}/pgbouncer`;
  let nowMs = 0;
  let logins = 0;
  const context = {
    timeoutMs: 2_000,
    signal: new AbortController().signal,
    clock: {
      monotonic: () => nowMs,
      after(ms: number, task: () => void) {
        const timer = setTimeout(task, ms);
        return () => clearTimeout(timer);
      },
    },
    readFile: () => Promise.resolve(Buffer.from(`password-${++logins}`)),
  } as unknown as IssuerContext;
  const pooler = createPgBouncer({ url, passwordFile: '/password', application: 'test', servers: [] }, context);

  await expect(pooler.read('shop')).rejects.toThrow('auth_file');
  await expect(pooler.warn(['app'])).rejects.toThrow('auth_file');
  expect(logins).toBe(1);
  nowMs = 30_000;
  await expect(pooler.read('shop')).rejects.toThrow('auth_file');
  expect(logins).toBe(2);
}, 60_000);
