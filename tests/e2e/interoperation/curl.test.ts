/** What scripts can do with curl and a running hub: verify the hub, and read its responses and headers. */
import { join } from 'node:path';
import { type HubStatusAnswer, type OperatorToken, unauthenticatedBody } from '@rollcall/protocol';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Child, startChild } from '../harness/child.ts';
import { createFleet, freePort, readHubRootFile } from '../harness/fleet.ts';
import { bearerOf, randomMaster } from '../harness/raw-host.ts';
import { readBundlePem } from '../harness/trust-bundle.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { type Curled, curl, exits, hasCurl } from './curl.ts';

if (!hasCurl) console.warn('curl is not installed: skipping its tests');

const master = randomMaster();
const fleet = useFleet({ master, hubFlags: ['--heartbeat', '200ms', '--operators', '127.0.0.1:0'] });
let bundleFile: string;
let hub: string;
let pin: string;

// Skipped if curl is not installed on this machine.
describe.skipIf(!hasCurl)('curl', () => {
  beforeAll(async () => {
    bundleFile = fleet().write('bundle.pem', await readBundlePem(fleet()));
    hub = `https://127.0.0.1:${fleet().port}`;
    const [spki = new Uint8Array()] = readHubRootFile(fleet()).spki;
    pin = `sha256//${Buffer.from(spki).toString('base64')}`;
    await fleet().addHost('agent-7', { existing: true });
  });

  describe('verifies the hub', () => {
    it('with its trust bundle, but not with another bundle or the system roots', async () => {
      const other = await createFleet({ master: null });
      onTestFinished(() => other.close());
      const otherFile = other.write('bundle.pem', await readBundlePem(other));
      expect((await curl(['--cacert', bundleFile, `${hub}/healthz`])).status).toBe(200);
      expect((await curl(['--cacert', otherFile, `${hub}/healthz`])).exit).toBe(exits.notVerified);
      expect((await curl([`${hub}/healthz`])).exit).toBe(exits.notVerified);
    });

    it('with only the key pin from the hub-root file', async () => {
      const wrong = `sha256//${Buffer.alloc(32, 7).toString('base64')}`;
      const ask = (...pins: string[]) => curl(['--insecure', '--pinnedpubkey', pins.join(';'), `${hub}/healthz`]);
      expect((await ask(pin)).status).toBe(200);
      expect(await ask(wrong)).toMatchObject({ exit: exits.pinMismatch, status: 0 });
      expect((await ask(wrong, pin)).status).toBe(200);
    });

    it('only under its configured name', async () => {
      const { port, cacert } = await startNamed('localhost');
      const ask = (...args: string[]) => curl(['--cacert', cacert, ...args]);
      expect((await ask(`https://localhost:${port}/healthz`)).status).toBe(200);
      expect((await ask(`https://127.0.0.1:${port}/healthz`)).exit).toBe(exits.notVerified);
      const resolve = ['--resolve', `other.example:${port}:127.0.0.1`];
      expect((await ask(...resolve, `https://other.example:${port}/healthz`)).exit).toBe(exits.notVerified);
      // Control: the address is reachable, so the name caused the failure.
      expect((await ask(...resolve, '--insecure', `https://other.example:${port}/healthz`)).status).toBe(200);
    });
  });

  describe('negotiates', () => {
    it('only TLS 1.3', async () => {
      const ask = (...args: string[]) => curl(['--cacert', bundleFile, ...args, `${hub}/healthz`]);
      expect((await ask('--tlsv1.3')).status).toBe(200);
      expect((await ask('--tlsv1.2')).status).toBe(200);
      expect((await ask('--tlsv1.2', '--tls-max', '1.2')).exit).toBe(exits.connectFailed);
      expect((await curl([`http://127.0.0.1:${fleet().port}/healthz`])).status).toBe(0);
    });

    it('HTTP/1.1 when it offers HTTP/2, and reuses the connection', async () => {
      const urls = Array.from({ length: 3 }, () => ['-o', '/dev/null', `${hub}/healthz`]).flat();
      const written = await ask('--http2', '-w', '%{http_version} %{num_connects};', ...urls);
      expect([written.exit, written.text]).toEqual([0, '1.1 1;1.1 0;1.1 0;']);
    });
  });

  describe('gets the right response for', () => {
    const json = 'application/json; charset=utf-8';
    const problem = 'application/problem+json; charset=utf-8';
    it.each([
      ['GET', '/healthz', 200, json],
      ['GET', '/readyz', 200, json],
      ['GET', '/version', 200, json],
      ['GET', '/v1/trust-bundle', 200, json],
      ['POST', '/v1/heartbeat', 401, json],
      ['POST', '/v1/join', 400, problem],
      ['GET', '/v1/hosts', 404, problem],
      ['PUT', '/healthz', 404, problem],
      ['GET', '/%zz', 400, problem],
    ])('%s %s: status %d and only the standard headers', async (method, path, status, type) => {
      const answer = await ask('-X', method, '--path-as-is', `${hub}${path}`);
      expect([answer.status, answer.headers['content-type']]).toEqual([status, type]);
      expect(Object.keys(answer.headers).sort()).toEqual(usualHeaders);
      expect(answer.headers['keep-alive']).toBe('timeout=75');
      expect(Number(answer.headers['content-length'])).toBe(Buffer.byteLength(answer.body));
      expect(Math.abs(Date.parse(answer.headers['date'] ?? '') - Date.now())).toBeLessThan(60_000);
      if (type === problem) expect(Object.keys(answer.json()).sort()).toEqual(problemFields);
    });

    it('HEAD: the headers of GET without a body', async () => {
      const head = await ask('--head', `${hub}/healthz`);
      const get = await ask(`${hub}/healthz`);
      expect([head.status, head.body, get.body]).toEqual([200, '', '{"status":"ok"}']);
      expect({ ...head.headers, date: '' }).toEqual({ ...get.headers, date: '' });
    });

    it('failed authentication: always the same 401', async () => {
      const wrongs = [
        [],
        as('agent-7', 'rcb_x'),
        as('agent-7', bearerOf(master, 'agent-8', 1)),
        as('nobody', bearerOf(master, 'nobody', 1)),
        as('agent-7', bearerOf(master, 'agent-7', 2)),
      ];
      for (const wrong of wrongs) {
        const answer = await heartbeat('{}', ...wrong);
        expect([answer.status, answer.body]).toEqual([401, unauthenticatedBody]);
        expect({ ...answer.headers, date: '' }).toEqual({
          'content-type': json,
          'content-length': '30',
          date: '',
          connection: 'keep-alive',
          'keep-alive': 'timeout=75',
        });
      }
      expect((await heartbeat(goodBody(1))).status).toBe(200);
    });

    it('a body with Content-Length, chunks or 100-continue', async () => {
      for (const [seq, ...headers] of [
        [2, 'Expect:'],
        [3, 'Transfer-Encoding: chunked'],
        [4, 'Expect: 100-continue'],
        [5, 'Transfer-Encoding: chunked', 'Expect: 100-continue'],
      ] as const) {
        const sent = [...mine(), ...headers.flatMap((header) => ['-H', header])];
        const answer = await heartbeat(goodBody(seq), ...sent);
        expect([seq, answer.status, Object.keys(answer.json())]).toEqual([
          seq,
          200,
          ['time', 'nextHeartbeatMs', 'pin', 'turns', 'deliveries', 'statements'],
        ]);
      }
    });

    it.each([
      ['that is not JSON', 'application/json', '{', 400, 'malformed_json'],
      ['of another type', 'text/plain', '{}', 415, 'unsupported_media_type'],
      ['that is not a heartbeat', 'application/json', '{}', 400, 'malformed_request'],
    ])('a body %s (%s %s) with %d %s', async (_what, type, body, status, code) => {
      const answer = await ask(...mine(), '-H', `Content-Type: ${type}`, '-d', body, `${hub}/v1/heartbeat`);
      expect([answer.status, answer.json()['code']]).toEqual([status, code]);
    });

    it.each([
      ['heartbeat', 'by its length', []],
      ['heartbeat', 'in chunks', ['-H', 'Transfer-Encoding: chunked']],
      ['join', 'by its length', []],
      ['join', 'in chunks', ['-H', 'Transfer-Encoding: chunked']],
    ])('an oversized %s body, %s, while it is still uploading', async (route, _how, flags) => {
      const input = Buffer.alloc(5_000_000, ' ');
      const sent = [...mine(), '-H', 'Content-Type: application/json', ...flags, '--data-binary', '@-'];
      for (let time = 0; time < 8; time += 1) {
        const answer = await curl(['--cacert', bundleFile, ...sent, `${hub}/v1/${route}`], { input });
        expect([answer.exit, answer.status, answer.json()['code']]).toEqual([0, 413, 'too_large']);
        expect(answer.headers['connection']).toBe('close');
      }
    });

    it('oversized headers: 431 and a closed connection', async () => {
      const answer = await ask('-H', `X-Long: ${'x'.repeat(17_000)}`, `${hub}/healthz`);
      expect([answer.status, answer.headers['connection'], answer.body]).toEqual([431, 'close', '']);
      expect((await ask('-H', `X-Long: ${'x'.repeat(15_000)}`, `${hub}/healthz`)).status).toBe(200);
    });
  });

  describe('as an operator', () => {
    it('reads readiness and hosts over the socket', async () => {
      const socket = ['--unix-socket', join(fleet().files.database, '..', 'operator.sock')];
      const readiness = await curl([...socket, 'http://hub/v1/readiness']);
      expect(readiness.status).toBe(200);
      expect(Object.keys(readiness.json())).toEqual(
        expect.arrayContaining([
          ...['ready', 'safeToRetire', 'retireNow', 'examined', 'hostsNotProvenOnCurrent', 'hostsUnattributed'],
          ...['hostsWithoutUsablePin', 'hostsUnusableKey', 'pendingPins', 'previousVerifiesUntil', 'problems'],
        ]),
      );
      const { hosts } = (await curl([...socket, 'http://hub/v1/hosts'])).json<{ hosts: unknown[] }>();
      expect(hosts).toEqual([expect.objectContaining({ id: 'agent-7', status: 'active', incarnation: 1 })]);
    });

    it('needs a token over TCP', async () => {
      const { operatorsAddress } = await fleet().ask<HubStatusAnswer>('GET', '/v1/status');
      const added = await fleet().rollcall('operator', 'add', 'ada', '--role', 'viewer', '--json');
      const { token } = added.json<OperatorToken>();
      const header = fleet().write('ada.header', `Authorization: Bearer ${token}\n`);
      const url = `https://${operatorsAddress}/v1/hosts`;
      expect((await ask('-H', `@${header}`, url)).status).toBe(200);
      expect(await ask(url)).toMatchObject({ status: 401, body: unauthenticatedBody });
      expect((await curl(['--insecure', '--pinnedpubkey', pin, '-H', `@${header}`, url])).status).toBe(200);
      expect((await ask('--tls-max', '1.2', url)).exit).toBe(exits.connectFailed);
    });

    it('scrapes the metrics in plain HTTP from loopback', async () => {
      const { metricsAddress } = await fleet().ask<HubStatusAnswer>('GET', '/v1/status');
      const answer = await curl([`http://${metricsAddress}/metrics`]);
      expect([answer.status, answer.headers['content-type']]).toEqual([
        200,
        'text/plain; version=0.0.4; charset=utf-8',
      ]);
      expect(Object.keys(answer.headers).sort()).toEqual(usualHeaders);
    });
  });
});

const usualHeaders = ['connection', 'content-length', 'content-type', 'date', 'keep-alive'];
const problemFields = ['code', 'details', 'hint', 'requestId', 'status', 'title', 'type'];

function ask(...args: readonly string[]): Promise<Curled> {
  return curl(['--cacert', bundleFile, ...args]);
}

function as(host: string, bearer: string): readonly string[] {
  return ['-H', `Authorization: Bearer ${bearer}`, '-H', `X-Rollcall-Host: ${host}`];
}

const mine = () => as('agent-7', bearerOf(master, 'agent-7', 1));

function heartbeat(body: string, ...args: readonly string[]): Promise<Curled> {
  const headers = ['-H', 'Content-Type: application/json'];
  const given = args.length === 0 && body !== '{}' ? mine() : args;
  return ask('-X', 'POST', ...headers, ...given, '--data-binary', body, `${hub}/v1/heartbeat`);
}

function goodBody(seq: number): string {
  return JSON.stringify({
    instance: Buffer.alloc(16, 1).toString('base64url'),
    seq,
    held: {},
    refused: [],
    agent: { version: 'curl' },
    startup: 'fresh',
    sentAt: new Date().toISOString(),
  });
}

/** Starts a hub whose address is a DNS name. */
async function startNamed(name: string): Promise<{ readonly port: number; readonly cacert: string }> {
  const port = await freePort();
  const dir = join(fleet().dir, `hub-${name}`);
  await fleet().rollcall('hub', 'init', '--dir', dir, '--listen', `${name}:${port}`, '--json');
  const child: Child = startChild({
    name: `hub ${name}`,
    args: ['hub', 'start', '--dir', dir, '--metrics', '127.0.0.1:0'],
    recorder: fleet().recorder,
    env: { HOME: fleet().dir },
  });
  onTestFinished(async () => void (await child.kill('SIGKILL')));
  const at = { port, recorder: fleet().recorder };
  const pem = await fleet().waitUntil('the other hub answers', () => readBundlePem(at).catch(() => undefined));
  return { port, cacert: fleet().write(`${name}.pem`, pem) };
}
