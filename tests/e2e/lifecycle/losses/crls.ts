/** Each host calls nginx with a certificate. A value is that certificate with its key. */
import { join } from 'node:path';
import type { IdentitiesAnswer, RevocationsAnswer } from '@rollcall/protocol';
import { expect } from 'vitest';
import { findNginx } from '../../harness/debian-tools.ts';
import { freePort } from '../../harness/fleet.ts';
import { whileCalling } from '../../harness/while-calling.ts';
import { isAcceptedByNginx, startNginx } from './nginx.ts';
import type { Scene, Subject } from './scene.ts';
import { SURVIVOR } from './site.ts';

const IDENTITY = '/service/control-plane';
const { program } = await findNginx();

export const crls: Subject = {
  name: 'CRLs',
  declaredAs: 'authority',
  isAvailable: program !== undefined,
  async open(world) {
    const { ask, dir, waitUntil } = world.fleet;
    const place = { port: await freePort(), certificates: world.pathOf(SURVIVOR, 'nginx'), pidFile: join(dir, 'pid') };
    const forNginx = { name: 'nginx', identity: 'listener', path: place.certificates, reload_pid_file: place.pidFile };
    return {
      secret: 'authority',
      tokenFile: { identity: IDENTITY },
      tokenFilesOf: (host) => (host === SURVIVOR ? [forNginx] : []),
      async create() {
        await ask('POST', '/v1/identities/assign', { identity: IDENTITY, hosts: [SURVIVOR, 'pool:ops'] });
        await waitUntil('the CRL is written', () => world.readFile(SURVIVOR, 'nginx', 'crl.pem'));
        startNginx(world, program ?? '', place);
      },
      read: (host) => world.readFile(host, 'authority', 'combined.pem'),
      works: async (pem) => [await isAcceptedByNginx(place.port, pem)],
      cells: {
        leave: isRevokedByLaterEviction,
        expiry: isRevokedByLaterEviction,
        remove: isRevoked,
        evict: isRevoked,
        'compromised host': isRevoked,
        'lost disk': isRenewed,
        'hub restart': isRevoked,
        'restore with the checkpoint': staysRevoked,
        'restore with the trust record': staysRevoked,
        'restore from only a backup': staysRevoked,
      },
    };
  },
};

async function isRevoked(scene: Scene): Promise<void> {
  const kept = await copyCertificate(scene, scene.lost);
  await scene.lose();
  await untilRefused(scene, kept);
  await copyCertificate(scene, await scene.replace());
  await scene.credential.expectWorks(kept, false);
}

/** The hub lists departed hosts only every ten minutes, but an operator need not wait for that. */
async function isRevokedByLaterEviction(scene: Scene): Promise<void> {
  const kept = await copyCertificate(scene, scene.lost);
  await scene.lose();
  await copyCertificate(scene, await scene.replace());
  // An eviction would also settle what the other subjects are still to check.
  await scene.afterOthers();
  await scene.site.run(`host evict ${scene.lost} --ban --yes`);
  await untilRefused(scene, kept);
}

async function isRenewed(scene: Scene): Promise<void> {
  const kept = await copyCertificate(scene, scene.lost);
  await scene.lose();
  expect(await copyCertificate(scene, await scene.replace())).not.toBe(kept);
  await untilListIsLoaded(scene);
}

/** The backup has the keeper's certificate. It lacks that of a host that comes and goes later, and that of the successor. */
async function staysRevoked(scene: Scene): Promise<void> {
  const { credential, site } = scene;
  const known = await copyCertificate(scene, scene.lost);
  await scene.lose();
  const visitor = site.newName();
  await site.world.join(visitor, site.poolToken());
  const unknown = await copyCertificate(scene, visitor);
  await credential.post(`hosts/${visitor}/evict`, { ban: true });
  await untilRefused(scene, unknown);
  const valid = await copyCertificate(scene, await scene.replace());

  const callAll = async () => (await Promise.all([known, unknown, valid].map(credential.driver.works))).join();
  const restore = async () => {
    await scene.restore();
    await untilListIsLoaded(scene);
    await scene.afterOthers();
  };
  expect(await whileCalling(callAll, restore, 2_000)).toEqual(['false,false,true']);
  // Its agent has run all along, and must not have got another certificate.
  await credential.expectWorks(await credential.driver.read(visitor), false);
  await credential.expectWorks(await credential.driver.read(scene.lost), false);
  await site.world.lose(visitor);
  // The next loss must revoke this very certificate.
  const { keeper } = site.world;
  await credential.until(`has the certificate of ${keeper} again`, async () => {
    const { identities } = await credential.get<IdentitiesAnswer>('identities');
    return identities.some(({ host, expiresAt }) => host === keeper && expiresAt !== null);
  });
  expect(await credential.driver.read(keeper)).toBe(valid);
}

export async function isRevokedAfterRestore(scene: Scene): Promise<void> {
  const kept = await copyCertificate(scene, scene.lost);
  expect(await scene.lose()).toContain(`certificates that it issued to ${scene.lost} after that backup`);
  await untilRefused(scene, kept);
  await copyCertificate(scene, SURVIVOR);
}

/** The copy works, which is the control for its later refusal. */
async function copyCertificate({ credential }: Scene, host: string): Promise<string> {
  const pem = await credential.until(`has a certificate on ${host}`, async () => credential.driver.read(host));
  await credential.expectWorks(pem, true);
  return pem;
}

async function untilRefused(scene: Scene, pem: string): Promise<void> {
  await scene.credential.eventually('is revoked', () => scene.credential.expectWorks(pem, false));
  await untilListIsLoaded(scene);
}

function untilListIsLoaded({ credential }: Scene): Promise<void> {
  return credential.eventually('has its list everywhere', async () => {
    const { isCrlCurrent, lacking } = await credential.get<RevocationsAnswer>('revocations');
    expect(JSON.stringify([isCrlCurrent, lacking])).toBe('[true,[]]');
  });
}
