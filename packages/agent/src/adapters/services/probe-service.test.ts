import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { readAgentConfig, type ServiceConfig } from '@rollcall/protocol';
import { encodeCertificatePem, encodePem } from '@rollcall/x509';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { makeAuthority } from '../../hub/tls-hub.fixture.ts';
import { svidOf } from '../../identities/svid.fixture.ts';
import { probeService } from './probe-service.ts';

let last: IncomingMessage;
const server = createServer((request, response) => {
  last = request;
  response.writeHead(Number(request.url?.slice(1, 4)), { location: '/200' }).end();
});
beforeAll(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterAll(() => server.close());

const TOKEN = 'se+cr&t';

function probeWith(settings: object, token = TOKEN) {
  const text = `token_files: [${JSON.stringify({ name: 'web', path: '/web', secret: 'fleet', ...settings })}]`;
  const service = readAgentConfig({ file: 'agent.yaml', text }, {}, {}).tokenFiles?.[0]?.service;
  return probeService(service as ServiceConfig, 'mark', token);
}

const origin = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const probe = (path: number | string, settings: object = {}) =>
  probeWith({ probe_url: `${origin()}/${path}`, ...settings });

it.each([
  [
    { probe_method: 'post' },
    { method: 'POST', headers: { 'x-node-token': TOKEN, 'content-length': '0' } },
    'header X-Node-Token in POST',
  ],
  [{ header: 'Authorization' }, { headers: { authorization: `Bearer ${TOKEN}` } }, 'bearer token in GET'],
  [
    { basic_user: 'ops' },
    { headers: { authorization: `Basic ${btoa(`ops:${TOKEN}`)}` } },
    'Basic password of "ops" in GET',
  ],
  [{ query_parameter: 'key' }, { url: '/200?q=a%20b&key=se%2Bcr%26t' }, 'query parameter key in GET'],
])('sends the token as %j says, and describes the request without it', async (settings, request, words) => {
  const sent = `as ${words} ${origin()}/200?q=a%20b`;
  expect(await probe('200?q=a%20b', settings)).toEqual({ outcome: 'accepted', sent, got: 'status 200' });
  expect({ method: last.method, url: last.url, headers: last.headers }).toMatchObject(request);
});

it.each([
  [{ probe_accepted: [403] }, 403, 'accepted'],
  [{ probe_accepted: [403] }, 401, 'rejected'],
  [{ probe_accepted: [403] }, 200, 'unknown'],
  [{ probe_rejected: '204, 302' }, 204, 'rejected'],
  [{ probe_rejected: 302 }, 200, 'accepted'],
  [{ probe_rejected: 302 }, 401, 'unknown'],
])('with %j, status %i means %s', async (settings, status, outcome) => {
  expect(await probe(status, settings)).toMatchObject({ outcome });
});

describe('a probe command', () => {
  const shell = (script: string) => ({ probe_command: ['/bin/sh', '-c', script] });

  it('receives the token on standard input, and the probe’s user agent in its environment', async () => {
    const command = shell('read -r token && [ "$token $ROLLCALL_USER_AGENT" = "right mark" ]');
    const sent = 'on standard input to /bin/sh';
    expect(await probeWith(command, 'right')).toEqual({ outcome: 'accepted', sent, got: 'exit status 0' });
    expect(await probeWith(command, 'wrong')).toEqual({ outcome: 'rejected', sent, got: 'exit status 1' });
    expect(await probeWith({ ...shell('exit 2'), probe_rejected: [2] })).toMatchObject({ outcome: 'rejected' });
  });

  it.each([shell('exit 2'), shell('kill $$'), { probe_command: ['/no/such/program'] }])(
    '%j gives no verdict',
    async (command) => {
      expect(await probeWith(command)).toMatchObject({ outcome: 'unknown', problem: 'probe_command_failed' });
    },
  );
});

it.each([
  [200, 'accepted'],
  [401, 'rejected'],
])('status %i means that the token was %s', async (status, verdict) => {
  expect(await probe(status)).toMatchObject({ outcome: verdict });
});

it.each([302, 404, 502])('status %i says nothing about the token', async (status) => {
  await expect(probe(status)).resolves.toMatchObject({
    outcome: 'unknown',
    problem: 'verifier_answer_unusable',
    got: `status ${status}`,
  });
});

it.each([
  ['another SPIFFE id', 'spiffe-id', svidOf().id.slice(0, -1)],
  ['another root', 'bundle.pem', encodeCertificatePem(makeAuthority().certificateDer)],
  ['a missing file', 'bundle.pem', undefined],
  ['a pipe without a writer', 'bundle.pem', 'pipe'],
])('sends the token to a service identity, but not with %s', async (_, file, content) => {
  const { id, chain, bundle, privateKey } = svidOf();
  const pair = { cert: chain.map(encodeCertificatePem).join(''), key: encodePem('PRIVATE KEY', privateKey.reveal()) };
  const received: unknown[] = [];
  const service = createTlsServer(pair, (request, response) => {
    received.push(request.headers['x-node-token']);
    response.end();
  });
  const dir = mkdtempSync(`${tmpdir()}/probe-`);
  onTestFinished(() => {
    service.close();
    rmSync(dir, { recursive: true });
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(`${dir}/spiffe-id`, id);
  writeFileSync(`${dir}/bundle.pem`, bundle.map(encodeCertificatePem).join(''));
  const probeUrl = `https://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const config = { probeUrl, probeIdentityPath: dir, header: 'X-Node-Token', trustedProxies: [], socket: '/unused' };
  expect(await probeService(config, 'probe', 'first')).toMatchObject({ outcome: 'accepted' });

  rmSync(`${dir}/${file}`);
  if (content === 'pipe') execFileSync('mkfifo', [`${dir}/${file}`]);
  else if (content !== undefined) writeFileSync(`${dir}/${file}`, content);
  await expect(probeService(config, 'probe', 'second')).resolves.toMatchObject({
    outcome: 'unknown',
    problem: 'service_unreachable',
  });
  expect(received).toEqual(['first']);
});

/** Prints its port, then each token that it receives. With a second argument, it accepts as that user. A third is the port. */
const LISTENER = `
  const server = require('node:http').createServer((request, response) => {
    console.log(request.headers['x-node-token']);
    response.end();
  });
  server.listen(Number(process.argv[3] ?? 0), process.argv[1], () => {
    if (process.argv[2]) process.setuid(process.argv[2]);
    console.log(server.address().port);
  });`;

async function listenAs(user: string, ...args: string[]) {
  // The capability only lets the user run a Node that is installed in a private directory.
  const caps = ['--inh-caps=+dac_override', '--ambient-caps=+dac_override'];
  const child = spawn('setpriv', [`--reuid=${user}`, ...caps, process.execPath, '-e', LISTENER, ...args]);
  onTestFinished(() => void child.kill());
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async () => String((await lines.next()).value);
  return { port: await nextLine(), nextLine, stop: async () => child.kill() && once(child, 'exit') };
}

// Skipped without root, because only root can start a listener as another user.
describe.skipIf(process.getuid?.() !== 0 || !existsSync('/usr/bin/setpriv'))('over plain HTTP', () => {
  const send = (address: string, token: string, user: { probeUser?: string } = {}) => {
    const config = { probeUrl: `http://${address}/`, header: 'X-Node-Token', trustedProxies: [], socket: '/unused' };
    return probeService({ ...config, ...user }, 'probe', token);
  };
  const untrusted = { outcome: 'unknown', problem: 'service_user_untrusted' };

  it.each([
    ['127.0.0.1', '127.0.0.1'],
    ['127.0.0.2', '127.0.0.2'],
    ['127.0.0.1', '0.0.0.0'],
    ['127.0.0.1', 'localhost'],
    ['::ffff:127.0.0.1', '127.0.0.1'],
    ['::1', '[::1]'],
  ])('sends no token to the user `nobody` on %s through %s, unless that user is probe_user', async (bound, host) => {
    const { port, nextLine } = await listenAs('nobody', bound);
    await expect(send(`${host}:${port}`, 'stolen')).resolves.toMatchObject(untrusted);
    for (const probeUser of ['33', 'no-such-user'])
      await expect(send(`${host}:${port}`, 'stolen', { probeUser })).resolves.toMatchObject(untrusted);
    expect(await send(`${host}:${port}`, 'control', { probeUser: 'nobody' })).toMatchObject({ outcome: 'accepted' });
    expect(await nextLine()).toBe('control');
  });

  it('notices that another program has taken the port between two requests', async () => {
    // However slow the machine is, each request counts as part of the same probe.
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => now.mockRestore());
    let port = '0';
    for (const user of ['33', '34', 'nobody']) {
      const listener = await listenAs(user, '127.0.0.1', '', port);
      ({ port } = listener);
      expect(await send(`127.0.0.1:${port}`, 'secret')).toMatchObject(
        user === 'nobody' ? untrusted : { outcome: 'accepted' },
      );
      await listener.stop();
    }
  });

  it.each([
    ['a system account', '33', []],
    ['a DynamicUser', '61500', []],
    ['root with a worker that runs as nobody', '0', ['nobody']],
  ])('sends the token to %s by default', async (_, user, worker) => {
    const { port } = await listenAs(user, '127.0.0.1', ...worker);
    expect(await send(`127.0.0.1:${port}`, 'secret')).toMatchObject({ outcome: 'accepted' });
  });
});
