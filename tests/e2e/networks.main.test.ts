/** Agents and commands behind tinyproxy with a password, and behind nginx that ends TLS. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Child, root, startChild } from './harness/child.ts';
import { findNginx } from './harness/debian-tools.ts';
import { freePort } from './harness/fleet.ts';
import { type Middlebox, startTinyproxy, startTlsNginx } from './harness/middleboxes.ts';
import { findTool } from './harness/tool.ts';
import { useFleet } from './harness/use-fleet.ts';

const { program: nginx = '' } = await findNginx();
const PASSWORD = 'proxy-password-1';
const tunnelPort = await freePort();
const operatorPort = await freePort();
const closedPort = await freePort();
const forbiddenPort = await freePort();
const guide = readFileSync(join(root, 'docs/operations/networks.md'), 'utf8');
const upgrades = (guide.match(/^ *proxy_(?:http_version|set_header) .*$/gm) ?? []).join('\n');

// Skipped without nginx and tinyproxy, which CI installs.
describe.skipIf(nginx === '' || findTool('tinyproxy') === undefined)('networks', () => {
  const fleet = useFleet({
    // Only a wake-up can make a change arrive within a test's patience.
    hubFlags:
      `--heartbeat 60s --tunnel-listen 127.0.0.1:${tunnelPort} --operators 127.0.0.1:${operatorPort} --trusted-proxies 127.0.0.8/31`.split(
        ' ',
      ),
  });
  const children: Child[] = [];
  const boxes = {} as Record<
    'proxy' | 'trusted' | 'old' | 'inspecting' | 'operators' | 'noUpgrade' | 'noHub',
    Middlebox
  >;

  beforeAll(async () => {
    const { dir, port } = fleet();
    const plain = `proxy_pass http://127.0.0.1:${tunnelPort};`;
    const encrypted = (to: number) => `proxy_pass https://127.0.0.1:${to}; proxy_ssl_protocols TLSv1.3; ${upgrades}`;
    boxes.trusted = await startTlsNginx(nginx, dir, `${plain} proxy_bind 127.0.0.9; ${upgrades}`);
    boxes.old = await startTlsNginx(nginx, dir, `${plain} proxy_bind 127.0.0.10; ${upgrades}`, {
      protocols: 'TLSv1.2',
    });
    boxes.inspecting = await startTlsNginx(nginx, dir, `${encrypted(port)} proxy_bind 127.0.0.11;`, {
      names: 'URI:spiffe://rollcall.internal/hub',
    });
    boxes.operators = await startTlsNginx(nginx, dir, encrypted(operatorPort));
    boxes.noUpgrade = await startTlsNginx(nginx, dir, plain);
    boxes.noHub = await startTlsNginx(nginx, dir, `proxy_pass http://127.0.0.1:${closedPort}; ${upgrades}`);
    boxes.proxy = await startTinyproxy(dir, PASSWORD, [
      port,
      closedPort,
      ...Object.values(boxes).map((box) => box.port),
    ]);
  });
  afterAll(async () => {
    await Promise.all([
      ...children.map((child) => child.kill('SIGKILL')),
      ...Object.values(boxes).map((box) => box.stop()),
    ]);
  });

  const urlOf = ({ port }: { port: number }) => `https://127.0.0.1:${port}`;
  const viaProxy = (password = PASSWORD, port = boxes.proxy.port) => ({
    HTTPS_PROXY: `http://ops:${password}@127.0.0.1:${port}`,
  });
  const start = (env: Record<string, string>, ...args: string[]) => {
    const { dir, recorder } = fleet();
    const child = startChild({
      name: args.join(' '),
      args,
      recorder,
      env: { HOME: dir, ROLLCALL_SCAN_PATHS: join(dir, 'searched'), ...env },
    });
    children.push(child);
    return child;
  };
  const run = async <T>(env: Record<string, string>, ...args: string[]) => {
    const child = start(env, ...args, '--json');
    await child.ended;
    return JSON.parse(child.stdout()) as T;
  };

  const hosts = [
    ['proxied', 'through the proxy', fleet, viaProxy, '127.0.0.7'],
    ['direct', 'directly if the proxy refuses', fleet, () => viaProxy(`${PASSWORD}x`), '127.0.0.1'],
    [
      'balanced',
      'through proxy and load balancer, with its forwarded address',
      () => boxes.trusted,
      viaProxy,
      '127.0.0.7',
    ],
    [
      'untrusted',
      'through an untrusted TLS 1.2 load balancer, with that one’s address',
      () => boxes.old,
      () => ({}),
      '127.0.0.10',
    ],
    [
      'inspected',
      'through a proxy that copies the hub’s names and encrypts again',
      () => boxes.inspecting,
      viaProxy,
      '127.0.0.11',
    ],
  ] as const;

  it.each(hosts)('the host %s joins %s', async (id, _how, server, env, from) => {
    const token = fleet().write(`${id}.token`, await fleet().addHost(id));
    const agent = start(
      env(),
      'agent',
      'start',
      '--state',
      fleet().stateOf(id),
      '--join',
      token,
      '--hub',
      urlOf(server()),
      '--log-level',
      'debug',
    );
    await fleet().waitUntil('it is online', async () => (await fleet().host(id)).proven['master']?.version === 1, {
      story: agent.stderr,
    });
    const { records } = await fleet().ask<{ records: unknown[] }>('GET', '/v1/audit');
    expect(records).toContainEqual(
      expect.objectContaining({ action: 'host.joined', target: id, details: expect.objectContaining({ from }) }),
    );
  });

  it('wakes all these hosts for a rotation', async () => {
    expect(await fleet().rollcall('rotation', 'start', 'master', '--yes')).toMatchObject({ code: 0 });
    for (const [id] of hosts)
      await fleet().waitUntil(
        `${id} uses version 2`,
        async () => (await fleet().host(id)).proven['master']?.version === 2,
      );
  });

  it('authenticates an operator inside the tunnel, and only to the real hub', async () => {
    const { token } = await fleet().ask<{ token: string }>('POST', '/v1/operators', { name: 'remote', role: 'viewer' });
    const flags = [
      '--hub',
      urlOf(boxes.operators),
      '--operator-token-file',
      fleet().write('operator', token),
      '--hub-root-file',
    ];
    const { hubRoot } = fleet().files;
    expect(await run(viaProxy(), 'host', 'list', ...flags, hubRoot)).toHaveProperty('hosts.length', hosts.length);
    expect(boxes.proxy.log()).toContain(`CONNECT 127.0.0.1:${boxes.operators.port}`);
    const other = JSON.stringify({
      ...JSON.parse(readFileSync(hubRoot, 'utf8')),
      spki: ['A'.repeat(43), 'E'.repeat(43)],
      hubs: [urlOf({ port: closedPort })],
    });
    expect(await run({}, 'host', 'list', ...flags, fleet().write('other', other))).toMatchObject({
      error: { code: 'hub_untrusted' },
    });
  });

  it('lets doctor name the hop that fails', async () => {
    const doctor = async (env: Record<string, string>, ...servers: { port: number }[]) => {
      const config = fleet().write(
        'doctor.yaml',
        `state: ${fleet().stateOf('balanced')}\nhub_url: ${servers.map(urlOf).join()}\n`,
      );
      const { findings } = await run<{ findings: Finding[] }>(env, 'doctor', '--config', config);
      return findings.map(({ code, text }) => `${code} ${text}`);
    };
    const closed = { port: closedPort };
    expect(
      await doctor(viaProxy(), boxes.trusted, closed, { port: forbiddenPort }, boxes.noUpgrade, boxes.noHub),
    ).toEqual([
      expect.stringMatching(/^proxy_failed .*cannot reach the hub/),
      expect.stringMatching(/^proxy_failed .*forbids the connection: status 403/),
      expect.stringMatching(/^load_balancer_failed .*refuses a WebSocket: status 426/),
      expect.stringMatching(/^load_balancer_failed .*cannot reach the hub: status 502/),
    ]);
    expect(await doctor(viaProxy(`${PASSWORD}x`), closed)).toEqual([
      expect.stringMatching(/^proxy_failed .*valid user and password/),
    ]);
    expect(await doctor(viaProxy(PASSWORD, closedPort), closed)).toEqual([
      expect.stringMatching(/^proxy_failed .*does not answer/),
    ]);
  });

  it('serves only health checks without TLS', async () => {
    const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${tunnelPort}${path}`)).status;
    expect([await statusOf('/readyz'), await statusOf('/v1/trust-bundle')]).toEqual([200, 426]);
  });

  it('stops the hub while tunnels are open, and has shown no credential to a hop or a log', async () => {
    expect(await fleet().hub().kill('SIGTERM')).toMatchObject({ code: 0 });
    for (const box of [boxes.trusted, boxes.operators])
      expect(new Set(box.log().trim().split('\n'))).toEqual(new Set(['GET /v1/tunnel HTTP/1.1 101 -']));
    const output = children.map((child) => child.stdout() + child.stderr()).join();
    expect(output).not.toContain(PASSWORD);
    expect(output).not.toContain(btoa(`ops:${PASSWORD}`).slice(0, 20));
  });
});
