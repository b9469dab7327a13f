/** `edge-1` runs nginx with the generated configuration, and keeps the token in Vault. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { freePort } from '../../e2e/harness/fleet.ts';
import { type PreparedProxy, prepareProxy } from '../../e2e/harness/proxies.ts';
import { Agent } from './agent.ts';
import type { Site } from './site.ts';

export interface EdgeHost {
  readonly agent: Agent;
  readonly proxy: PreparedProxy;
  readonly nginx: ChildProcess;
  readonly url: string;
}

export async function startEdgeHost(site: Site, joinToken: string): Promise<EdgeHost> {
  const { fleet, cleanup } = site;
  const backend = cleanup.use(createServer((_request, response) => response.end()));
  await once(backend.listen(0, '127.0.0.1'), 'listening');
  const dir = join(fleet.dir, 'nginx');
  const port = await freePort();
  const servicePort = (backend.address() as AddressInfo).port;
  const proxy = prepareProxy('nginx', 'nginx', { dir, port, servicePort, header: 'X-Node-Token' });
  // Workers reopen the log themselves, and its directory is private.
  if (process.getuid?.() === 0) appendFileSync(proxy.config, 'user root;\n');
  const url = `http://127.0.0.1:${port}/`;
  const watched = { probe_url: url, access_log: proxy.log, socket: `${dir}.sock` };
  const agent = new Agent(site, 'edge-1', joinToken, {
    token_files: [
      { name: 'nginx', secret: 'api-token', path: proxy.tokenFile, ...watched, reload_pid_file: join(dir, 'pid') },
      { name: 'vault', secret: 'api-token', store: 'vault://secret/api-token' },
    ],
  });
  await agent.ready(proxy.tokenFile);
  const nginx = cleanup.adopt(proxy.start(), async (one) => void (one.kill() && (await once(one, 'close'))));
  await site.until('nginx listens', () => existsSync(join(dir, 'pid')));
  await site.until('Vault has the token', site.storedToken);
  site.sendTraffic(url);
  return { agent, proxy, nginx, url };
}
