/**
 * Sends the same requests through ordinary sites before and after the edits of `service add`. One proxy serves all of its
 * sites. The token that the services had before becomes their inner token, so they must see no difference.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { request as requestTls } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseLogLine } from '../../../packages/agent/src/services/access-log.ts';
import { formatFiles } from '../../../packages/agent/src/token-files/file-formats.ts';
import { createNodeIo } from '../../../packages/cli/src/adapters/node-io.ts';
import { type FittedPlan, fitService } from '../../../packages/cli/src/services/fit-service.ts';
import { freePort } from '../harness/fleet.ts';
import { proxyNames } from '../harness/proxies.ts';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { applyEdits } from './apply-edits.ts';
import { type EchoBackends, startEchoBackends } from './echo-backends.ts';
import { mainFiles, type OrdinarySite, ordinarySites, type SiteRequest } from './ordinary-sites.ts';

const INNER = 'the-former-token';
const tokenOf = (service: number): string => `planted-token-${service}`;
const FORGED = { 'x-rollcall-version': 'forged', 'x-rollcall-host': 'forged', 'x-rollcall-identity': 'forged' };
const PATIENTLY = { timeout: 30_000 };
const io = createNodeIo(process, undefined as never);

interface Answer {
  readonly status: number | undefined;
  readonly headers: object;
  readonly body: string;
}

/** Drops the headers that Rollcall adds, and what differs between any two requests. */
function comparable(text: string): unknown {
  const varies =
    /^(?:(?:http_)?x.rollcall.(?:version|service)|date|content-length|ts|duration|size|remote_port|logger)$/i;
  if (!text.startsWith('{')) return text.replace(/^.*\[(error|warn)\] \S+ \S+/, '$1');
  return JSON.parse(text, (key, value: unknown) => {
    // Only Caddy's log spells the header so.
    if (varies.test(key) || key === 'X-Node-Token' || key === 'Authorization') return undefined;
    return key === 'body' ? comparable(String(value)) : value;
  });
}

// Skipped where one of the programs is not installed.
describe.skipIf([...proxyNames, 'openssl'].some((name) => findTool(name) === undefined)).each(proxyNames)(
  '%s',
  (proxy) => {
    const sites = ordinarySites[proxy];
    const ports = new Map<OrdinarySite, number>();
    const before = new Map<OrdinarySite, Answer[]>();
    const after = new Map<OrdinarySite, Answer[]>();
    const siteLogs: unknown[][] = [];
    let dir = '';
    let pem = '';
    let backends: EchoBackends;
    let stop: () => Promise<unknown>;
    const read = (name: string): string => readFileSync(join(dir, name), 'utf8');
    const usageLog = (name: string): string => read(proxy === 'haproxy' ? 'site.log' : `log/rollcall-${name}.log`);

    const fill = (text: string, site?: OrdinarySite): string => {
      const values: Record<string, unknown> = {
        ...backends.addresses,
        DIR: dir,
        PEM: join(dir, 'pem'),
        NAME: site?.name,
        PORT: site && ports.get(site),
      };
      return text.replaceAll(/<([A-Z]+)>/g, (_all, name: string) => String(values[name]));
    };
    const urlsOf = (site: OrdinarySite): string[] =>
      (site.urls ?? [`http://127.0.0.1:<PORT>${site.requests[0]?.path}`]).map((url) => fill(url, site));

    const send = async (site: OrdinarySite, sent: SiteRequest, more: object): Promise<Answer> => {
      const isTls = urlsOf(site)[0]?.startsWith('https') === true;
      const host = fill(sent.headers?.['host'] ?? 'localhost:<PORT>', site);
      const headers = { ...sent.headers, host, 'user-agent': `request/${site.requests.indexOf(sent)}`, ...more };
      const options = {
        host: '127.0.0.1',
        port: ports.get(site),
        path: sent.path,
        method: sent.method,
        headers,
        ca: pem,
        agent: false,
      };
      const [response] = (await once((isTls ? requestTls : request)(options).end(sent.body), 'response')) as [
        IncomingMessage,
      ];
      return { status: response.statusCode, headers: response.headers, body: (await response.toArray()).join('') };
    };

    const start = async (): Promise<void> => {
      const args = {
        nginx: ['-p', dir, '-e', 'stderr', '-c', 'main'],
        haproxy: ['-db', '-f', 'main', '-f', 'sites'],
        caddy: ['run', '--config', 'main', '--adapter', 'caddyfile'],
      }[proxy];
      const files = ['site.log', 'errors'].map((name) => openSync(join(dir, name), 'a'));
      const child = spawn(findTool(proxy) ?? '', args, { cwd: dir, env: { HOME: dir }, stdio: ['ignore', ...files] });
      for (const file of files) closeSync(file);
      const closed = once(child, 'close');
      stop = () => {
        child.kill('SIGTERM');
        return closed;
      };
      for (const port of ports.values()) {
        const listens = async (): Promise<boolean> => {
          const socket = connect(port, '127.0.0.1');
          return once(socket, 'connect')
            .then(
              () => true,
              () => child.exitCode !== null,
            )
            .finally(() => socket.destroy());
        };
        await waitUntil(`${proxy} listens`, listens);
      }
      expect(child.exitCode, read('errors')).toBe(null);
    };

    const record = async (answers: typeof before, token: (service: number) => string): Promise<void> => {
      writeFileSync(join(dir, 'site.log'), '');
      await start();
      for (const site of sites) {
        answers.set(site, []);
        for (const sent of site.requests)
          answers
            .get(site)
            ?.push(await send(site, sent, sent.service === null ? {} : { 'x-node-token': token(sent.service ?? 0) }));
      }
      await send(sites[0] as OrdinarySite, { path: '/the-last' }, { 'x-node-token': token(0) });
      await waitUntil('the last request is logged', () => read('site.log').includes('/the-last'));
      const lines = read('site.log')
        .split('\n')
        .filter((line) => !/^\[debug\] rollcall|BADREQ|handshake/.test(line));
      siteLogs.push(lines.map(comparable));
    };

    const plan = (site: OrdinarySite, service: number): Promise<FittedPlan> =>
      fitService(
        io,
        {
          stateDir: join(dir, 'state'),
          main: { file: join(dir, 'agent.yaml'), text: '' },
          dropIns: [],
          home: dir,
          isPackaged: false,
          hasSystemd: false,
        },
        {
          name: `${site.name}-${service}`,
          proxy,
          proxyConfig: [join(dir, 'main'), ...(proxy === 'haproxy' ? [join(dir, 'sites')] : [])],
          settings: {
            secret: 'api',
            probe_url: urlsOf(site)[service],
            reload_command: ['/bin/true'],
            socket: '/unused',
          },
          innerToken: INNER,
          exemptPaths: site.exemptPaths,
        },
      );

    const addService = async (site: OrdinarySite, service: number): Promise<void> => {
      const { proxyFiles, spareFiles, tokenFile, proxied, site: fitted } = await plan(site, service);
      for (const path of [tokenFile.path, proxied?.directory ?? '']) mkdirSync(path, { recursive: true });
      for (const { path, text } of [...proxyFiles, ...spareFiles]) writeFileSync(path, text);
      const maps = formatFiles({
        secret: 'api',
        variable: 'T',
        accept: [{ version: 2, token: tokenOf(service) }],
        disabled: [{ version: 1, token: 'disabled' }],
      });
      writeFileSync(join(tokenFile.path, `${proxy}.map`), maps.get(`${proxy}.map`) ?? '');
      applyEdits(fitted?.edits ?? [], { file: join(dir, `sites/${site.name}.cfg`), name: tokenFile.name });
    };

    beforeAll(async () => {
      dir = mkdtempSync(join(tmpdir(), 'rc-sites-'));
      for (const name of ['sites', 'log']) mkdirSync(join(dir, name));
      const create =
        'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -subj /CN=localhost -addext subjectAltName=DNS:localhost';
      pem = execFileSync('openssl', create.split(' '), { cwd: dir, stdio: 'pipe' }).toString() + read('key');
      backends = await startEchoBackends(pem);
      for (const [name, text] of Object.entries({ pem, users: 'ops:{PLAIN}secret\n', main: fill(mainFiles[proxy]) }))
        writeFileSync(join(dir, name), text);
      for (const site of sites) {
        ports.set(site, await freePort());
        writeFileSync(join(dir, `sites/${site.name}.cfg`), `${fill(site.config, site)}\n`);
      }
      await record(before, () => INNER);
      await stop();
      for (const site of sites) for (const service of urlsOf(site).keys()) await addService(site, service);
      await record(after, tokenOf);
    });

    afterAll(async () => {
      await stop();
      backends.close();
      rmSync(dir, { recursive: true, force: true });
    });

    it.each(sites)('$name: callers and the service see the same as before', (site) => {
      expect(before.get(site)?.map(({ status }) => status)).toEqual(site.requests.map(({ status = 200 }) => status));
      const [was, is] = [before, after].map((all) => all.get(site)?.map((one) => comparable(JSON.stringify(one))));
      expect(is).toEqual(was);
    });

    it('writes the same lines to the logs of the sites', () => {
      const [was = [], is = []] = siteLogs;
      expect(was.length).toBeGreaterThan(10);
      expect(is).toEqual(expect.arrayContaining(was));
      expect(was).toEqual(expect.arrayContaining(is));
      expect(is).toHaveLength(was.length);
    });

    it.each(sites)('$name: counts each caller, and lets no wrong token or forged header pass', async (site) => {
      for (const [at, sent] of site.requests.entries()) {
        const { service = 0, path } = sent;
        if (service === null) continue;
        const name = `${site.name}-${service}`;
        const counted = (): unknown[] =>
          usageLog(name)
            .split('\n')
            .flatMap((line) => parseLogLine(line) ?? [])
            .filter((one) => (one.service ?? name) === name && one.userAgent === `request/${at}`)
            .map(({ version }) => version);
        await expect.poll(counted, { ...PATIENTLY, message: path }).toContain(2);
        for (const token of [tokenOf(1 - service), INNER, 'disabled', undefined])
          expect((await send(site, sent, token === undefined ? {} : { 'x-node-token': token })).status, path).toBe(401);
        const hostToken = sent.headers?.['authorization'] === undefined ? { authorization: 'Bearer rch_forged' } : {};
        const { body, status } = await send(site, sent, { ...FORGED, ...hostToken, 'x-node-token': tokenOf(service) });
        if (status === 200) expect(body).toMatch(/x.rollcall.version":"2"/i);
        if (status === 200) expect(body).not.toMatch(/forged|planted/);
        expect(status).toBe(sent.status ?? 200);
        expect(usageLog(name) + read('site.log') + read('errors')).not.toMatch(/planted|hidden-by-the-site/);
        expect(usageLog(name)).not.toMatch(/"(?:Authorization|Cookie)"/);
      }
    });

    it('gives a caller of an exempt path neither the inner token nor a version', async () => {
      const site = sites.find(({ name }) => name === 'exempt') as OrdinarySite;
      const { status, body } = await send(site, { path: '/ready' }, { ...FORGED, 'x-node-token': 'disabled' });
      expect([status, body]).toEqual([200, expect.not.stringMatching(/rollcall|token/)]);
      expect((await send(site, { path: '/ready' }, { 'x-node-token': tokenOf(0) })).body).toContain(INNER);
    });

    it('finds nothing more to change', async () => {
      for (const site of sites) {
        const { site: fitted, proxyFiles } = await plan(site, 0);
        // These sites have public routes to the backends that all sites share.
        const isPublic = /(?:hosts|two-secrets|named-uwsgi|fallback-site)\.cfg This route reaches/;
        const findings = fitted?.findings.filter(({ file, text }) => !isPublic.test(`${file} ${text}`));
        expect([fitted?.uses, findings], site.name).toEqual(['fitted', []]);
        expect(fitted?.edits.filter(({ state }) => state === 'missing')).toEqual([]);
        for (const { path, text } of proxyFiles) expect(readFileSync(path, 'utf8')).toBe(text);
      }
    });
  },
);
