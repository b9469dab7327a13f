/** Real certificates, and a front before a TLS server in the test's own process. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { Address } from '../../plan.ts';
import { ServerKeys } from '../../tls/server-keys.ts';
import { reservePort, startFront } from '../front/front.fixture.ts';
import { createFolder } from '../front/http/http.fixture.ts';
import { openKeySource } from './key-source.ts';
import { TlsPort } from './tls-port.ts';

export interface Pair {
  readonly cert: string;
  readonly key: string;
}

export interface TlsFront extends Awaited<ReturnType<typeof startFront>> {
  readonly listen: Address;
  readonly to: Address;
  readonly keyFile: string;
  /** Whether callers may reach the server unchecked. */
  readonly bypass: { isAllowed: boolean };
}

/** Returns a certificate for api.test. With an `issuer`, that one signs it, and follows it in the chain. */
export function createPair(kind: 'ec' | 'rsa' = 'ec', issuer?: Pair): Pair {
  const cwd = createFolder();
  const newKey = kind === 'ec' ? 'ec -pkeyopt ec_paramgen_curve:P-256' : 'rsa:2048';
  if (issuer) writeFileSync(`${cwd}/issuer`, issuer.key + issuer.cert);
  const subject = issuer ? '/CN=leaf -CA issuer' : '/CN=api.test';
  const words = `req -x509 -newkey ${newKey} -nodes -subj ${subject} -addext subjectAltName=DNS:api.test -keyout key -out cert`;
  execFileSync('openssl', words.split(' '), { cwd, stdio: 'ignore' });
  return { cert: readFileSync(`${cwd}/cert`, 'utf8') + (issuer?.cert ?? ''), key: readFileSync(`${cwd}/key`, 'utf8') };
}

/** Starts a front whose key file contains `key`. Its server has yet to listen. */
export async function startTlsFront(key: string): Promise<TlsFront> {
  const { listen, to, readyPath } = await reservePort();
  const folder = createFolder();
  const bypass = { isAllowed: true };
  const keyFile = `${folder}/key`;
  writeFileSync(keyFile, key);
  const source = openKeySource(keyFile, `${folder}/saved`, () => undefined);
  onTestFinished(() => source[Symbol.dispose]());
  const serverTls = new TlsPort({
    ...{ to, name: 'api.test', targetOf: () => to, keys: new ServerKeys(source, () => performance.now()) },
    ...{ mayBypass: () => bypass.isAllowed, holdLimit: 9, holdTimeoutMs: 20_000, testIntervalMs: 100 },
  });
  const started = await startFront({ ports: [{ listen, to: serverTls.to, readyPath, serverTls }] });
  const timer = setInterval(() => started.front.poll(undefined), 50);
  onTestFinished(() => clearInterval(timer));
  return { ...started, listen, to, keyFile, bypass };
}

/** Resolves to a function that stops the server, and closes its connections. */
export async function listenAt(server: Server, to: Address): Promise<() => Promise<void>> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen({ host: to.host, port: to.port }), 'listening');
  const stop = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve());
      for (const socket of sockets) socket.destroy();
    });
  onTestFinished(stop);
  return stop;
}

export function connectTo({ host, port }: Address, options: ConnectionOptions = {}): TLSSocket {
  const socket = connect({ host, port, servername: 'api.test', rejectUnauthorized: false, ...options });
  onTestFinished(() => void socket.destroy());
  return socket;
}
