/** Tests a service's socket: permissions, stale sockets, and malformed input. */
import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { FakeClock } from '@rollcall/core/testing';
import { createLog } from '@rollcall/protocol/adapters/log';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ServiceRequests, ServiceSockets, ServiceTokenFile } from '../../services/service-ports.ts';
import { CHECK_HEADER_BYTES, openServiceSockets } from './service-server.ts';

const accounts = {
  userId: async (name: string) => (name === 'web' ? 33 : undefined),
  groupId: async (name: string) => (name === 'web' ? 34 : undefined),
};

const log = createLog('silent');

let dir: string;
let socket: string;
let reported: string[];
const opened: ServiceSockets[] = [];

const requests: ServiceRequests = {
  check: (_headers, connection) => ({ status: 200, headers: ['X-Connection', connection], body: 'checked' }),
  reportUsage: (body) => void reported.push(Buffer.from(body).toString()),
};

async function open(changes: Partial<ServiceTokenFile> = {}, listen?: string): Promise<void> {
  const service = { probeUrl: 'http://[::1]/', header: 'X-Node-Token', trustedProxies: [], socket };
  const tokenFile = {
    name: 'api',
    path: '/a',
    secret: 'api',
    mode: 0o640,
    variable: 'NODE_TOKEN',
    service: { ...service, ...(listen && { listen }) },
  };
  opened.push(
    await openServiceSockets({ accounts, clock: new FakeClock(), log }, { ...tokenFile, ...changes }, requests),
  );
}

const ask = (path: string, method = 'GET', body = '') =>
  new Promise<string>((resolve, reject) => {
    const sent = request({ socketPath: socket, path, method }, (answer: IncomingMessage) => {
      let text = '';
      answer.on('data', (part: Buffer) => {
        text += part;
      });
      answer.once('end', () => resolve(`${answer.statusCode} ${text}`));
    });
    sent.once('error', reject).end(body);
  });

const freePort = () =>
  new Promise<number>((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port } = server.address() as { port: number };
      server.close(() => resolve(port));
    });
  });

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rollcall-service-'));
  socket = join(dir, 'deep', 'er', 'api.sock');
  reported = [];
});
afterEach(async () => {
  for (const one of opened.splice(0)) await one.close();
  rmSync(dir, { recursive: true });
});

it('answers checks and accepts usage reports', async () => {
  await open();
  expect(await ask('/v1/check')).toBe('200 checked');
  expect(await ask('/v1/check?a', 'POST', 'ignored')).toBe('200 checked');
  expect(await ask('/v1/check/nodes/7', 'DELETE')).toBe('200 checked');
  expect(await ask('/v1/usage', 'POST', '{"uses":[]}')).toBe('204 ');
  expect(reported).toEqual(['{"uses":[]}']);
  for (const [path, method] of [
    ['/v1/usage', 'GET'],
    ['/v1/checked', 'GET'],
    ['/v1/status', 'GET'],
    ['/', 'POST'],
  ] as const)
    expect(await ask(path, method)).toMatch(/^404 .*not_found/);
});

it('accepts usage only on the Unix socket, because any local user can connect over TCP', async () => {
  const port = await freePort();
  await open({}, `127.0.0.1:${port}`);
  const body = JSON.stringify({ uses: [{ version: 1, source: '10.0.4.7', userAgent: 'made up', count: 1 }] });
  expect((await fetch(`http://127.0.0.1:${port}/v1/check`)).status).toBe(200);
  expect((await fetch(`http://127.0.0.1:${port}/v1/usage`, { method: 'POST', body })).status).toBe(404);
  expect(reported).toEqual([]);
});

it('accepts a report of maximum size, even with escaped characters', async () => {
  await open();
  // Go writes `<` like this.
  const use = `{"version":1,"source":"2001:db8:1234:5678:1234:5678:1234:5678","userAgent":"${'\\u003c'.repeat(128)}","count":1}`;
  const body = `{"uses":[${Array(limits.usesPerReport).fill(use).join()}]}`;
  expect(await ask('/v1/usage', 'POST', body)).toBe('204 ');
});

it('is accessible to the users who can read the token file', async () => {
  await open();
  expect(statSync(socket).mode & 0o777).toBe(0o660);
  await opened.pop()?.close();
  // Skipped without root, because only root can change a file's owner.
  if (process.getuid?.() !== 0) return;
  await open({ mode: 0o400, owner: 'web', group: 'web' });
  const { mode, uid, gid } = statSync(socket);
  expect([mode & 0o777, uid, gid]).toEqual([0o600, 33, 34]);
  await opened.pop()?.close();
  await expect(open({ owner: 'no-such-user' })).rejects.toMatchObject({ code: 'token_file_owner_unknown' });
});

it('replaces the socket of a killed agent, and nothing else', async () => {
  const script = `require('net').createServer().listen(${JSON.stringify(socket)}, () => console.log('open'))`;
  execFileSync('mkdir', ['-p', join(dir, 'deep', 'er')]);
  const other = spawn(process.execPath, ['-e', script]);
  await new Promise((resolve) => other.stdout.once('data', resolve));
  await expect(open()).rejects.toMatchObject({ code: 'service_socket_failed', details: { cause: 'EEXIST' } });
  const ended = new Promise((resolve) => other.once('exit', resolve));
  other.kill('SIGKILL');
  await ended;
  await open();
  expect(await ask('/v1/check')).toBe('200 checked');
  await opened.pop()?.close();
  writeFileSync(socket, 'an unrelated file');
  await expect(open()).rejects.toMatchObject({ code: 'service_socket_failed' });
});

it('refuses a directory in which another user could replace the socket', async () => {
  socket = join(dir, 'api.sock');
  chmodSync(dir, 0o770);
  const unsafe = { code: 'socket_directory_unsafe' };
  await expect(open()).rejects.toMatchObject({ ...unsafe, details: { cause: expect.stringContaining('chmod go-w') } });
  chmodSync(dir, 0o700);
  if (process.getuid?.() === 0) {
    chownSync(dir, 33, 34);
    await expect(open({ owner: 'web' })).rejects.toMatchObject(unsafe);
    chownSync(dir, 0, 0);
  }
  expect(existsSync(socket)).toBe(false);
  await open();
  expect(await ask('/v1/check')).toBe('200 checked');
  await opened.pop()?.close();
  expect(existsSync(socket)).toBe(false);
});

it('reports a check port that another program is using', async () => {
  const port = await freePort();
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
  const taken = { code: 'check_port_not_held', details: { cause: 'EADDRINUSE' } };
  await expect(open({}, `127.0.0.1:${port}`)).rejects.toMatchObject(taken);
  await new Promise((resolve) => other.close(resolve));
  await open({}, `127.0.0.1:${port}`);
});

it('rejects a path that is too long', async () => {
  socket = join(dir, 's'.repeat(limits.unixSocketPathBytes));
  await expect(open()).rejects.toMatchObject({ code: 'socket_path_too_long' });
});

it('survives garbage and floods', async () => {
  await open();
  const garbage = ['\0\0\0', 'GET', `GET /v1/check HTTP/1.1\r\nA: ${'a'.repeat(CHECK_HEADER_BYTES)}\r\n\r\n`];
  await Promise.all(
    Array.from({ length: 200 }, async (_, at) => {
      const client = connect({ path: socket });
      client.on('error', () => undefined);
      await new Promise((resolve) => client.write(garbage[at % garbage.length] ?? '', resolve));
    }),
  );
  expect(await ask('/v1/usage', 'POST', 'x'.repeat(limits.usageBodyBytes + 1)).catch(() => '413')).toMatch(/^413/);
  expect(reported).toEqual([]);
  expect(await ask('/v1/check')).toBe('200 checked');
});

it('logs an internal error without its message', { tags: ['injects-bug'] }, async () => {
  const error = vi.spyOn(log, 'error');
  vi.spyOn(requests, 'reportUsage').mockImplementationOnce(() => {
    throw new TypeError('hunter2');
  });
  await open();
  expect(await ask('/v1/usage', 'POST', '{}')).toMatch(/^500 /);
  expect(await ask('/v1/usage', 'POST', '{}')).toBe('204 ');
  expect(error.mock.calls).toEqual([
    ['a request to the agent failed', { code: 'internal', route: '/v1/usage', cause: 'TypeError' }],
  ]);
});
