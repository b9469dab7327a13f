/** Follows the guide and the recipes with the real programs, and rotates their token under traffic. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts';
import { withoutRecipes } from '../../field/harness/recipe.ts';
import { members } from '../../field/members.ts';
import { root } from '../harness/child.ts';
import { readBlocks } from '../harness/documents.ts';
import { RUN_SECTION } from '../harness/first-steps.ts';
import { freePort } from '../harness/fleet.ts';
import { succeed } from '../harness/operations.ts';
import { replaceWorkers } from '../harness/replace-workers.ts';
import { acceptedBy, refusedOf, startCallers } from '../harness/token-callers.ts';
import { findTool } from '../harness/tool.ts';
import { whileBlocked } from '../harness/wait-until.ts';
import { gid, uid, useUserHost } from './user-host.ts';

const OLD = 'the-old-shared-token-0123456789abcdef';
const INNER = 'the-token-of-the-daemon';
const PAGES = [
  'docs/reference/proxies.md',
  'docs/guides/special-cases.md',
  'examples/recipes.md',
  'docs/reference/services.md',
  'docs/guides/leave-rollcall.md',
];
/** These recipes need systemd, so their members run them. */
const ofFieldSuite = [...members].map(([name, { recipe = name }]) => recipe);

// Skipped where one of the programs is not installed.
describe.skipIf(['nginx', 'prometheus', 'redis-server'].some((name) => findTool(name) === undefined))(
  'the pages on services',
  () => {
    const host = useUserHost(OLD);
    const ports = new Map<string, number>();
    const respond: RequestListener = ({ url, headers }, response) => {
      const isRefused = url === '/status' && headers['x-node-token'] !== INNER;
      response.writeHead(isRefused ? 401 : 200, { 'content-type': 'text/plain' }).end('jobs 1\n');
    };
    // With one backend for all, each site would be a second route to the other services.
    const backends = { api: '8081', daemon: 'daemon', metrics: 'metrics' };
    const upstreams = Object.values(backends).map((port) => ({ port, server: createServer(respond) }));
    let text = '';
    const ran = new Set<string>();
    const commands = (): string[] => readBlocks(text).flatMap(({ steps }) => steps.map(({ command }) => command));
    const take = (part: string): string => {
      const command = commands().find((one) => one.includes(part)) ?? expect.unreachable(part);
      ran.add(command);
      return command;
    };
    const run = async (part: string): Promise<string> => {
      const { code, stdout, stderr } = await host.sh(take(part));
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    const block = (start: string): string =>
      text.split(/^```.*\n/m).find((one) => one.startsWith(start)) ?? expect.unreachable(start);
    const statusAt = async (port: string, path: string, token: string): Promise<number> =>
      (
        await fetch(`http://127.0.0.1:${ports.get(port)}${path}`, {
          headers: { 'x-node-token': token, connection: 'close' },
        })
      ).status;
    const logInToRedis = async (token: string): Promise<number> => {
      const answer = await connect(host.path('redis-server.sock')).end(`AUTH app ${token}\r\n`).toArray();
      return answer.join('') === '+OK\r\n' ? 200 : 401;
    };
    const targets = [
      { name: 'api', ask: (token: string) => statusAt('8080', '/nodes', token) },
      { name: 'daemon', ask: (token: string) => statusAt('8083', '/status', token) },
      { name: 'redis', ask: logInToRedis },
    ];
    const report = (): string => readFileSync(host.path('web-1.d/tokens/report/send'), 'utf8');

    beforeAll(async () => {
      for (const port of ['8080', '8081', '8082', '8083', '8084', '8085', '8086', '8087', '8088', 'daemon', 'metrics'])
        ports.set(port, await freePort());
      for (const { port, server } of upstreams) await once(server.listen(ports.get(port), '127.0.0.1'), 'listening');
      // As "Without root or systemd" describes.
      text = PAGES.map((page) => withoutRecipes(readFileSync(join(root, page), 'utf8'), ofFieldSuite))
        .join('\n')
        // quickstart.main.test.ts runs that section.
        .replace(RUN_SECTION, '')
        .replace('listen 8080', 'listen 127.0.0.1:8080')
        .replaceAll(/\b808\d\b/g, (port) => String(ports.get(port)))
        .replaceAll('--proxy nginx', '$& --reload-pid-file nginx.pid')
        .replaceAll(/--owner \w+/g, `--owner ${uid}`)
        .replaceAll(/--group \w+/g, `--group ${gid}`)
        .replaceAll(/\/etc\/rollcall|\/run\/rollcall\/verifiers/g, host.path('web-1.d'))
        .replaceAll(/\/etc|\/run\/redis/g, host.path(''))
        .replaceAll('$TOKEN', OLD);
    });

    afterAll(() => {
      for (const { server } of upstreams) server.close();
    });

    it('connect three services behind nginx', { timeout: 120_000 }, async () => {
      host.write('daemon.env', `PORT=1\nNODE_TOKEN="${INNER}"\n`);
      const sites = Object.entries({ api: '8080', daemon: '8083', metrics: '8084' }).map(([name, port]) => ({
        name,
        site: block('include')
          .replaceAll('/api/', `/${name}/`)
          .replace(`:${ports.get('8081')}`, `:${ports.get(backends[name as keyof typeof backends])}`)
          .replace(`:${ports.get('8080')}`, `:${ports.get(port)}`),
      }));
      const connected = sites.map(({ site }) => site).join('');
      host.write('sites.conf', connected.replaceAll(/include .*;/g, ''));
      host.startNginx('include sites.conf;');
      await host.fleet().waitUntil('nginx runs', async () => (await statusAt('8080', '/', OLD).catch(String)) === 200);
      for (const { name, site } of sites)
        expect((await run(`service add ${name}`)).match(/include .*;/g)).toEqual(site.match(/include .*;/g));
      host.write('sites.conf', connected);
      await replaceWorkers(host.path('nginx.pid'), (master) => process.kill(master, 'SIGHUP'));
      expect(await host.service('check', '--timeout', '60s')).toMatchObject({ code: 0 });
      expect(await run('service check api')).toBe(block('api ('));
      expect(await run('curl')).toMatch(/^X-Rollcall-Version: 1/im);
      expect(await statusAt('8081', '/status', OLD)).toBe(401);
    });

    it('give tokens to a sender, a library and Prometheus', async () => {
      for (const name of ['report', 'app', 'prometheus']) await run(`service add ${name}`);
      expect(readFileSync(host.path('web-1.d/tokens/app/tokens.json'), 'utf8')).toContain(OLD);
      expect(await run('service list')).toMatch(/^app +fleet-token/m);
      await run('service remove app');
      host.write('prometheus.yml', `global: { scrape_interval: 500ms }\n${block('scrape_configs')}`);
      host.start(
        `prometheus --config.file prometheus.yml --storage.tsdb.path data --web.listen-address 127.0.0.1:${await freePort()}`,
      );
    });

    it('connect Redis, which reports no callers', async () => {
      await host.sh('mkdir web-1.d/redis');
      host.write('web-1.d/redis/hashes.tmpl', block('{{accept'));
      host.write('web-1.d/redis/rollcall', block('#!/bin/sh'), 0o700);
      host.write('web-1.d/redis/admin-password', 'admin\n');
      host.write('users.acl', `user default on >admin ~* +@all\nuser app on >${OLD} ~* +@read\n`);
      host.start("redis-server --port 0 --unixsocket redis-server.sock --aclfile users.acl --save ''");
      await host.fleet().waitUntil('Redis runs', async () => (await logInToRedis(OLD)) === 200);
      await run('service add redis');
      const checked = await host.service('check', 'redis', '--json', '--timeout', '1ms');
      expect(checked.json()).toMatchObject({
        ok: false,
        services: [{ acceptsToken: true, rejectsWrongToken: true, reportsCallers: false }],
      });
    });

    it('rotate the token without a refused request', { timeout: 240_000 }, async () => {
      const { rollcall, ask, waitUntil } = host.fleet();
      const scraped = (): string[] =>
        readFileSync(host.path('web-1.d/log/rollcall-metrics.log'), 'utf8')
          .split('\n')
          .filter((line) => line.includes('Prometheus/'))
          .map((line) => (JSON.parse(line) as { version: string }).version);
      await waitUntil('Prometheus scrapes', () => scraped().length > 0, { story: host.output });
      const callers = startCallers({ report }, targets, 200);
      onTestFinished(async () => void (await callers.stop()));
      const state = async (): Promise<string[]> => {
        const { rotation, blockers } = await ask<RotationStatus>('GET', '/v1/rotations/fleet-token');
        return [rotation.phase, ...blockers.map(({ who, code }) => `${who} ${code}`)];
      };
      const patiently = { timeout: 120_000, interval: 500 };
      expect(await rollcall('rotation', 'start', 'fleet-token', '--auto')).toMatchObject({ code: 0 });
      await expect.poll(state, patiently).toEqual(['observe', 'web-1/redis usage_unreported']);
      const words = take('rotation accept').match(/'.*'|\S+/g) ?? [];
      expect(await rollcall(...words.slice(1))).toMatchObject({ code: 0 });
      // The quiet window begins again when a connection from before the switch closes.
      const advance = () => succeed(host.fleet(), 'rotation', 'advance', 'fleet-token', '--from', 'observe', '--yes');
      await waitUntil('the phase ends', advance, { ...whileBlocked, withinMs: patiently.timeout, everyMs: 2_000 });
      await expect.poll(state, patiently).toEqual(['done']);
      for (const target of targets) await expect.poll(() => target.ask(OLD), patiently).toBe(401);
      const calls = await callers.stop();
      expect(refusedOf(calls)).toEqual([]);
      for (const { name } of targets) expect(acceptedBy(calls, name)).toBeGreaterThan(5);
      expect([...new Set(scraped())]).toEqual(['1', '2']);
    });

    it('leave Rollcall without a failed request', async () => {
      const { rollcall, waitUntil } = host.fleet();
      let library = new Rollcall(host.path('web-1.d/tokens/api'));
      const app = createServer((request, response) => library.middleware(request, response, () => response.end()));
      await once(app.listen(ports.get('8082'), '127.0.0.1'), 'listening');
      onTestFinished(() => void app.close());
      const [front, listen, to, direct] = ['8085', '8086', '8087', '8088'].map(
        (port) => `127.0.0.1:${ports.get(port)}`,
      );
      const wrapped = host.start(
        `rollcall run --secret fleet-token --name node --listen ${listen} --to ${to} -- ./node-daemon ${ports.get('8087')}`,
      );
      const sites = readFileSync(host.path('sites.conf'), 'utf8');
      const balanceTo = async (address?: string): Promise<void> => {
        host.write('sites.conf', `${sites} server { listen ${front}; location / { proxy_pass http://${address}; } }`);
        await replaceWorkers(host.path('nginx.pid'), async () =>
          expect(await host.sh('nginx -p . -e stderr -c nginx.conf -s reload')).toMatchObject({ code: 0 }),
        );
      };
      const serves = (port: string): Promise<unknown> =>
        waitUntil('the daemon serves', async () => (await statusAt(port, '/', report())) === 200, {
          story: host.output,
        });
      await balanceTo(listen);
      await serves('8085');
      const all = [
        ...targets,
        { name: 'run', ask: (token: string) => statusAt('8085', '/', token) },
        { name: 'library', ask: (token: string) => statusAt('8082', '/', token) },
      ];
      const callers = startCallers({ report }, all, 100);
      onTestFinished(async () => void (await callers.stop()));
      const keepCalling = (): Promise<unknown> => {
        const from = callers.calls().length;
        return waitUntil('each service was called', () =>
          all.every(({ name }) => acceptedBy(callers.calls().slice(from), name) > 10),
        );
      };

      expect(await rollcall('rotation', 'start', 'fleet-token', '--schedule', '0 9 1 * *')).toMatchObject({ code: 0 });
      for (const command of ['rotation unschedule', 'rotation list'])
        expect(await rollcall(...take(command).split(' ').slice(1))).toMatchObject({ code: 0 });
      await host.stopRollcall();
      expect(await host.sh('rm -r web-1 rollcall; cp -aL web-1.d/tokens/api copy')).toMatchObject({ code: 0 });
      await keepCalling();
      library = new Rollcall(host.path('copy'));
      host.start(`sh ${host.write('start', take('node-daemon'))}`);
      await serves('8088');
      await balanceTo(direct);
      await keepCalling();
      if (wrapped.kill('SIGTERM')) await once(wrapped, 'exit');
      await keepCalling();

      for (const { name, ask } of all) expect(await ask(OLD), name).toBe(401);
      expect((await callers.stop()).filter(({ status }) => status !== 200)).toEqual([]);
      expect(commands().filter((command) => !ran.has(command))).toEqual([]);
    });
  },
);
