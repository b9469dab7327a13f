/** A service with streams and redirects behind several proxies, and one agent that watches all of them. */
import type { ChildProcess } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, expect } from 'vitest';
import type { Child } from './child.ts';
import { freePort } from './fleet.ts';
import { findProxies, type PreparedProxy, type ProxyName, prepareProxy } from './proxies.ts';
import { useFleet } from './use-fleet.ts';

/** Without `-check`, the proxy has a map and an access log. */
export type Setup = ProxyName | 'nginx-check' | 'caddy-check';

interface ProxiedService {
  readonly fleet: ReturnType<typeof useFleet>;
  readonly proxy: (setup: Setup) => PreparedProxy;
  readonly agent: () => Child;
  readonly startAgent: () => void;
  /** Does what `systemctl` does with Debian's units. */
  readonly control: (setup: Setup, action: 'reload' | 'restart') => Promise<void>;
  readonly call: (setup: Setup, path: string, headers?: Record<string, string>, body?: string) => Promise<Response>;
  readonly rotation: () => Promise<RotationStatus>;
}

const found = await findProxies();
export const hasProxies = Object.values(found).every(({ program }) => program !== undefined);
export const proxyNameOf = (setup: Setup): ProxyName => setup.replace('-check', '') as ProxyName;
export const PATIENTLY = { timeout: 90_000, interval: 250 };

/** `edit` changes the configuration of each proxy, as a team would. */
export function useProxiedService(
  setups: readonly Setup[],
  token: string,
  edit: (config: string) => string,
): ProxiedService {
  const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '3s'] });
  const service = createServer({ maxHeaderSize: 1_000_000 }, answer).on('upgrade', ({ headers }, socket) => {
    const accept = hash('sha1', `${headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`, 'base64');
    const upgrade = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${accept}`;
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${upgrade}\r\n\r\n`);
    const ping = setInterval(() => socket.write(Uint8Array.of(0x89, 0)), 1_000);
    socket.on('error', () => undefined).on('close', () => clearInterval(ping));
    socket.resume().on('end', () => socket.destroy());
  });
  const proxies = new Map<Setup, PreparedProxy>();
  const running = new Map<Setup, ChildProcess>();
  let agent: Child;
  const proxy = (setup: Setup) => proxies.get(setup) as PreparedProxy;
  const startAgent = () => {
    agent = fleet().startAgent('web-1', '--config', join(fleet().dir, 'web-1.yaml'));
  };

  beforeAll(async () => {
    await once(service.listen(0, '127.0.0.1'), 'listening');
    const { port: servicePort } = service.address() as AddressInfo;
    const tokenFiles = [];
    for (const name of setups) {
      const dir = join(fleet().dir, name);
      const port = await freePort();
      const socket = join(fleet().dir, `${name}.sock`);
      const isCheck = name.endsWith('-check');
      const place = { dir, port, servicePort, header: 'X-Node-Token', ...(isCheck ? { checkSocket: socket } : {}) };
      const prepared = prepareProxy(proxyNameOf(name), found[proxyNameOf(name)].program as string, place);
      proxies.set(name, prepared);
      writeFileSync(prepared.config, edit(readFileSync(prepared.config, 'utf8')));
      const probe = { socket, probe_url: `http://127.0.0.1:${port}/`, trusted_proxies: ['127.0.0.1'] };
      const map = isCheck ? {} : { access_log: prepared.log, ...prepared.reload };
      tokenFiles.push({ name, path: prepared.tokenFile, secret: 'api', ...probe, ...map });
    }
    const joinFile = fleet().write('web-1.token', await fleet().addHost('web-1'));
    fleet().write('web-1.yaml', JSON.stringify({ join: joinFile, token_files: tokenFiles }));
    startAgent();
    const file = fleet().write('api', token);
    expect(await fleet().rollcall('secret', 'import', 'api', '--file', file, '--used-by', 'all')).toMatchObject({
      code: 0,
    });
    for (const name of setups) {
      await fleet().waitUntil(`${name} has a token`, async () => existsSync(proxy(name).tokenFile));
      running.set(name, proxy(name).start());
    }
    const isReady = async () => {
      const { services, tokenFiles: files } = await fleet().agentStatus('web-1');
      return services?.every((one) => one.passed && one.reports) && files?.every(({ state }) => state === 'reloaded');
    };
    await fleet().waitUntil('each proxy has passed its probe', isReady, { withinMs: PATIENTLY.timeout });
  }, 180_000);

  afterAll(async () => {
    service.close().closeAllConnections();
    await Promise.all([...running.values()].map(stop));
  });

  return {
    fleet,
    proxy,
    agent: () => agent,
    startAgent,
    async control(setup, action) {
      const child = running.get(setup) as ChildProcess;
      await (action === 'reload' ? proxy(setup).reloadConfig(child) : stop(child));
      if (action === 'restart') running.set(setup, proxy(setup).start());
    },
    call: (setup, path, headers, body) =>
      fetch(`http://127.0.0.1:${proxy(setup).port}${path}`, {
        headers: { 'X-Node-Token': token, connection: 'close', ...headers },
        ...(body === undefined ? {} : { method: 'POST', body }),
      }),
    rotation: () => fleet().ask<RotationStatus>('GET', '/v1/rotations/api'),
  };
}

function answer(request: IncomingMessage, response: ServerResponse): void {
  if (request.url === '/events') {
    response.writeHead(200, { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no' }).write(':\n\n');
    const ping = setInterval(() => response.write(':\n\n'), 1_000);
    response.on('close', () => clearInterval(ping));
  } else if (request.url === '/download') response.writeHead(200, { 'X-Accel-Redirect': '/internal' }).end();
  else if (request.url === '/missing') response.writeHead(404).end();
  else {
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
    });
    request.on('end', () => response.end(`${bytes} bytes`));
  }
}

async function stop(child: ChildProcess): Promise<void> {
  if (child.kill('SIGTERM')) await once(child, 'close');
}
