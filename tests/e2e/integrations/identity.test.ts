/** One table of peers for the identity library of each language, as server and as client. openssl makes the certificates. */
import { execFileSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { SecureContextOptions } from 'node:tls';
import { encodeKeyStore, encodeTrustStore } from '@rollcall/x509';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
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

for (const service of await findMtlsServices()) {
  // Skipped if openssl or the language of the service is not installed.
  describe.skipIf(service.missing !== undefined || findTool('openssl') === undefined)(service.name, () => {
    const link = join(dir, service.name);
    let running: Running;
    let ownRoot: string;

    /** Writes the service's files as the agent does. */
    function publish(by: string, roots: readonly string[]): void {
      const directory = mkdtempSync(join(dir, 'files-'));
      const id = 'spiffe://fleet.example/service/under-test';
      const { cert, key } = leaf([`URI=${id}`], { by });
      const bundle = roots.map((name) => root(name).cert).join('');
      const files = {
        'cert.pem': cert,
        'key.pem': key,
        'bundle.pem': bundle,
        'keystore.p12': encodeKeyStore(createPrivateKey(key).export({ format: 'der', type: 'pkcs8' }), toDer(cert)),
        'truststore.p12': encodeTrustStore(toDer(bundle)),
        'spiffe-id': id,
      };
      for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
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
    const [ACCEPTED, REFUSED] = [
      ['ok', 'ok'],
      ['client refused', 'server refused'],
    ];

    beforeAll(async () => {
      publish('old', ['old']);
      running = await startService(service, link);
    });
    afterAll(() => running.stop());

    it('accepts the allowed ids', async () => {
      expect(await signedBy('old')).toEqual(ACCEPTED);
    });

    it.each(Object.entries(refused))('refuses a peer with %s', async (_, peer) => {
      expect(await both(peer)).toEqual(REFUSED);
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
