/** One site on each proxy, running before Rollcall knows of it. The service behind them checks one fixed token. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect } from 'vitest';
import { freePort } from '../harness/fleet.ts';
import { type ProxyName, proxyNames } from '../harness/proxies.ts';
import { replaceWorkers } from '../harness/replace-workers.ts';
import { findTool } from '../harness/tool.ts';
import type { UserHost } from './user-host.ts';

export interface RunningSites {
  readonly url: (proxy: ProxyName) => string;
  readonly ask: (proxy: ProxyName, token: string) => Promise<Response>;
  readonly reloadFlags: (proxy: ProxyName) => string[];
  /** Writes the site anew, with lines at the places that the guide of 0.3.0 names. */
  readonly write: (proxy: ProxyName, ...lines: string[]) => void;
  readonly replace: (proxy: ProxyName, from: string | RegExp, to: string) => void;
  /** Resolves when the proxy serves only its current files. `how` replaces the usual command. */
  readonly reload: (proxy: ProxyName, how?: () => unknown) => Promise<void>;
  readonly reloads: Readonly<Record<ProxyName, number>>;
}

const FILES = { nginx: 'site.conf', haproxy: 'haproxy.cfg', caddy: 'Caddyfile' } as const;

export function useRunningSites(host: UserHost, token: string): RunningSites {
  const service = createServer(({ headers }, response) =>
    response.writeHead(headers['x-node-token'] === token ? 200 : 403).end(JSON.stringify(headers)),
  );
  const ports = { nginx: 0, haproxy: 0, caddy: 0 };
  const reloads = { ...ports };
  const read = (proxy: ProxyName): string => readFileSync(host.path(FILES[proxy]), 'utf8');
  const reloadCaddy = (): string => `${findTool('caddy')} reload --force --config ${host.path('Caddyfile')}`;
  const hasLoaded = (proxy: ProxyName): Promise<unknown> =>
    host
      .fleet()
      .waitUntil(
        `${proxy} has loaded its site`,
        async () =>
          (await sites.ask(proxy, token).catch(() => undefined))?.headers.get('x-load') === String(reloads[proxy]),
        { story: host.output },
      );
  const sites: RunningSites = {
    reloads,
    url: (proxy) => `http://127.0.0.1:${ports[proxy]}/`,
    ask: (proxy, sent) => fetch(sites.url(proxy), { headers: { 'x-node-token': sent, connection: 'close' } }),
    reloadFlags: (proxy) =>
      ({
        nginx: ['--reload-pid-file', 'nginx.pid'],
        haproxy: ['--reload-haproxy-socket', 'stats.sock'],
        caddy: ['--reload-command', reloadCaddy()],
      })[proxy],
    write(proxy, first = '', second = '', third = '') {
      const port = ports[proxy];
      const to = `127.0.0.1:${(service.address() as AddressInfo).port}`;
      const texts = {
        nginx: `${first}\nserver {\n${second}\nlisten 127.0.0.1:${port}; add_header X-Load 0;\nproxy_set_header X-Site one;\nlocation / {\n${third}\nproxy_pass http://${to};\n}\n}\n`,
        haproxy: `global\nmaxconn 100\npidfile haproxy.pid\nstats socket ${host.path('stats.sock')} level admin\nlog stdout format raw local0
defaults\nmode http\nlog global\noption httplog\ntimeout connect 30s\ntimeout client 30s\ntimeout server 30s
frontend site\nbind 127.0.0.1:${port}\nhttp-response set-header X-Load 0\n${first}\ndefault_backend app\nbackend app\nserver app ${to}\n`,
        caddy: `{\n${first}\nauto_https off\n}\nhttp://:${port} {\nbind 127.0.0.1\nheader X-Load 0\n${second || `log {\noutput file ${host.path('own.log')}\n}`}\nreverse_proxy ${to}\n}\n`,
      };
      host.write(FILES[proxy], texts[proxy]);
    },
    replace: (proxy, from, to) => void host.write(FILES[proxy], read(proxy).replace(from, to)),
    async reload(proxy, how) {
      reloads[proxy] += 1;
      sites.replace(proxy, /X-Load \d+/, `X-Load ${reloads[proxy]}`);
      const command = {
        nginx: 'kill -HUP $(cat nginx.pid)',
        haproxy: 'kill -USR2 $(cat haproxy.pid)',
        caddy: reloadCaddy(),
      }[proxy];
      const reload = how ?? (async () => expect(await host.sh(command)).toMatchObject({ code: 0 }));
      await (proxy === 'caddy' ? reload() : replaceWorkers(host.path(`${proxy}.pid`), reload));
      await hasLoaded(proxy);
    },
  };

  beforeAll(async () => {
    await once(service.listen(0, '127.0.0.1'), 'listening');
    for (const proxy of proxyNames) {
      ports[proxy] = await freePort();
      sites.write(proxy, proxy === 'caddy' ? `admin unix/${host.path('former.sock')}` : '');
    }
    host.startNginx('include site.conf;');
    host.start('haproxy -W -db -f haproxy.cfg');
    host.start('caddy run --config Caddyfile');
    await Promise.all(proxyNames.map(hasLoaded));
  });

  afterAll(() => void service.close());
  return sites;
}
