/** Each proxy serves several services at once, with only the lines that `rollcall service add` prints. */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../harness/fleet.ts';
import { type ProxyName, proxyNames } from '../harness/proxies.ts';
import { findTool } from '../harness/tool.ts';
import { useUserHost } from './user-host.ts';

const TOKEN = 'planted-shared+token/0123456789==';
/** Special in at least one of the three configuration languages. */
const INNER = `1planted-inner$host$1"';#%[src],&=*\\n\\`;
const innerFor = (proxy: ProxyName): string => (proxy === 'caddy' ? INNER : `{$HOME}\`${INNER}`);

interface Sent {
  readonly url: string;
  readonly headers: Record<string, string>;
}

const inHeader = (name: string, value: string): Sent => ({ url: '/nodes?a=1', headers: { [name]: value } });
const inQuery = (token: string): Sent => ({
  url: `/nodes?a=%26&api.key=${encodeURIComponent(token)}&z=2`,
  headers: {},
});
const placements = [
  {
    kind: 'header',
    flags: ['--header', 'x-API-key', '--keep-authorization'],
    send: (token: string) => inHeader('x-api-key', token),
  },
  {
    kind: 'bearer-with-a-name-too-long-for-a-variable',
    flags: ['--header', 'Authorization'],
    send: (token: string) => inHeader('authorization', `Bearer ${token}`),
  },
  {
    kind: 'basic',
    flags: ['--basic-user', 'ci'],
    send: (token: string) => inHeader('authorization', `Basic ${btoa(`ci:${token}`)}`),
  },
  { kind: 'query', flags: ['--query-parameter', 'api.key'], send: inQuery },
  { kind: 'emptied-query', flags: ['--query-parameter', 'api.key'], send: inQuery },
];
const cases = proxyNames.flatMap((proxy) =>
  placements.map((placement) => ({
    ...placement,
    proxy,
    name: `${proxy}-${placement.kind}`,
    inner: placement.kind === 'emptied-query' ? '' : innerFor(proxy),
  })),
);

// Skipped where one of the proxies is not installed.
describe.skipIf(proxyNames.some((name) => findTool(name) === undefined))('generated proxy configuration', () => {
  const host = useUserHost(TOKEN);
  const echo = createServer(({ url, headers }, response) => response.end(JSON.stringify({ url, headers })));
  const ports = new Map<string, number>();
  const ask = (name: string, { url, headers }: Sent, more: Sent['headers'] = {}): Promise<Response> =>
    fetch(`http://127.0.0.1:${ports.get(name)}${url}`, { headers: { ...more, ...headers, connection: 'close' } });

  /** Adds the services at the same time, as parallel jobs of a deployment would. */
  const addAll = (proxy: ProxyName, ...reload: string[]) =>
    Promise.all(
      cases
        .filter((one) => one.proxy === proxy)
        .map(async ({ name, flags, inner }) => {
          const port = await freePort();
          ports.set(name, port);
          const common = ['--secret', 'fleet-token', '--proxy', proxy, '--url', `http://127.0.0.1:${port}/`, '--json'];
          const innerFlags = inner === '' ? [] : ['--inner-token-file', host.write(`${name}.inner`, inner)];
          const added = await host.service(
            'add',
            name,
            '--timeout',
            '90s',
            ...common,
            ...flags,
            ...reload,
            ...innerFlags,
          );
          expect(added.code, added.stdout + added.stderr).toBe(0);
          expect(added.stdout).not.toContain('planted');
          return {
            port,
            lines: added.json<{ additions: { lines: string[] }[] }>().additions.map(({ lines }) => lines.join('\n')),
          };
        }),
    );

  beforeAll(async () => {
    await once(echo.listen(0, '127.0.0.1'), 'listening');
    const upstream = `127.0.0.1:${(echo.address() as AddressInfo).port}`;
    const pass = `proxy_pass http://${upstream};`;
    const servers = (await addAll('nginx', '--reload-pid-file', 'nginx.pid')).map(
      ({ port, lines: [http, server, location] }) =>
        `${http} server { listen 127.0.0.1:${port}; ${server}
          satisfy any; allow all;
          location / { ${location} ${pass} location /nested/ { ${pass} } }
          location /rewritten/ { rewrite ^/rewritten(.*) $1 break; ${location} ${pass} }
          location /limited/ { ${location} limit_except POST { allow all; } ${pass} }
        }`,
    );
    host.startNginx(servers.join('\n'));

    const frontends = (await addAll('haproxy', '--reload-haproxy-socket', 'stats.sock')).map(
      ({ port, lines }) => `listen at-${port}\nbind 127.0.0.1:${port}\n${lines[0]}\nserver echo ${upstream}\n`,
    );
    const defaults = 'defaults\nmode http\nretries 0\ntimeout connect 5s\ntimeout client 30s\ntimeout server 30s';
    host.write(
      'haproxy.cfg',
      `global\nstats socket ${host.path('stats.sock')} level admin\n${defaults}\n${frontends.join('')}`,
    );
    host.start('haproxy -f haproxy.cfg >> web-1.d/log/haproxy.log');

    const added = await addAll(
      'caddy',
      '--reload-command',
      `${findTool('caddy')} reload --config ${host.path('Caddyfile')}`,
    );
    // A handle block runs before most other directives, and must not get around the check.
    const sites = added.map(
      ({ port, lines }) =>
        `http://:${port} {\nbind 127.0.0.1\n${lines[1]}\nhandle /* {\nreverse_proxy ${upstream}\n}\n}\n`,
    );
    host.write('Caddyfile', `{\n${added[0]?.lines[0]}\nauto_https off\n}\n${sites.join('')}`);
    host.start('caddy run --config Caddyfile');
  }, 120_000);

  afterAll(() => void echo.close());

  it('passes `service check`', { timeout: 90_000 }, async () => {
    const checked = await host.service('check', '--timeout', '40s');
    expect(checked.code, checked.stdout + host.output()).toBe(0);
    expect(checked.stdout.match(/reports its callers +yes/g)).toHaveLength(cases.length);
  });

  it.each(cases)('$name replaces the token, and refuses others', async ({ name, kind, send, inner }) => {
    const received = await (await ask(name, send(TOKEN), { authorization: 'user-login' })).text();
    expect(JSON.parse(received)).toMatchObject(send(inner));
    expect(JSON.parse(received)).toMatchObject({ headers: { 'x-rollcall-version': '1' } });
    expect(received).not.toContain('planted-shared');
    expect(received.includes('user-login')).toBe(kind === 'header');
    for (const wrong of [`${TOKEN}x`, TOKEN.toUpperCase(), inner, ''])
      expect((await ask(name, send(wrong))).status).toBe(401);
  });

  it.each(cases.filter(({ proxy }) => proxy === 'nginx'))(
    '$name also checks and logs where nginx skips an if',
    async ({ name, send, inner }) => {
      for (const layout of ['nested', 'rewritten', 'limited']) {
        const askWith = (token: string): Promise<Response> =>
          ask(name, { ...send(token), url: `/${layout}${send(token).url}` }, { 'user-agent': layout });
        expect((await askWith('wrong')).status, layout).toBe(401);
        expect(await (await askWith(TOKEN)).json(), layout).toMatchObject({
          ...send(inner),
          url: expect.stringContaining(send(inner).url),
        });
        const logged = (): unknown =>
          readFileSync(host.path(`web-1.d/log/rollcall-${name}.log`), 'utf8').match(
            new RegExp(`"version":"\\d*"(?=.*"${layout}")`, 'g'),
          );
        await expect.poll(logged, { timeout: 10_000 }).toEqual(['"version":""', '"version":"1"']);
      }
    },
  );

  it.each(proxyNames)('%s refuses a repeated parameter and another Basic user', async (proxy) => {
    expect((await ask(`${proxy}-query`, { url: `${inQuery(TOKEN).url}&api.key=x`, headers: {} })).status).toBe(401);
    const refused = await ask(`${proxy}-basic`, inHeader('authorization', `Basic ${btoa(`other:${TOKEN}`)}`));
    expect([refused.status, refused.headers.get('www-authenticate')]).toEqual([401, 'Basic realm="service"']);
  });

  it('leaves no token in a log or a public file, even while the service is down', async () => {
    echo.close().closeAllConnections();
    for (const { name, send } of cases)
      expect((await ask(name, send(TOKEN), { 'user-agent': 'while-down' })).status).toBeGreaterThan(500);
    const logs = (): string =>
      readdirSync(host.path('web-1.d/log'))
        .map((name) => readFileSync(host.path(`web-1.d/log/${name}`), 'utf8'))
        .join('');
    // The log of each service behind Caddy has the requests of all its sites.
    const entries = cases.length + placements.length * (placements.length - 1);
    await expect.poll(() => logs().match(/while-down/g)?.length, { timeout: 10_000 }).toBe(entries);
    const { stdout: publicFiles } = await host.sh('find web-1.d -type f -perm -004 -exec cat {} +');
    expect(publicFiles).toContain('token_files');
    const secrets = ['planted', ...[TOKEN, ...proxyNames.map(innerFor)].map((token) => btoa(`ci:${token}`))];
    const lines = (logs() + host.output() + publicFiles).split('\n');
    expect(lines.filter((line) => secrets.some((secret) => line.includes(secret)))).toEqual([]);
  });
});
