/** Tests which CAs outbound connections trust, and when they bypass the proxy. */
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer as createPlainServer, type Server } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, vi } from 'vitest';
import { codeOf } from '../error-text.ts';
import { dial } from './dial.ts';

const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
afterAll(() => rmSync(dir, { recursive: true }));

/** As a proxy, the server forbids every connection. */
async function listen(server: Server) {
  server.on('connect', (_, socket) => socket.on('error', () => undefined).end('HTTP/1.1 403 No\r\n\r\n'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  afterAll(() => server.close().closeAllConnections());
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

/** Answers whether the client has shown the server's own certificate. */
async function serve(name: string) {
  const create = `req -x509 -newkey ed25519 -nodes -keyout key -out ${name} -subj /CN=${name} -addext subjectAltName=IP:127.0.0.1`;
  execFileSync('openssl', create.split(' '), { cwd: dir, stdio: 'ignore' });
  const pair = { cert: readFileSync(join(dir, name), 'utf8'), key: readFileSync(join(dir, 'key'), 'utf8') };
  const options = { ...pair, ca: pair.cert, requestCert: true, rejectUnauthorized: false };
  const target = await listen(
    createServer(options, ({ socket }, response) => response.end(Reflect.get(socket, 'authorized') ? 'mutual' : 'ok')),
  );
  return { pair, target, url: `https://127.0.0.1:${target.port}` };
}

const system = await serve('system');
const extra = await serve('extra');
const unknown = await serve('unknown');
const proxy = await listen(createPlainServer());

// Node reads the trust store once, so this needs a new process.
// Runs only where SSL_CERT_FILE names that store.
it.runIf(process.platform === 'linux')(
  'trusts the machine’s CAs, unless a connection has its own trust',
  { timeout: 60_000 },
  async () => {
    const script = `
    import { dialTls, outboundFetch } from './outbound.ts';
    const { system, extra, unknown } = JSON.parse(process.env.SERVERS);
    const ask = ({ url }, tls) => outboundFetch(url, { tls }).then((response) => response.text(), ({ code }) => code);
    const seen = { system: await ask(system), extra: await ask(extra), unknown: await ask(unknown) };
    seen.withCertificate = await ask(system, system.pair);
    seen.withOwnCa = await ask(system, { ca: unknown.pair.cert });
    const pinned = await dialTls(system.target, { rejectUnauthorized: false }, new AbortController().signal);
    seen.pinned = pinned.destroy().authorizationError;
    Object.assign(process.env, { HTTPS_PROXY: system.url, ROLLCALL_PROXY_ONLY: 'true' });
    console.log(JSON.stringify({ ...seen, proxy: await ask(unknown) }));`;
    const env = {
      SERVERS: JSON.stringify({ system, extra, unknown }),
      SSL_CERT_FILE: join(dir, 'system'),
      SSL_CERT_DIR: mkdtempSync(join(dir, 'empty')),
      NODE_EXTRA_CA_CERTS: join(dir, 'extra'),
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
    };
    const args = ['--conditions=rollcall-source', '--input-type=module', '-e', script];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname, env });
    const untrusted = 'DEPTH_ZERO_SELF_SIGNED_CERT';
    expect(JSON.parse(stdout)).toEqual({
      system: 'ok',
      extra: 'ok',
      unknown: untrusted,
      withCertificate: 'mutual',
      withOwnCa: untrusted,
      pinned: untrusted,
      proxy: 'HTTP_403',
    });
  },
);

it.each([
  [{}, 'connected'],
  [{ ROLLCALL_PROXY_ONLY: 'true' }, 'HTTP_403'],
  [{ ROLLCALL_PROXY_ONLY: 'true', NO_PROXY: '127.0.0.1' }, 'connected'],
])('obeys ROLLCALL_PROXY_ONLY behind a proxy that refuses: case %#', async (variables, expected) => {
  const environment = { HTTPS_PROXY: `127.0.0.1:${proxy.port}`, ...variables };
  const { signal } = new AbortController();
  const dialed = dial(system.target, signal, (path) => path.connect({ ca: system.pair.cert }), environment);
  expect(await dialed.then((socket) => socket.destroy() && 'connected', codeOf)).toBe(expected);
});

it.each([
  ['false', 1],
  ['true', 0],
])('with an invalid proxy and ROLLCALL_PROXY_ONLY=%s, offers %i paths', async (ROLLCALL_PROXY_ONLY, paths) => {
  const establish = vi.fn(() => Promise.reject(new Error('opens no connection')));
  const environment = { HTTPS_PROXY: 'socks5://proxy.invalid', ROLLCALL_PROXY_ONLY };
  const dialed = dial({ host: 'hub.invalid', port: 443 }, new AbortController().signal, establish, environment);
  await expect(dialed).rejects.toMatchObject({ code: 'INVALID_URL' });
  expect(establish).toHaveBeenCalledTimes(paths);
});
