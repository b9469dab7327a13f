/** A real hub starts with each optional file missing and each optional address taken. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { type HubStatusAnswer, type Route, routes } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { codeOf } from '../hub.fixture.ts';
import { examineHub, initHub, type RunOptions, startHub } from '../main.ts';

async function listen(): Promise<{ server: Server; address: string }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

it('serves hosts without its optional parts, names each, and starts it once it is fixed', {
  timeout: 60_000,
}, async () => {
  const root = mkdtempSync(join(tmpdir(), 'rc-optional-'));
  const umask = process.umask();
  onTestFinished(() => {
    process.umask(umask);
    rmSync(root, { recursive: true });
  });
  const base = { dir: join(root, 'hub'), kekFile: join(root, 'kek') };
  const write = (name: string, text: string): void => writeFileSync(join(root, name), text, { mode: 0o600 });
  const ask = async <Answer>({ method, path }: Route, body?: object): Promise<Answer> => {
    const headers = body && { 'content-type': 'application/json' };
    const sent = request({ socketPath: join(base.dir, 'operator.sock'), method, path, headers, agent: false });
    const [answer] = await once(sent.end(body && JSON.stringify(body)), 'response');
    return (await json(answer)) as Answer;
  };
  const failing = async (): Promise<Record<string, string>> => {
    const { checks } = await ask<HubStatusAnswer>(routes.hubStatus);
    const own = checks.filter(({ name, ok }) => !ok && ['startup', 'webhook'].includes(name));
    return Object.fromEntries(own.map(({ name, detail }) => [name, detail]));
  };
  const [metrics, operators, tunnel, dashboard, receiver] = await Promise.all([
    listen(),
    listen(),
    listen(),
    listen(),
    listen(),
  ]);
  const received: IncomingHttpHeaders[] = [];
  receiver.server.on('request', ({ headers }, response) => response.end(String(received.push(headers))));
  const plain: RunOptions = { ...base, metrics: '127.0.0.1:0', logLevel: 'silent' };
  const webhook = { webhookUrlFile: join(root, 'url'), webhookSecretFile: join(root, 'secret') };
  await initHub({ ...base, listen: '127.0.0.1:0' });

  expect(await codeOf(startHub({ ...plain, ...webhook })), 'a hub without hosts').toBe('file_unreadable');
  const first = await startHub(plain);
  await ask(routes.addHost, { host: 'web-1' });
  await first.stop();

  const hub = await startHub({
    ...plain,
    ...webhook,
    metrics: metrics.address,
    operators: operators.address,
    tunnelListen: tunnel.address,
    chartFile: join(root, 'chart.json'),
    dashboard: dashboard.address,
    oidcIssuer: `http://${receiver.address}`,
    oidcClientId: 'rollcall',
    oidcClientSecretFile: join(root, 'oidc'),
  });
  onTestFinished(hub.stop);
  const before = await failing();
  for (const setting of ['metrics', 'operators', 'tunnel_listen'])
    expect(before['startup']).toContain(`\`${setting}\` is off: listen_failed`);
  for (const file of ['chart.json', 'oidc']) expect(before['startup']).toContain(join(root, file));
  for (const file of Object.values(webhook)) expect(before['webhook']).toContain(file);
  expect((await examineHub(base)).findings.map(({ code }) => code)).toContain('hub_check_startup');
  expect(await ask(routes.createSignInLink, {})).toMatchObject({ code: 'dashboard_off' });

  write('url', `http://${receiver.address}/events`);
  expect([await ask(routes.testWebhook, {}), received]).toMatchObject([{ receivers: [{ ok: false }] }, []]);
  for (const { server } of [metrics, operators, tunnel, dashboard]) server.close();
  await expect.poll(async () => (await failing())['startup'], { timeout: 20_000 }).not.toContain('listen_failed');
  expect((await fetch(`http://${tunnel.address}${routes.ready.path}`)).status).toBe(200);
  expect(await (await fetch(`http://${metrics.address}/metrics`)).text()).toContain('rollcall_startup_ok 0');
  await expect(fetch(`http://${dashboard.address}/`)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });

  write('secret', 'A'.repeat(32));
  write('oidc', 'the-client-secret');
  await expect.poll(failing, { timeout: 20_000 }).toEqual({ startup: expect.not.stringContaining('dashboard') });
  expect(await ask(routes.createSignInLink, {})).toMatchObject({ url: expect.stringContaining(dashboard.address) });
  expect(await ask(routes.hubStatus)).toMatchObject({ operatorsAddress: operators.address });
  await ask(routes.testWebhook, {});
  expect(received).toMatchObject([{ 'webhook-signature': expect.stringMatching(/^v1,/) }]);
});
