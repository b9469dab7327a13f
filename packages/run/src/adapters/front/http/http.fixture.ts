/** What the tests share that compare a request through the front with a direct one. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, onTestFinished } from 'vitest';
import type { Address, ProxyPlan } from '../../../plan.ts';
import { NEW, OLD, reservePort, startFront } from '../front.fixture.ts';

export interface Route {
  readonly to: Address;
  readonly token: string;
}

interface Routes {
  readonly direct: Route;
  /** Through the front, with the daemon's version and with another. */
  readonly proxied: readonly [Route, Route];
}

export function routesOf({ listen, to }: { listen: Address; to: Address }): Routes {
  const direct = { to, token: NEW.token };
  return {
    direct,
    proxied: [
      { to: listen, token: NEW.token },
      { to: listen, token: OLD.token },
    ],
  };
}

/** The daemon has the new version, so that its responses are filtered. It must answer at `/ready`. */
export async function standBefore(
  daemon: Server,
  plan: Partial<ProxyPlan> = {},
): Promise<Routes & Awaited<ReturnType<typeof startFront>> & { sockets: Socket[] }> {
  const port = await reservePort('/ready');
  const sockets: Socket[] = [];
  daemon.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(daemon.listen(port.to), 'listening');
  const started = await startFront({ ports: [port], ...plan });
  onTestFinished(() => {
    daemon.close();
    for (const socket of sockets) socket.destroy();
  });
  expect(await started.serve(NEW)).toBe('ready');
  return { ...started, ...routesOf(port), sockets };
}

/** Expects the same result on each route, and returns it. */
export async function compare<T>({ direct, proxied }: Routes, send: (route: Route) => Promise<T>): Promise<T> {
  const expected = await send(direct);
  for (const route of proxied) expect(await send(route), route.token).toEqual(expected);
  return expected;
}

export function createFolder(): string {
  const folder = mkdtempSync(`${tmpdir()}/rc-http-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

export function createCertificate(): NonNullable<ProxyPlan['tls']> {
  const folder = createFolder();
  const words = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api.test -keyout key -out cert';
  execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'ignore' });
  return { cert: `${folder}/cert`, key: `${folder}/key` };
}
