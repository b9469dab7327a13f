/** Which servers get the token of `@rollcall/client`. The client has its own verifier, so core signs the statements. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HubClient } from '@rollcall/client';
import { encodeHubRootFile, encodeToken } from '@rollcall/core/keys';
import { createHubKey, createHubRoot, signStatement } from '@rollcall/core/seal';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { createAuthority, hubId, issueCertificate } from '@rollcall/x509';
import { expect, it, onTestFinished } from 'vitest';
import { random } from './harness/raw-host.ts';

const root = createHubRoot(random);
const token = encodeToken('rco', random(32));
const trustDomain = 'client.test';
const oldKey = createTlsKey();
const newKey = createTlsKey();
const untrusted = { code: 'hub_untrusted' };

function createTlsKey() {
  const issuing = {
    generateKeyPair: generateP256KeyPair,
    random,
    commonName: 'hub',
    nowMs: Date.now(),
    lifetimeMs: 3_600_000,
  };
  const { publicKey, privateKey } = generateP256KeyPair();
  const authority = createAuthority({ trustDomain, ...issuing });
  const issued = issueCertificate({
    authority,
    subjectPublicKey: publicKey,
    uri: hubId(trustDomain),
    usage: 'serverAuth',
    ...issuing,
  });
  const spki = createHash('sha256')
    .update(publicKey.export({ format: 'der', type: 'spki' }))
    .digest();
  return { cert: issued.certificatePem, key: privateKey.export({ format: 'pem', type: 'pkcs8' }), spki };
}

function announce({ key = newKey, serial = 3, signer = root, kind = 'tls-spki' } = {}) {
  const body = { future: [{ b: 1, a: null }], current: key.spki.toString('base64url') };
  return signStatement({
    kind,
    body,
    epoch: 1,
    time: new Date().toISOString(),
    hubKey: createHubKey(random, signer, serial),
  });
}

/** Starts a server with the new TLS key, and a client whose file has the old one with serial 2. */
async function start(statements: unknown[]) {
  const tokens: string[] = [];
  const server = createServer(newKey, ({ headers }, response) => {
    if (headers.authorization !== undefined) tokens.push(headers.authorization);
    response.setHeader('connection', 'close').end(JSON.stringify({ statements, hosts: [] }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const dir = mkdtempSync(join(tmpdir(), 'rc-'));
  const options = { url, tokenFile: join(dir, 'token'), hubRootFile: join(dir, 'hub-root.json') };
  writeFileSync(options.tokenFile, token);
  writeFileSync(
    options.hubRootFile,
    encodeHubRootFile({ trustDomain, root: root.public, spki: [oldKey.spki], serial: 2, hubs: [url] }),
  );
  const client = new HubClient(options);
  onTestFinished(() => {
    client.close();
    server.close();
    rmSync(dir, { recursive: true });
  });
  return { client, server, tokens, options };
}

const stolen = announce({ serial: 1 });

it.each([
  ['is missing', null],
  ['comes from another root', announce({ signer: createHubRoot(random) })],
  ['comes from a replaced hub key', stolen],
  ['has a raised serial', { ...stolen, hubKey: { ...stolen.hubKey, serial: 3 } }],
  ['has a changed body', { ...announce({ key: oldKey }), body: announce().body }],
  ['has a changed kind', { ...announce({ kind: 'time' }), kind: 'tls-spki' }],
  ['names another key', announce({ key: oldKey })],
])('sends no token to an unknown key whose statement %s', async (_name, statement) => {
  const statements: unknown[] = [statement];
  const { client, tokens } = await start(statements);
  await expect(client.listHosts()).rejects.toMatchObject(untrusted);
  expect(tokens).toEqual([]);
  statements[0] = announce({ serial: 4 });
  await client.listHosts();
  expect(tokens).toEqual([`Bearer ${token}`]);
});

it('refuses the key in its file once it has seen a newer one', async () => {
  const statements = [announce()];
  const { client, server, options } = await start(statements);
  await client.listHosts();
  server.setSecureContext(oldKey);
  statements[0] = announce({ key: oldKey, serial: 2 });
  await expect(client.listHosts()).rejects.toMatchObject(untrusted);
  expect(await new HubClient(options).listHosts()).toEqual([]);
});

it('keeps the token out of errors when options are mixed up', async () => {
  const { options } = await start([announce()]);
  for (const wrong of [{ tokenFile: token }, { hubRootFile: options.tokenFile }, { tokenFile: options.hubRootFile }]) {
    await expect(new HubClient({ ...options, ...wrong }).listHosts()).rejects.toMatchObject({
      code: 'file_unusable',
      message: expect.not.stringContaining('rco_'),
    });
  }
  for (const url of ['http://hub', `https://${token}@hub`, 'https://hub/v1', 'hub:7444']) {
    expect(() => new HubClient({ ...options, url })).toThrow(
      expect.objectContaining({ code: 'invalid_url', message: expect.not.stringContaining('rco_') }),
    );
  }
});

it.each([
  [
    'answers 503',
    (server: Server) =>
      server.removeAllListeners('request').on('request', (_, response) => response.writeHead(503).end()),
  ],
  ['is down', (server: Server) => server.close()],
  ['has an unknown key', (server: Server) => server.setSecureContext(createTlsKey())],
])('stays with one replica, and fails over when it %s', async (_name, breakServer) => {
  const replicas = [await start([announce()]), await start([announce()])] as const;
  const client = new HubClient({ ...replicas[0].options, url: replicas.map(({ options }) => options.url) });
  onTestFinished(() => client.close());
  await client.listHosts();
  await client.listHosts();
  const [first, second] = replicas[0].tokens.length > 0 ? replicas : ([replicas[1], replicas[0]] as const);
  breakServer(first.server);
  await client.listHosts();
  expect([first.tokens.length, second.tokens.length]).toEqual([2, 1]);
  breakServer(second.server);
  await expect(client.listHosts()).rejects.toMatchObject({ name: 'ClientError' });
});
