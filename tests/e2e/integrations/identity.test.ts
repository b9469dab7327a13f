/** One table of peers for the identity library of each language, as server and as client. openssl makes the certificates. */
import { execFileSync, spawn } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { Agent, createServer, get, type RequestOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConnectionOptions, connect, type SecureContextOptions } from 'node:tls';
import { encodeKeyStore, encodeTrustStore } from '@rollcall/x509';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { root as repository } from '../harness/child.ts';
import { freePort } from '../harness/fleet.ts';
import { findTool } from '../harness/tool.ts';
import { findMtlsServices, type Running, startService } from './services.ts';

const CONTROL_PLANE = 'spiffe://fleet.example/service/control-plane';
const DAEMON = 'spiffe://fleet.example/host/web-7/listener';
const dir = mkdtempSync(join(tmpdir(), 'rollcall-identity-'));
afterAll(() => rmSync(dir, { recursive: true }));

interface Pair {
  readonly directory: string;
  readonly cert: string;
  readonly key: string;
}
const made = new Map<string, Pair>();

function certificate(name: string, extensions: readonly string[], issuer?: Pair): Pair {
  const id = JSON.stringify([name, extensions, issuer?.directory]);
  const known = made.get(id);
  if (known !== undefined) return known;
  const directory = mkdtempSync(join(dir, 'pair-'));
  writeFileSync(
    join(directory, 'config'),
    ['[req]', 'x509_extensions=e', 'distinguished_name=d', '[d]', '[e]', ...extensions].join('\n'),
  );
  const signing = issuer === undefined ? [] : ['-CA', `${issuer.directory}/cert`, '-CAkey', `${issuer.directory}/key`];
  const request = 'req -x509 -config config -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert';
  execFileSync('openssl', [...request.split(' '), '-subj', `/CN=${name}`, ...signing], {
    cwd: directory,
    stdio: 'pipe',
  });
  const pair = {
    directory,
    cert: readFileSync(`${directory}/cert`, 'utf8'),
    key: readFileSync(`${directory}/key`, 'utf8'),
  };
  made.set(id, pair);
  return pair;
}

const toDer = (pem: string) => pem.split(/(?=-----BEGIN)/).map((one) => new X509Certificate(one).raw);

const CA = ['basicConstraints=critical,CA:TRUE', 'keyUsage=critical,keyCertSign'];
const root = (name: string) => certificate(name, CA);

function leaf(names: readonly string[], { by = 'old', usage = 'clientAuth,serverAuth' } = {}) {
  const issuer = certificate(`${by}-intermediate`, CA, root(by));
  const { cert, key } = certificate(
    'leaf',
    [`extendedKeyUsage=${usage}`, 'subjectAltName=@names', '[names]', ...names],
    issuer,
  );
  return { cert: cert + issuer.cert, key };
}

/** Each peer differs in one way from a valid peer with `id`. */
const refused: Record<string, (id: string, otherUsage: string) => SecureContextOptions> = {
  'another host': () => leaf(['URI=spiffe://fleet.example/host/web-8']),
  'a longer id': (id) => leaf([`URI=${id}-2`]),
  'another trust domain': (id) => leaf([`URI=${id.replace('fleet', 'other')}`]),
  'two ids': (id) => leaf([`URI.1=${id}`, 'URI.2=spiffe://fleet.example/host/web-8']),
  'no id': () => leaf(['IP=127.0.0.1']),
  'the id inside a DNS name': (id) => leaf([`DNS=a, URI:${id}, DNS:b`]),
  'an untrusted root': (id) => leaf([`URI=${id}`], { by: 'new' }),
  'the wrong key usage': (id, usage) => leaf([`URI=${id}`], { usage }),
  'TLS 1.2': (id) => ({ ...leaf([`URI=${id}`]), maxVersion: 'TLSv1.2' }),
  'no certificate': () => ({}),
};

/** Writes a service's files as the agent does, and returns their directory. */
function writeFiles(by: string, roots: readonly string[]): string {
  const directory = mkdtempSync(join(dir, 'files-'));
  const id = 'spiffe://fleet.example/service/under-test';
  const { cert, key } = leaf([`URI=${id}`], { by });
  const bundle = roots.map((name) => root(name).cert).join('');
  const files = {
    'cert.pem': cert,
    'key.pem': key,
    'combined.pem': cert + key,
    'bundle.pem': bundle,
    'keystore.p12': encodeKeyStore(createPrivateKey(key).export({ format: 'der', type: 'pkcs8' }), toDer(cert)),
    'truststore.p12': encodeTrustStore(toDer(bundle)),
    'spiffe-id': id,
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  return directory;
}

const services = await findMtlsServices();

for (const service of services) {
  // Skipped if openssl or the language of the service is not installed.
  describe.skipIf(service.missing !== undefined || findTool('openssl') === undefined)(service.name, () => {
    const link = join(dir, service.name);
    let running: Running;
    let ownRoot: string;

    function publish(by: string, roots: readonly string[], revoked?: { readonly cert: string }): void {
      const directory = writeFiles(by, roots);
      const serial = revoked && BigInt(`0x${new X509Certificate(revoked.cert).serialNumber}`).toString(16);
      if (serial !== undefined) writeFileSync(join(directory, 'revoked'), `abc\n${serial}\n`);
      rmSync(link, { force: true });
      symlinkSync(directory, link);
      ownRoot = by;
    }

    function callAs(peer: SecureContextOptions, path = '/'): Promise<string> {
      const options = { ...peer, ca: root(ownRoot).cert, checkServerIdentity: () => undefined, agent: false };
      return new Promise((resolve) => {
        get(`https://127.0.0.1:${running.port}${path}`, options, (answer) => resolve(text(answer))).on('error', () =>
          resolve('client refused'),
        );
      });
    }

    async function serveAs(peer: SecureContextOptions): Promise<string> {
      const server = createServer({ ...peer, ca: root(ownRoot).cert, requestCert: true }, (_, answer) =>
        answer.end('ok'),
      );
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const answer = await callAs(
        leaf([`URI=${CONTROL_PLANE}`], { by: ownRoot }),
        `/${(server.address() as AddressInfo).port}`,
      );
      server.close().closeAllConnections();
      return answer;
    }

    const both = async (peer: (typeof refused)[string]) => [
      await callAs(peer(CONTROL_PLANE, 'serverAuth')),
      await serveAs(peer(DAEMON, 'clientAuth')),
    ];
    const signedBy = (by: string) => both((id) => leaf([`URI=${id}`], { by }));
    const ACCEPTED = ['ok', 'ok'];
    const REFUSED = ['client refused', 'server refused'];

    beforeAll(async () => {
      publish('old', ['old']);
      running = await startService(service, link);
    });
    afterAll(() => running.stop());

    it('accepts the allowed ids', async () => {
      expect(await signedBy('old')).toEqual(ACCEPTED);
    });

    it('accepts every host of its trust domain with a function', async () => {
      const callFrom = (domain: string) => callAs(leaf([`URI=spiffe://${domain}/host/new-1/caller`]));
      expect(await callFrom('fleet.example')).toBe('ok');
      expect(await callFrom('fleet.example.org')).toBe('client refused');
    });

    it.each(Object.entries(refused))('refuses a peer with %s', async (_, peer) => {
      expect(await both(peer)).toEqual(REFUSED);
    });

    it('refuses the next request of a revoked client, also on an open connection', async () => {
      const stolen = leaf([`URI=${CONTROL_PLANE}`]);
      const other = leaf(['URI=spiffe://fleet.example/host/new-1/caller']);
      const agents = [stolen, other].map(
        (peer) => new Agent({ ...peer, ca: root('old').cert, checkServerIdentity: () => undefined, keepAlive: true }),
      );
      const askAll = () => Promise.all(agents.map((agent) => ask(running.port, { agent })));
      expect(await askAll()).toEqual(['ok', 'ok']);
      await expect.poll(() => Object.keys(agents[0]?.freeSockets ?? {})).toHaveLength(1);
      publish('old', ['old'], stolen);
      expect(await askAll()).toEqual(['refused', 'ok']);
      expect(await callAs(stolen)).toBe('client refused');
      publish('old', ['old']);
      expect(await callAs(stolen)).toBe('ok');
      for (const agent of agents) agent.destroy();
    });

    it('notices a change inside the directory, as in a container', async () => {
      const stolen = leaf([`URI=${CONTROL_PLANE}`]);
      publish('old', ['old'], stolen);
      expect(await callAs(stolen)).toBe('client refused');
      writeFileSync(join(dir, 'empty'), '');
      renameSync(join(dir, 'empty'), join(link, 'revoked'));
      expect(await callAs(stolen)).toBe('ok');
    });

    it('sends no request to a revoked server, also on an open connection', async () => {
      const stolen = leaf([`URI=${DAEMON}`]);
      let requests = 0;
      const server = createServer(stolen, (_, answer) => answer.end(`ok ${++requests}`));
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const call = () => callAs(leaf([`URI=${CONTROL_PLANE}`]), `/${(server.address() as AddressInfo).port}`);
      expect(await call()).toBe('ok 1');
      publish('old', ['old'], stolen);
      expect([await call(), await call()]).toEqual(['server refused', 'server refused']);
      publish('old', ['old']);
      expect(await call()).toBe('ok 2');
      server.close().closeAllConnections();
    });

    it('uses a new bundle and certificate for the very next connection', async () => {
      publish('old', ['old', 'new']);
      expect([await signedBy('old'), await signedBy('new')]).toEqual([ACCEPTED, ACCEPTED]);
      publish('new', ['new']);
      expect([await signedBy('old'), await signedBy('new')]).toEqual([REFUSED, ACCEPTED]);
    });

    it('continues with the last files if they disappear, but does not start without them', async () => {
      rmSync(link);
      expect(await signedBy(ownRoot)).toEqual(ACCEPTED);
      await expect.poll(running.stderr).toContain('last certificate stays in use');
      await expect(startService(service, link)).rejects.toThrow(/no such file/i);
    });
  });
}

/** A certificate of the control plane, with the common name that HAProxy checks. */
function clientBetween(fromMs: number, untilMs: number): ConnectionOptions {
  const issuer = certificate('old-intermediate', CA, root('old'));
  const cwd = mkdtempSync(join(dir, 'dated-'));
  const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd, stdio: 'pipe', encoding: 'utf8' });
  const date = (ms: number) => new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, '');
  const ca = '[ca]\ndefault_ca=c\n[c]\ndatabase=index\nserial=serial\npolicy=p\nx509_extensions=e\n[p]\nCN=supplied';
  writeFileSync(join(cwd, 'config'), `${ca}\n[e]\nextendedKeyUsage=clientAuth\nsubjectAltName=URI:${CONTROL_PLANE}`);
  writeFileSync(join(cwd, 'index'), '');
  const request = 'req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out request';
  openssl(...request.split(' '), '-subj', '/CN=\\/service\\/control-plane');
  const cert = openssl(
    ...'ca -batch -notext -config config -in request -outdir . -md sha256 -rand_serial'.split(' '),
    ...`-startdate ${date(fromMs)} -enddate ${date(untilMs)}`.split(' '),
    '-cert',
    `${issuer.directory}/cert`,
    '-keyfile',
    `${issuer.directory}/key`,
  );
  const key = readFileSync(join(cwd, 'key'));
  return { cert: cert + issuer.cert, key, ca: root('old').cert, checkServerIdentity: () => undefined };
}

function ask(port: number, options: RequestOptions): Promise<string> {
  return new Promise((resolve) => {
    get(`https://127.0.0.1:${port}`, options, (answer) =>
      resolve(text(answer).then((body) => (answer.statusCode === 200 ? body : 'refused'))),
    ).on('error', () => resolve('refused'));
  });
}

// All servers share one wait for the expiry. Skipped without openssl.
describe.skipIf(findTool('openssl') === undefined)('a certificate that expires on an open connection', () => {
  const servers = new Map<string, Pick<Running, 'port' | 'stop'>>();
  const haproxy = { name: 'HAProxy', missing: findTool('haproxy') ? undefined : 'haproxy is not installed' };
  let expiresAtMs: number;
  let expiring: ConnectionOptions;
  let renewed: ConnectionOptions;
  const portOf = (name: string) => servers.get(name)?.port ?? 0;
  const isOver = () => Date.now() > expiresAtMs + 300;
  const expiry = () => sleep(expiresAtMs + 300 - Date.now());

  /** The documented example without a CRL. It asks clients to reconnect 3 seconds before the expiry. */
  async function startHaproxy(files: string): Promise<void> {
    const port = await freePort();
    const page = readFileSync(join(repository, 'docs/concepts/service-identities.md'), 'utf8');
    const config = (/```haproxy\n([^`]*)/.exec(page)?.[1] ?? '')
      .replaceAll('/etc/rollcall/tls', files)
      .replace(/crl-issuers.pem crl-file \S+/, 'bundle.pem')
      .replace(':8443', `127.0.0.1:${port}`)
      .replace('date(600)', 'date(3)');
    const backend = 'backend daemon\nmode http\nhttp-request return status 200 content-type text/plain string ok\n';
    writeFileSync(join(dir, 'haproxy.cfg'), config + backend);
    const child = spawn(findTool('haproxy') ?? '', ['-q', '-f', join(dir, 'haproxy.cfg')], { stdio: 'inherit' });
    servers.set(haproxy.name, { port, stop: async () => void child.kill() });
    while (child.exitCode === null && (await ask(port, { ...renewed, agent: false })) !== 'ok') await sleep(50);
  }

  beforeAll(async () => {
    const files = writeFiles('old', ['old']);
    renewed = clientBetween(Date.now() - 60_000, Date.now() + 3_600_000);
    await Promise.all([
      haproxy.missing ?? startHaproxy(files),
      ...services.map(async (each) => each.missing ?? servers.set(each.name, await startService(each, files))),
    ]);
    // Backdated like a real one. The last quarter is 3 seconds long.
    expiresAtMs = Math.ceil(Date.now() / 1_000) * 1_000 + 5_000;
    expiring = clientBetween(expiresAtMs - 12_000, expiresAtMs);
  });
  afterAll(() => Promise.all([...servers.values()].map((server) => server.stop())));

  /** Connects now, and sends a request only after the expiry, so the server has no chance to close in good order. */
  async function askLate(port: number, client: ConnectionOptions): Promise<string> {
    const socket = connect(port, '127.0.0.1', client);
    await once(socket, 'secureConnect');
    socket.on('error', () => undefined);
    await expiry();
    return socket.destroyed ? 'refused' : ask(port, { createConnection: () => socket });
  }

  /** Keeps one connection busy until after the expiry. Only its first connection has the expiring certificate. */
  async function keepBusy(port: number) {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    let connections = 0;
    agent.createConnection = () => connect(port, '127.0.0.1', connections++ === 0 ? expiring : renewed);
    const answers = new Set<string>();
    let isEarly = false;
    while (!isOver()) {
      answers.add(await ask(port, { agent }));
      isEarly ||= connections > 1 && Date.now() < expiresAtMs - 3_000;
      await sleep(50);
    }
    agent.destroy();
    return { answers: [...answers], connections, isEarly };
  }

  async function overHttp2(port: number) {
    const open = () => connectHttp2(`https://127.0.0.1:${port}`, expiring);
    const busy = open();
    const late = open();
    const statusOn = async (session: typeof busy) => (await once(session.request().resume(), 'response'))[0][':status'];
    const statuses = new Set<number>();
    while (!busy.closed && !isOver()) {
      statuses.add(await statusOn(busy));
      await sleep(50);
    }
    await expiry();
    return { busy: [...statuses], gotGoaway: busy.closed, late: await statusOn(late) };
  }

  it('is refused, and a busy client reconnects in time', async () => {
    const each = async (check: (name: string) => unknown) =>
      Object.fromEntries(await Promise.all([...servers.keys()].map(async (name) => [name, await check(name)])));
    const [stolen, valid, busy, http2] = await Promise.all([
      each((name) => askLate(portOf(name), expiring)),
      each((name) => askLate(portOf(name), renewed)),
      each((name) => keepBusy(portOf(name))),
      servers.has('Go') ? overHttp2(portOf('Go')) : undefined,
    ]);
    expect({ stolen, valid, busy }).toEqual({
      stolen: await each(() => 'refused'),
      valid: await each(() => 'ok'),
      busy: await each(() => ({ answers: ['ok'], connections: 2, isEarly: false })),
    });
    if (http2 !== undefined) expect(http2).toEqual({ busy: [200], gotGoaway: true, late: 403 });
  });
});
