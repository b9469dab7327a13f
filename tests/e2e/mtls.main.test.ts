/** A fleet of real agents moves to mTLS, and keeps working without the auth method `host-token`. */

import { DatabaseSync } from 'node:sqlite';
import { encodeBase64url } from '@rollcall/core/bytes';
import { answerChallenge } from '@rollcall/core/seal';
import type { CertificateAnswer, ChallengeAnswer, RotationStatus } from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { createCertificateRequest, encodeCertificatePem } from '@rollcall/x509';
import { expect, it } from 'vitest';
import { exchange } from './harness/exchange.ts';
import { freePort, readHubRootFile } from './harness/fleet.ts';
import { createRawHost, type RawHost } from './harness/raw-host.ts';
import { readBundlePem } from './harness/trust-bundle.ts';
import { useFleet } from './harness/use-fleet.ts';
import { whileBlocked } from './harness/wait-until.ts';
import { curl, hasCurl } from './interoperation/curl.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await fleet().rollcall(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

const untilDone = (name: string) =>
  fleet().waitUntil(
    `the rotation of ${name} is done`,
    async () => {
      const { phase } = (await fleet().ask<RotationStatus>('GET', `/v1/rotations/${name}`)).rotation;
      if (phase !== 'done') await fleet().ask('POST', `/v1/rotations/${name}/advance`, {});
      return phase === 'done';
    },
    whileBlocked,
  );

it('disables host tokens, and then joins a host and rotates both kinds of secret, without a refused heartbeat', async () => {
  await fleet().joinAgent('web-1');
  expect(await run('host', 'list')).toContain('mtls, 23 h left');
  expect(await run('host', 'show', 'web-1')).toMatch(/certificate +expires .*in 23 h/);
  await run('disable', 'host-token');
  await untilDone('auth-method:host-token');
  const second = await fleet().joinAgent('web-2');
  await run('secret', 'create', 'api', '--used-by', 'web-1', 'web-2');
  await run('rotation', 'start', 'api');
  await untilDone('api');
  await run('rotation', 'start', 'master');
  for (const id of ['web-1', 'web-2']) {
    await fleet().waitUntil(`${id} has switched`, async () => (await fleet().host(id)).proven['master']?.version === 2);
    expect(Object.keys((await fleet().agentStatus(id)).heartbeats)).toEqual(['ok']);
  }
  expect(await fleet().metrics()).toContain('rollcall_hosts_by_auth_method{auth_method="mtls"} 2');
  await second.kill('SIGTERM');
});

/** Returns curl's flags for a new client certificate. */
async function certify({ id: host, hostKey }: RawHost): Promise<string[]> {
  const post = (path: string, body: object) =>
    exchange({ port: fleet().port }, { method: 'POST', path, body: JSON.stringify(body) }, fleet().recorder);
  const { privateKey } = generateP256KeyPair();
  const csr = createCertificateRequest(privateKey, host);
  const { challenge } = (
    await post('/v1/challenge', { host, purpose: 'certificate', suite: 'x-wing' })
  ).json<ChallengeAnswer>();
  const subject = { purpose: 'certificate', csr, csrUse: 'client' } as const;
  const { id, answer } = answerChallenge(challenge, { host, hostKeys: [hostKey], subject });
  const proof = { id: encodeBase64url(id), answer: encodeBase64url(answer), csr: encodeBase64url(csr) };
  const issued = await post('/v1/certificates', { host, ...proof, use: 'client', sentAt: new Date().toISOString() });
  const chain = issued.json<CertificateAnswer>().certificate.map((text) => Buffer.from(text, 'base64url'));
  const key = fleet().write('key.pem', privateKey.export({ format: 'pem', type: 'pkcs8' }));
  return ['--cert', fleet().write('cert.pem', chain.map(encodeCertificatePem).join('')), '--key', key];
}

// Skipped if curl is not installed.
it.skipIf(!hasCurl)('accepts curl with a certificate, but not with a host token or after a suspension', async () => {
  const host = createRawHost(fleet(), 'raw-1', readHubRootFile(fleet()).root);
  await host.join(await fleet().addHost('raw-1'));
  const roots = fleet().write('roots.pem', await readBundlePem(fleet()));
  const whoAmI = (flags: string[]) =>
    curl(['--cacert', roots, ...flags, `https://127.0.0.1:${fleet().port}/v1/whoami`]);
  const certificate = await certify(host);
  const token = ['-H', `Authorization: Bearer ${host.bearer()}`, '-H', 'X-Rollcall-Host: raw-1'];
  expect((await whoAmI(certificate)).json()).toMatchObject({ authMethod: 'mtls', host: 'raw-1' });
  expect([(await whoAmI(token)).status, (await whoAmI([...token, ...certificate])).status]).toEqual([401, 200]);
  expect((await whoAmI([...certificate, '-H', 'X-Rollcall-Host: web-1'])).status).toBe(403);
  await fleet().ask('POST', '/v1/hosts/raw-1/suspend');
  expect((await whoAmI(certificate)).status).toBe(401);
});

// Skipped if curl is not installed.
it.skipIf(!hasCurl)('a certificate that the hub accepts is refused at the listener of another host', async () => {
  const host = createRawHost(fleet(), 'raw-2', readHubRootFile(fleet()).root);
  await host.join(await fleet().addHost('raw-2'));
  const certificate = await certify(host);
  const port = await freePort();
  const token = 'the-token-of-the-control-plane-for-web-3';
  const joinToken = fleet().write('web-3.token', await fleet().addHost('web-3'));
  fleet().startAgent('web-3', '--join', joinToken, '--listen', `127.0.0.1:${port}`);
  await run('secret', 'import', 'commands', '--file', fleet().write('commands', token), '--used-by', 'web-3');
  const status = async (url: string, ...flags: string[]) =>
    (await curl(['--insecure', ...certificate, ...flags, url])).status;
  const listener = `https://127.0.0.1:${port}/v1/echo`;
  await fleet().waitUntil(
    'the token works',
    async () => (await status(listener, '-H', `X-Node-Token: ${token}`)) === 200,
  );
  expect([await status(`https://127.0.0.1:${fleet().port}/v1/whoami`), await status(listener)]).toEqual([200, 401]);
});

it('gets back a host whose certificate the hub no longer knows, as after a restore', async () => {
  const { certificateExpiresAt: before } = await fleet().host('web-1');
  await fleet().hub().kill('SIGTERM');
  const database = new DatabaseSync(fleet().files.database);
  database.exec('delete from certificates');
  database.close();
  await fleet().startHub();
  await fleet().waitUntil('web-1 is back', async () => (await fleet().host('web-1')).fresh);
  const { authMethod, certificateExpiresAt } = await fleet().host('web-1');
  expect([authMethod, certificateExpiresAt === before]).toEqual(['mtls', false]);
});
