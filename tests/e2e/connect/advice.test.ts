/** Follows what `rollcall service` prints, from running sites to leaving Rollcall, while callers use each site. */
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Edit } from '@rollcall/protocol/internal/proxies';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePort, type Ran } from '../harness/fleet.ts';
import { type ProxyName, proxyNames } from '../harness/proxies.ts';
import { acceptedBy, type Callers, startCallers } from '../harness/token-callers.ts';
import { findTool } from '../harness/tool.ts';
import { applyEdits } from './apply-edits.ts';
import { useRunningSites } from './running-sites.ts';
import { useUserHost } from './user-host.ts';

const TOKEN = 'the-shared-token-0123456789abcdef';
const REPEAT = 'Repeat `rollcall service add NAME --secret SECRET` with the same flags';
const unwrapped = ({ stdout, stderr }: Ran): string => (stdout + stderr).replaceAll(/\s+/g, ' ');

function follow({ stdout }: Ran): void {
  const edits = [...stdout.matchAll(/^ {2}# (.*)\n((?: {2}(?!# ).*\n)+)/gm)].map(
    ([, where = '', lines = '']): Edit => ({
      where,
      lines: [lines],
      state: /already there|if it belongs/.test(where) ? 'present' : 'missing',
    }),
  );
  expect(edits, stdout).not.toEqual([]);
  applyEdits(edits);
}

// Skipped where one of the proxies is not installed.
describe.skipIf(proxyNames.some((name) => findTool(name) === undefined))('the advice of `rollcall service`', () => {
  const host = useUserHost(TOKEN);
  const sites = useRunningSites(host, TOKEN);
  const read = (name: string): string => readFileSync(host.path(name), 'utf8');
  const addPlain = (proxy: ProxyName, ...flags: string[]): Promise<Ran> =>
    host.service(
      'add',
      proxy,
      '--secret',
      'fleet-token',
      '--proxy',
      proxy,
      '--url',
      sites.url(proxy),
      ...sites.reloadFlags(proxy),
      ...flags,
    );
  const add = async (proxy: ProxyName, ...flags: string[]): Promise<Ran> => {
    const added = await addPlain(proxy, '--inner-token-file', host.write('inner', TOKEN), ...flags);
    expect(added.code, unwrapped(added)).toBe(0);
    return added;
  };
  const expectCheck = async (code: number, ...args: string[]): Promise<string> => {
    const checked = await host.service('check', ...args, '--timeout', code === 0 ? '90s' : '1ms');
    expect(checked.code, checked.stdout).toBe(code);
    return unwrapped(checked);
  };
  const expectNoFinding = async (...args: string[]): Promise<void> =>
    expect(await expectCheck(0, ...args)).not.toContain('Warning:');
  const takeOver = (printed: Ran): Promise<void> => {
    const [, rename, start = ''] = /`(mv .*?)`.*`(haproxy .*) &`/.exec(unwrapped(printed)) ?? [];
    const command = start.replace('CONFIG', 'haproxy.cfg').replace('OLD_PID', read('haproxy.pid').trim());
    return sites.reload('haproxy', () => host.start(`sh -c '${rename}; exec ${command}'`));
  };
  let callers: Callers;
  let reloadsBefore = sites.reloads;

  beforeEach(() => {
    const targets = proxyNames.map((name) => ({
      name,
      ask: async (token: string) => (await sites.ask(name, token)).status,
    }));
    callers = startCallers({ job: () => TOKEN }, targets, 100);
    reloadsBefore = { ...sites.reloads };
  });

  afterEach(async () => {
    const calls = await callers.stop();
    expect(calls.filter(({ status = 200 }) => status !== 200)).toEqual([]);
    for (const name of proxyNames) {
      expect(acceptedBy(calls, name)).toBeGreaterThan(0);
      // HAProxy and Caddy can open a new socket at a reload, and the kernel resets a connection that waits at the old one.
      const lost = calls.filter(({ to, status }) => to === name && status === undefined);
      expect(lost.length, name).toBeLessThanOrEqual(name === 'nginx' ? 0 : sites.reloads[name] - reloadsBefore[name]);
    }
  });

  it('connects running sites, whose configuration it finds itself', async () => {
    expect(unwrapped(await addPlain('nginx'))).toContain('first repeat this command with --inner-token-file');
    follow(await add('nginx', '--exempt-path', '/up', '--exempt-path', '/ready'));
    await sites.reload('nginx');
    // The service itself answers 403.
    for (const [path, status] of Object.entries({ up: 403, ready: 403, other: 401 }))
      expect((await fetch(sites.url('nginx') + path, { headers: { connection: 'close' } })).status).toBe(status);

    const haproxy = await add('haproxy');
    follow(haproxy);
    await takeOver(haproxy);

    // A Caddyfile without an admin line. The explicit address keeps the agent away from Caddy's default port.
    const [flag = '', command] = sites.reloadFlags('caddy');
    sites.write('caddy');
    const caddy = await add('caddy', flag, `${command} --address unix/${host.path('web-1.d/proxy/admin.sock')}`);
    follow(caddy);
    const reload = /`(caddy reload .*?) localhost:2019`/.exec(unwrapped(caddy))?.[1] ?? 'false';
    await sites.reload('caddy', () =>
      host.sh(`${reload.replace('CADDYFILE', 'Caddyfile')} unix/${host.path('former.sock')}`),
    );
    await expectNoFinding();
    expect(read('own.log').trim().split('\n').at(-1)).not.toContain(TOKEN);
    expect(await (await sites.ask('nginx', TOKEN)).json()).toMatchObject({ 'x-site': 'one' });
  });

  it('notices at once that callers are no longer reported', async () => {
    const file = 'web-1.d/proxy/nginx/nginx-server.conf';
    host.write(file, read(file).replace('log_subrequest on', 'log_subrequest off'));
    await sites.reload('nginx');
    const check = async (): Promise<string> => unwrapped(await host.service('check', 'nginx', '--timeout', '1ms'));
    await expect.poll(check, { timeout: 30_000 }).toContain('reports its callers NO');
  });

  it('brings a later change of the site into its include', async () => {
    sites.replace('nginx', 'X-Site one', 'X-Site two');
    expect(await expectCheck(3, 'nginx')).toMatch(new RegExp(`The site has changed.*${REPEAT}`));
    follow(await add('nginx'));
    await sites.reload('nginx');
    await expectNoFinding('nginx');
    expect(await (await sites.ask('nginx', TOKEN)).json()).toMatchObject({ 'x-site': 'two' });
  });

  it('keeps the files and lines of 0.3.0 working, names their risks, and replaces them', async () => {
    const home = host.path('web-1.d');
    const released = readFileSync(join(import.meta.dirname, 'proxy-files-0.3.0.json'), 'utf8').replaceAll(
      '/HOME',
      home,
    );
    for (const proxy of proxyNames) rmSync(`${home}/proxy/${proxy}/service.json`);
    for (const [path, lines] of Object.entries(JSON.parse(released) as Record<string, string[]>))
      host.write(`web-1.d/${path}`, lines.join('\n'));
    const block = read('web-1.d/proxy/haproxy/haproxy-frontend.cfg');
    sites.write(
      'nginx',
      ...['http', 'server', 'location'].map((part) => `include ${home}/proxy/nginx/nginx-${part}.conf;`),
    );
    sites.write('haproxy', block);
    sites.write('caddy', `import ${home}/proxy/caddy-global.conf`, `import ${home}/proxy/caddy/caddy-site.conf`);
    const reloadAll = (): Promise<unknown> => Promise.all(proxyNames.map((proxy) => sites.reload(proxy)));
    await reloadAll();
    const risks = await expectCheck(0);
    for (const risk of [/site\.conf:5: .* proxy_set_header off/, /haproxy\.cfg:\d+: .* log/, /Caddyfile:2: /])
      expect(risks).toMatch(risk);
    expect(risks.split(REPEAT)).toHaveLength(4);

    // A script stops after this step.
    const printed: Ran[] = [];
    for (const proxy of proxyNames) printed.push(await add(proxy));
    expect(read('web-1.d/proxy/haproxy/haproxy-frontend.cfg')).toBe(block);
    await reloadAll();
    await expectCheck(0);

    for (const one of printed) follow(one);
    expect(printed[1]?.stdout).toContain('remove the former block');
    sites.replace('haproxy', block, '');
    // This time, HAProxy's log is not empty.
    await Promise.all([sites.reload('nginx'), takeOver(printed[1] as Ran), sites.reload('caddy')]);
    await expectNoFinding();
  });

  it.each([
    ['nginx', 'site.conf', /(?<=proxy_pass http:..)[\d.:]+/],
    ['haproxy', 'haproxy.cfg', /(?<=server app )[\d.:]+/],
    ['caddy', 'Caddyfile', /(?<=reverse_proxy )[\d.:]+/],
  ] as const)('removes a service from %s', async (proxy, file, upstream) => {
    const connected = read(file);
    const removed = await host.service('remove', proxy);
    expect(unwrapped(removed)).toContain('a service with an inner token refuses every caller');
    const listen = await freePort();
    const to = await freePort();
    const second = host.start(
      (/^ {2}(rollcall run .*)/m.exec(removed.stdout)?.[1] ?? 'false')
        .replace('VARIABLE', 'NODE_TOKEN')
        .replace('ADDRESS', `127.0.0.1:${listen}`)
        .replace('NEW_PORT', String(to))
        .replace('PROGRAM', `./node-daemon ${to}`),
    );
    const ask = () => fetch(`http://127.0.0.1:${listen}`, { headers: { 'x-node-token': TOKEN } });
    await host.fleet().waitUntil('the second instance runs', async () => (await ask()).ok);
    const keepsGlobalLine = unwrapped(removed).includes('Keep the global line');
    sites.write(proxy, keepsGlobalLine ? (/import .*caddy-options.*/.exec(connected)?.[0] ?? 'missing') : '');
    sites.replace(proxy, upstream, `127.0.0.1:${listen}`);
    await sites.reload(proxy);
    const directory = /finish by deleting (\S+)/.exec(unwrapped(removed))?.[1] ?? '';
    renameSync(directory, host.path('deleted'));
    await sites.reload(proxy);
    await expectNoFinding(`port-${listen}`);
    expect((await sites.ask(proxy, 'wrong')).status).toBe(401);
    await expect.poll(() => expectCheck(0, `port-${listen}`), { timeout: 60_000 }).toMatch(/Warning: .*--share-port/);

    // The later tests need the first instance, and the lines.
    renameSync(host.path('deleted'), directory);
    host.write(file, connected);
    await sites.reload(proxy);
    second.kill();
    if (proxy === 'nginx') sites.write(proxy);
  });

  it('refuses a site that would change, with its line, and offers `rollcall run`', async () => {
    sites.write('nginx', '', 'satisfy any;', 'limit_except GET { allow 127.0.0.1; }');
    const other = host.fleet().write('other.conf', 'events {}\nhttp {}\n');
    expect(unwrapped(await addPlain('nginx', '--proxy-config', other))).toContain('proxy_config_unreadable');
    const refused = await addPlain('nginx', '--proxy-config', 'nginx.conf');
    expect([refused.code, unwrapped(refused)]).toEqual([
      2,
      expect.stringMatching(/site\.conf:7: .*rollcall run --secret fleet-token/),
    ]);
    expect(() => read('web-1.d/nginx.yaml')).toThrow('ENOENT');
    const declined = unwrapped(await add('nginx'));
    expect(declined).not.toContain('include ');
    expect(await host.sh(/rollcall service remove .*/.exec(declined)?.[0] ?? 'false')).toMatchObject({ code: 0 });

    const listen = await freePort();
    const to = await freePort();
    const offered = /`(rollcall run .*?)`/.exec(declined)?.[1] ?? 'false';
    host.start(
      offered
        .replace('ADDRESS', `127.0.0.1:${listen}`)
        .replace('ADDRESS', `127.0.0.1:${to}`)
        .replace('PROGRAM', `./node-daemon ${to}`),
    );
    await host
      .fleet()
      .waitUntil(
        'the daemon runs',
        async () => (await fetch(`http://127.0.0.1:${listen}`, { headers: { 'x-node-token': TOKEN } })).ok,
      );
    sites.replace('nginx', /proxy_pass .*/, `proxy_pass http://127.0.0.1:${listen};`);
    await sites.reload('nginx');
    await expectNoFinding(`port-${listen}`);
  });

  it('leaves proxies that load and check the token without Rollcall', async () => {
    await host.stopRollcall();
    for (const proxy of ['haproxy', 'caddy'] as const) {
      await sites.reload(proxy);
      expect((await sites.ask(proxy, 'wrong')).status).toBe(401);
    }
  });
});
