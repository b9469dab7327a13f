/** HAProxy and OpenSSL verify the JWT-SVIDs and CRLs of an authority whose key is in real Vault. */
import { spawn } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { signAuthority } from '@rollcall/hub';
import type { AuthorityRequest, RotationStatus } from '@rollcall/protocol';
import { exportSpki, toJwtKey, verifyJwtSignature } from '@rollcall/x509';
import { expect, it, onTestFinished } from 'vitest';
import { root } from './harness/child.ts';
import { findHaproxy } from './harness/debian-tools.ts';
import { createFleet, freePort } from './harness/fleet.ts';
import { succeed } from './harness/operations.ts';
import { skipJwtWait } from './harness/skip-jwt-wait.ts';
import { runTool } from './harness/tool.ts';
import { hasVault, startVault } from './harness/vault.ts';

const haproxy = await findHaproxy();
const isMissing = !hasVault || haproxy.missing !== undefined;
const IDENTITY = '/service/control-plane';

// Skipped without Vault or HAProxy.
it.skipIf(isMissing)('signs CRLs in Vault, and JWTs even without it', { timeout: 240_000 }, async () => {
  const vault = await startVault();
  onTestFinished(() => vault.stop());
  await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
  await vault.call('POST', 'transit/keys/ca', { type: 'ecdsa-p384' });
  const fleet = await createFleet({ env: vault.env });
  onTestFinished(fleet.close);
  const at = (name: string): string => join(fleet.dir, name);
  const read = (name: string): string => (existsSync(at(name)) ? readFileSync(at(name), 'utf8') : '');

  const token = fleet.write('token', await fleet.addHost('api-1'));
  await succeed(fleet, 'identity', 'assign', IDENTITY, 'api-1');
  const files = [
    { name: 'tls', identity: 'listener' },
    { name: 'caller', identity: 'caller' },
    { name: 'client', identity: IDENTITY },
    { name: 'billing', identity: IDENTITY, audience: 'billing' },
    { name: 'other', identity: IDENTITY, audience: 'other' },
  ].map((file) => ({ ...file, path: at(file.name) }));
  const agent = fleet.startAgent(
    'api-1',
    '--join',
    token,
    '--config',
    fleet.write('a.yaml', JSON.stringify({ token_files: files })),
  );
  await fleet.waitUntil('the host has a JWT', () => read('billing/jwt') !== '');
  const earlier = read('billing/jwt');

  const { request } = await fleet.ask<AuthorityRequest>('POST', '/v1/authority/kms-request', {
    kms: 'vault://transit/ca',
  });
  const { chain } = signAuthority(request, { file: readFileSync(`${fleet.files.offlineKey}.ca.pem`, 'utf8') });
  await fleet.ask('POST', '/v1/authority/rotate', { chain, auto: 'all' });
  await skipJwtWait(fleet);
  await fleet.waitUntil(
    'the host has switched',
    async () => (await fleet.ask<RotationStatus>('GET', '/v1/rotations/authority')).rotation.phase === 'observe',
    { withinMs: 120_000 },
  );
  expect(read('billing/jwt').split('.')[0]).not.toBe(earlier.split('.')[0]);

  const port = await freePort();
  const [, rules = ''] = /```haproxy\n([^`]+)/.exec(readFileSync(join(root, 'docs/guides/jwt-svids.md'), 'utf8')) ?? [];
  const config = `frontend jwt\nmode http\nbind 127.0.0.1:${port}\n${rules}http-request return status 200\n`;
  const configFile = fleet.write('haproxy.cfg', config.replaceAll('/etc/rollcall', fleet.dir));
  const proxy = spawn(haproxy.program ?? '', ['-db', '-f', configFile], { stdio: 'ignore' });
  onTestFinished(() => void proxy.kill('SIGKILL'));
  const send = async (jwt: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${port}/`, { headers: { authorization: `Bearer ${jwt}` } })).status;
  await fleet.waitUntil('HAProxy listens', () => send('').catch(() => false));
  const current = read('billing/jwt');
  const other = read('other/jwt');
  const forged = current.replace(/[^.]+$/, other.split('.')[2] ?? '');

  const leaf = fleet.write('leaf.pem', read('client/cert.pem'));
  const trust = ['-crl_check', '-CAfile', at('tls/crl-issuers.pem'), '-CRLfile', at('tls/crl.pem')];
  const verify = () => runTool('openssl', ['verify', ...trust, leaf]);
  expect((await verify()).code).toBe(0);
  await succeed(fleet, 'identity', 'unassign', IDENTITY, 'api-1');
  await fleet.waitUntil('the CRL has the leaf', async () => (await verify()).stderr.includes('certificate revoked'));
  // HAProxy checks no revocation list for JWTs.
  expect(await Promise.all([earlier, current, other, forged].map(send))).toEqual([200, 200, 403, 403]);

  vault.stop();
  const late = { name: 'late', identity: 'caller', audience: 'late', path: at('late') };
  fleet.write('a.yaml', JSON.stringify({ token_files: [...files, late] }));
  process.kill(agent.pid, 'SIGHUP');
  await fleet.waitUntil('the host gets a JWT in the outage', () => read('late/jwt') !== '');
  const key = toJwtKey(exportSpki(createPublicKey(read('tls/jwt-key-2.pem'))));
  expect(verifyJwtSignature(read('late/jwt'), [key])).toMatchObject({ aud: 'late' });
});
