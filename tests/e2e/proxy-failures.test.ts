/** No proxy setup of docs/reference/proxies.md prints a token, even while the service, the agent or a reload fails. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Child } from './harness/child.ts';
import { freePort } from './harness/fleet.ts';
import { findProxies, type PreparedProxy, prepareProxy, proxyNames } from './harness/proxies.ts';
import { useFleet } from './harness/use-fleet.ts';

const found = await findProxies();
const setups = proxyNames
  .filter((proxy) => found[proxy].program !== undefined)
  .flatMap((proxy) => (proxy === 'haproxy' ? ['map'] : ['map', 'check']).map((kind) => ({ proxy, kind })))
  .flatMap(({ proxy, kind }) =>
    ['X-Node-Token', 'Authorization', 'X-Api-Key'].map((header, at) => ({
      name: `${proxy}-${kind}-${at}`,
      proxy,
      kind,
      header,
      // A map of nginx has no room for the long token.
      secret: at === 2 && `${proxy}-${kind}` !== 'nginx-map' ? ('long' as const) : ('short' as const),
    })),
  );
type Setup = (typeof setups)[number];

const TOKEN = 'planted-shared-token-0123456789abcdef';
const everyCharacter = Array.from({ length: 94 }, (_, at) => String.fromCharCode(0x21 + at)).join('');
const tokens = { short: TOKEN, long: TOKEN.padEnd(4_096, everyCharacter) };
const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms'] });
const service = createServer({ maxHeaderSize: 100_000 }, (incoming, answer) =>
  answer.end(JSON.stringify(incoming.headers)),
);
const proxies = new Map<string, PreparedProxy>();
const running = new Map<string, ChildProcess>();
let agent: Child;
let hostToken: string;

const proxyOf = ({ name }: Setup) => proxies.get(name) as PreparedProxy;
const shared = ({ header, secret }: Setup) => ({
  [header.toUpperCase()]: header === 'Authorization' ? `Bearer ${TOKEN}` : tokens[secret],
});
const asHost = () => ({ 'X-Rollcall-Host': 'web-7', AUTHORIZATION: `Bearer ${hostToken}` });
const ask = (setup: Setup, headers: Record<string, string>, path = '/nodes') =>
  fetch(`http://127.0.0.1:${proxyOf(setup).port}${path}`, { headers: { ...headers, connection: 'close' } });

// Skipped where none of the programs is installed.
describe.skipIf(setups.length === 0)('a documented proxy setup', () => {
  beforeAll(async () => {
    await once(service.listen(0, '127.0.0.1'), 'listening');
    const { port: servicePort } = service.address() as { port: number };
    const tokenFiles = [];
    for (const { name, proxy, kind, header, secret } of setups) {
      const dir = join(fleet().dir, name);
      const port = await freePort();
      const socket = join(fleet().dir, `${name}.sock`);
      const place = { dir, port, servicePort, header, ...(kind === 'check' ? { checkSocket: socket } : {}) };
      const prepared = prepareProxy(proxy, found[proxy].program as string, place);
      proxies.set(name, prepared);
      const checks = { header, socket, probe_url: `http://127.0.0.1:${port}/`, allowed_hosts: ['web-7'] };
      tokenFiles.push({ name, path: prepared.tokenFile, secret, ...checks });
    }
    const config = { join: fleet().write('agent-1.token', await fleet().addHost('agent-1')), token_files: tokenFiles };
    agent = fleet().startAgent('agent-1', '--config', fleet().write('agent-1.yaml', JSON.stringify(config)));
    for (const [secret, token] of Object.entries(tokens)) {
      const file = fleet().write(secret, token);
      expect((await fleet().rollcall('secret', 'import', secret, '--file', file, '--used-by', 'all')).code).toBe(0);
    }
    hostToken = (await fleet().rollcall('host', 'add', 'web-7', '--token', '--json')).json<{ token: string }>().token;
    for (const setup of setups) {
      await fleet().waitUntil(`${setup.name} has a token`, async () => existsSync(proxyOf(setup).tokenFile));
      running.set(setup.name, proxyOf(setup).start());
    }
    for (const setup of setups) {
      const isUp = () =>
        ask(setup, shared(setup)).then(
          ({ ok }) => ok,
          () => false,
        );
      await fleet().waitUntil(`${setup.name} accepts the token`, isUp);
    }
  }, 120_000);

  afterAll(async () => {
    const alive = [...running.values()].filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    for (const child of alive) child.kill('SIGTERM');
    await Promise.all(alive.map((child) => once(child, 'close')));
    service.close();
  });

  it.each(setups)('$name passes on only the host id that the agent has verified', async (setup) => {
    const names = ['X-Rollcall-Host', 'X_Rollcall_Host', 'x-rollcall_host', 'X.Rollcall.Host', 'X_Rollcall_Version'];
    const forged = Object.fromEntries([...names, 'X-Rollcall-Version'].map((name) => [name, 'forged']));
    const received = await (await ask(setup, { ...shared(setup), ...forged })).text();
    expect(JSON.parse(received)).toMatchObject({ 'x-rollcall-version': '1' });
    expect(received).not.toContain('forged');
    if (setup.kind === 'map') return;
    const asItself = await (await ask(setup, { ...forged, ...asHost() })).text();
    expect(JSON.parse(asItself)).toMatchObject({ 'x-rollcall-host': 'web-7' });
    expect(asItself).not.toContain('forged');
  });

  it.each(setups.filter(({ secret }) => secret === 'long'))('$name checks all of a token of 4 kB', async (setup) => {
    // As many headers as nginx accepts.
    const padding = setup.kind === 'check' ? ['A', 'B', 'C'].map((name) => [name, 'x'.repeat(8_000)]) : [];
    expect((await ask(setup, { ...shared(setup), ...Object.fromEntries(padding) })).status).toBe(200);
    expect((await ask(setup, { [setup.header]: `${tokens.long.slice(0, -1)}=` })).status).toBe(401);
    const probed = async () => (await fleet().agentStatus('agent-1')).services?.find(({ name }) => name === setup.name);
    await expect.poll(probed, { timeout: 90_000, interval: 500 }).toMatchObject({ passed: true });
  });

  it('prints no token while the service or the agent is down, or a reload fails', async () => {
    const askAll = async (path: string) => {
      for (const setup of setups) {
        expect((await ask(setup, shared(setup), path)).status, setup.name).toBeGreaterThanOrEqual(500);
        expect((await ask(setup, { ...shared(setup), ...asHost() }, path)).ok, setup.name).toBe(false);
      }
    };
    service.close();
    service.closeAllConnections();
    await askAll('/service-down');
    await agent.kill('SIGKILL');
    await askAll('/agent-down');
    const leaking = await Promise.all(
      setups.map(async (setup) => {
        const { config, reloadConfig, output } = proxyOf(setup);
        appendFileSync(config, 'broken-line {\nbroken-directive\n}\n');
        const printed = await reloadConfig(running.get(setup.name) as ChildProcess);
        // Controls: the output has each failure. The documented log format of HAProxy has no path.
        const expected = setup.proxy === 'haproxy' ? /broken-/ : /^(?=.*service-down)(?=.*agent-down).*broken-/s;
        await expect.poll(() => output() + printed, { timeout: 10_000 }).toMatch(expected);
        return [TOKEN, hostToken].some((token) => (output() + printed).includes(token)) ? [setup.name] : [];
      }),
    );
    expect(leaking.flat()).toEqual([]);
  });
});
