/** A service behind nginx, HAProxy and Caddy, as docs/reference/proxies.md sets them up, while its token is rotated under load. */

import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { Agent, createServer, request, type Server } from 'node:http';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from './harness/fleet.ts';
import { succeed } from './harness/operations.ts';
import { findProxies, type PreparedProxy, type ProxyName, prepareProxy, proxyNames } from './harness/proxies.ts';
import { acceptedBy, refusedOf, startCallers } from './harness/token-callers.ts';
import { useFleet } from './harness/use-fleet.ts';
import { whileBlocked } from './harness/wait-until.ts';

const found = await findProxies();
/** `.ci/run` repeats this file for Caddy alone, with another kernel setting. */
const wanted = proxyNames.filter((name) => name === (process.env['ONLY_PROXY'] ?? name));
const names = wanted.filter((name) => found[name].program !== undefined);
for (const name of wanted) if (!names.includes(name)) console.warn(`${name} is not tested: ${found[name].missing}`);

/** Each proxy runs twice: for `X-Node-Token`, and for `Authorization`. */
type Name = ProxyName | `${ProxyName}-bearer`;
const bearerNames = names.map((name) => `${name}-bearer` as const);
const allNames = [...names, ...bearerNames];

/** Characters that mean something to a shell, to a regular expression or in a configuration file. */
const OLD = `an-old"token$1;{}\\x.#'\`~!^|(*)+?[a],<%>&=@/:`;
const BEARER = 'a-bearer.token_of~the+fleet/0123456789==';
/** In one rotation: to accept the new token, to switch, and to disable the old one. */
const RELOADS = 3;
const fleet = useFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '2s'] });
const proxies = new Map<Name, PreparedProxy>();
const running: ChildProcess[] = [];
let service: Server;

const proxyOf = (name: Name) => proxies.get(name) as PreparedProxy;
const sendOf = (name: Name) => readFileSync(join(proxyOf(name).tokenFile, 'send'), 'utf8');
const logOf = (name: Name) => readFileSync(proxyOf(name).log, 'utf8');
const states = async () => (await fleet().agentStatus('agent-1')).tokenFiles ?? [];

// Skipped where none of the programs is installed.
describe.skipIf(names.length === 0)('a service behind a proxy', () => {
  beforeAll(async () => {
    service = createServer((incoming, answer) => {
      incoming.resume().once('end', () => answer.end(JSON.stringify(incoming.headers)));
    });
    await new Promise<void>((resolve) => service.listen(0, '127.0.0.1', resolve));
    const { port: servicePort } = service.address() as { port: number };
    for (const name of names) {
      for (const as of [name, `${name}-bearer`] as const) {
        const header = as === name ? 'X-Node-Token' : 'Authorization';
        const place = { dir: join(fleet().dir, as), port: await freePort(), servicePort, header };
        mkdirSync(place.dir, { mode: 0o700 });
        proxies.set(as, prepareProxy(name, found[name].program as string, place));
      }
    }
    const tokenFiles = names.map((name) => {
      const { tokenFile: path, reload, port, log } = proxyOf(name);
      const probe = { probe_url: `http://127.0.0.1:${port}/nodes`, socket: join(fleet().dir, `${name}.sock`) };
      return { name, path, secret: 'fleet-token', access_log: log, ...probe, ...reload };
    });
    const bearerFiles = bearerNames.map((name) => {
      const { tokenFile: path, reload, port } = proxyOf(name);
      const probe = { probe_url: `http://127.0.0.1:${port}/nodes`, socket: join(fleet().dir, `${name}.sock`) };
      return { name, path, secret: 'bearer-token', header: 'Authorization', ...probe, ...reload };
    });
    const joinTokenFile = fleet().write('agent-1.token', await fleet().addHost('agent-1'));
    // Only a host with a listener is a verifier.
    const listen = `127.0.0.1:${await freePort()}`;
    const config = fleet().write(
      'agent-1.yaml',
      JSON.stringify({ join: joinTokenFile, listen, token_files: [...tokenFiles, ...bearerFiles] }),
    );
    fleet().startAgent('agent-1', '--config', config);
    for (const [secret, token] of Object.entries({ 'fleet-token': OLD, 'bearer-token': BEARER })) {
      const file = fleet().write(secret, `${token}\n`);
      expect((await fleet().rollcall('secret', 'import', secret, '--file', file, '--used-by', 'all')).code).toBe(0);
    }
    const isWritten = async () => (await states()).filter(({ version }) => version === 1).length === allNames.length;
    await fleet().waitUntil('the token files are written', isWritten);
    for (const name of allNames) running.push(proxyOf(name).start());
    const isReloaded = async () => (await states()).every(({ state }) => state === 'reloaded');
    await fleet().waitUntil('each proxy has reloaded', isReloaded, { withinMs: 60_000 });
  }, 180_000);

  afterAll(async () => {
    const alive = running.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    const ended = alive.map((child) => new Promise((resolve) => child.once('close', resolve)));
    for (const child of alive) child.kill('SIGTERM');
    await Promise.all(ended);
    service?.close();
  });

  it.each(names)('%s accepts exactly the token', async (name) => {
    expect((await ask(name, { 'X-Node-Token': OLD })).status).toBe(200);
    for (const wrong of [`${OLD}x`, OLD.slice(0, -1), OLD.toUpperCase(), `x, ${OLD}`, `${OLD}, x`, '']) {
      expect([wrong, (await ask(name, { 'X-Node-Token': wrong })).status]).toEqual([wrong, 401]);
    }
    expect((await ask(name, {})).status).toBe(401);
  });

  it.each(names)('%s gives the service no token, and no identity that a client made up', async (name) => {
    const claims = { 'X-Rollcall-Host': 'web-7', X_Rollcall_Host: 'web-7', 'x-rollcall-version': 'forged' };
    const { status, body } = await ask(name, { 'X-Node-Token': OLD, ...claims });
    expect(status).toBe(200);
    expect(JSON.parse(body)).toMatchObject({ 'x-rollcall-version': '1' });
    expect(body).not.toMatch(/web-7|an-old|forged/);
  });

  it.each(names)('%s logs the version and the caller, and never the token', async (name) => {
    // HAProxy cuts off long lines by default.
    const userAgent = `${'x'.repeat(2_000)} nightly "report"/1`;
    await ask(name, { 'X-Node-Token': OLD, 'User-Agent': userAgent, 'X-Forwarded-For': '10.0.4.7' });
    await fleet().waitUntil('the request is logged', async () => logOf(name).includes('nightly'));
    const line = logOf(name)
      .split('\n')
      .find((text) => text.includes('nightly')) as string;
    expect(line).toMatch(/"(?:version":"1"|X-Rollcall-Version":\["1"\])/);
    expect(JSON.stringify(JSON.parse(/\{.*\}/.exec(line)?.[0] ?? ''))).toContain(' nightly \\"report\\"/1"');
    // Equal lines would hide from the agent that the log was rotated.
    expect(line).toMatch(/"(?:time|ts)":"?\d+\.\d+/);
    expect(line).toContain('"127.0.0.1"');
    expect(line).toContain('"10.0.4.7"');
    expect(logOf(name)).not.toContain('an-old');
  });

  it.each(bearerNames)('%s accepts exactly the token, and neither forwards nor logs it', async (name) => {
    for (const wrong of [`Bearer ${BEARER}x`, `Basic ${BEARER}`, BEARER, 'Bearer']) {
      expect([wrong, (await ask(name, { Authorization: wrong })).status]).toEqual([wrong, 401]);
    }
    expect((await ask(name, { 'X-Node-Token': BEARER })).status).toBe(401);
    const { status, body } = await ask(name, { Authorization: `Bearer ${BEARER}`, 'User-Agent': 'nightly/1' });
    expect(status).toBe(200);
    expect(JSON.parse(body)).toMatchObject({ 'x-rollcall-version': '1' });
    expect(body).not.toContain('a-bearer.token');
    await fleet().waitUntil('the request is logged', async () => logOf(name).includes('nightly'));
    expect(logOf(name)).not.toContain('a-bearer.token');
  });

  it('refuses no request during a rotation', { timeout: 240_000 }, async () => {
    // The agent knows a connection by the caller's address and port. With one address, a reused port would mix two up.
    const agents = names.flatMap((proxy, at) => [
      { proxy, name: proxy, agent: new Agent({ localAddress: `127.0.1.${at + 1}` }) },
      { proxy, name: `${proxy}, kept`, agent: new Agent({ localAddress: `127.0.2.${at + 1}`, keepAlive: true }) },
    ]);
    const targets = agents.map(({ proxy, name, agent }) => {
      onTestFinished(() => agent.destroy());
      return {
        name,
        ask: async (token: string) =>
          (await ask(proxy, { 'X-Node-Token': token, 'User-Agent': 'program/1' }, agent)).status,
      };
    });
    const callers = startCallers({ program: () => sendOf(names[0] as ProxyName) }, targets, 15);
    const phase = async () => (await fleet().ask<RotationStatus>('GET', '/v1/rotations/fleet-token')).rotation.phase;
    expect((await fleet().rollcall('rotation', 'start', 'fleet-token', '--auto')).code).toBe(0);
    // Kept connections whose callers have switched are no gap. Only the caller of an earlier test never switches.
    const isProven = async () => {
      const {
        rotation,
        blockers,
        unverified = [],
      } = await fleet().ask<RotationStatus>('GET', '/v1/rotations/fleet-token');
      const isQuiet = blockers.length === 0 && unverified.every(({ code }) => code === 'caller_not_switched');
      if (rotation.phase !== 'observe' || !isQuiet) return false;
      return succeed(fleet(), 'rotation', 'advance', 'fleet-token', '--from', 'observe', '--yes');
    };
    await fleet().waitUntil('the quiet window has passed', isProven, { ...whileBlocked, withinMs: 100_000 });
    await fleet().waitUntil('the rotation is done', async () => (await phase()) === 'done', { withinMs: 60_000 });
    for (const name of names) {
      const isRefused = async () => (await ask(name, { 'X-Node-Token': OLD })).status === 401;
      await fleet().waitUntil(`${name} refuses the old token`, isRefused);
    }
    const calls = await callers.stop();
    expect(refusedOf(calls)).toEqual([]);
    // Each reload can close the one kept connection while a request arrives. HAProxy needs no reload.
    // Without the kernel setting from the guide, a reload of Caddy can also reset the connection that waits.
    const reset = migratesConnections() ? 0 : RELOADS;
    const mayLose: Record<string, number> = { 'nginx, kept': RELOADS, 'caddy, kept': RELOADS + reset, caddy: reset };
    for (const { name } of targets) {
      const lost = calls.filter(({ status, to }) => status === undefined && to === name);
      expect(lost.length, name).toBeLessThanOrEqual(mayLose[name] ?? 0);
    }
    for (const { name } of targets) expect(acceptedBy(calls, name)).toBeGreaterThan(50);
  });

  it('refuses the token after it was unassigned', async () => {
    const statusAt = (name: Name) =>
      ask(name, { Authorization: `Bearer ${BEARER}` }).then(({ status }) => status, String);
    for (const name of bearerNames) expect(await statusAt(name)).toBe(200);
    expect((await fleet().rollcall('secret', 'unassign', 'bearer-token', 'all')).code).toBe(0);
    for (const name of bearerNames)
      await fleet().waitUntil(`${name} refuses`, async () => (await statusAt(name)) === 401);
    for (const name of bearerNames) expect((await ask(name, { Authorization: 'withdrawn' })).status).toBe(401);
  });
});

function migratesConnections(): boolean {
  const setting = '/proc/sys/net/ipv4/tcp_migrate_req';
  return existsSync(setting) && readFileSync(setting, 'utf8').trim() === '1';
}

function ask(
  name: Name,
  headers: Readonly<Record<string, string>>,
  agent: Agent | false = false,
): Promise<{ readonly status: number; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const to = { host: '127.0.0.1', port: proxyOf(name).port, path: '/nodes', headers, agent };
    const asked = request(to, (answer) => {
      answer
        .toArray()
        .then(
          (chunks) => resolve({ status: answer.statusCode ?? 0, body: Buffer.concat(chunks as Buffer[]).toString() }),
          reject,
        );
    });
    asked.once('error', reject);
    asked.end();
  });
}
