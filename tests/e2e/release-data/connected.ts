/** What `record-connected.ts` and its test both know about the archive of a fleet that is connected to other systems. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { freePort } from '../harness/fleet.ts';
import { findProxies, type ProxyName, proxyNames } from '../harness/proxies.ts';
import { archiveOf } from './archive.ts';

export type Ports = Readonly<Record<ProxyName | 'service', number>>;

/** `facts.json`. */
export interface ConnectedFacts {
  readonly stoppedAtMs: number;
  /** When a schedule of the secret `due` starts a rotation. */
  readonly dueAtMs: number;
  /** The files name these, so a test replaces them with its own. */
  readonly place: { readonly dir: string; readonly owner: string; readonly ports: Ports };
  /** What the release said about its data, by the path of the request. */
  readonly answers: Readonly<Record<string, object>>;
  /** Vault keeps nothing in development mode. */
  readonly vault: { readonly keyBackup: string; readonly versions: readonly object[] };
}

export const FIRST_KEY = 'key-of-the-vendor-0123456789';
export const INNER_TOKEN = 'inner-token-of-the-service-0123456789';

const found = await findProxies();
export const hasProxies: boolean = proxyNames.every((name) => found[name].program !== undefined);

export function connectedArchiveOf(commit: string): string {
  return archiveOf(commit).replace(/\.tar\.gz$/, '.connected.tar.gz');
}

export async function choosePorts(): Promise<Ports> {
  return { nginx: await freePort(), haproxy: await freePort(), caddy: await freePort(), service: await freePort() };
}

/** Starts each proxy with `DIR/NAME.conf`, before a service that requires the inner token. Returns how to stop them. */
export async function startProxies(dir: string, ports: Ports): Promise<() => Promise<void>> {
  const service = createServer(({ headers }, response) => {
    response.writeHead(headers['x-node-token'] === INNER_TOKEN ? 200 : 500).end(headers['x-rollcall-version']);
  });
  await once(service.listen(ports.service, '127.0.0.1'), 'listening');
  const reload = `HOME=${dir}/temp exec '${found.caddy.program}' reload --force --adapter caddyfile --config ${dir}/caddy.conf`;
  writeFileSync(join(dir, 'temp/reload-caddy.sh'), reload);
  const flags = {
    nginx: ['-p', dir, '-e', 'stderr', '-c'],
    haproxy: ['-db', '-f'],
    caddy: ['run', '--adapter', 'caddyfile', '--config'],
  };
  const children = proxyNames.map((name): ChildProcess => {
    const args = [...flags[name], join(dir, `${name}.conf`)];
    const child = spawn(found[name].program ?? name, args, {
      env: { HOME: join(dir, 'temp') },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    // HAProxy clears O_APPEND on its standard output, so it would overwrite an existing log from the start.
    child.stdout.on('data', (lines: Buffer) => appendFileSync(join(dir, `web-1.d/log/${name}.log`), lines));
    return child;
  });
  return async () => {
    service.close().closeAllConnections();
    await Promise.all(children.filter((child) => child.kill('SIGTERM')).map((child) => once(child, 'close')));
  };
}
