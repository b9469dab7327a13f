import { copyFileSync, rmSync } from 'node:fs';
import type { HeartbeatBody } from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { encodeRootFile } from '@rollcall/x509';
import { readCrlSerials } from '@rollcall/x509/internal/crl';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { signOffline } from '../../keys/authority/sign-offline.ts';
import { changeIdentity } from '../../keys/certificates/assign-identity.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { isSerialOf, serialFor } from '../../keys/certificates/host-serial.ts';
import { showRevocations } from '../certify/publish-revocations.ts';
import { containHost } from '../contain/contain-host.ts';
import { evictHost } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { startRotation, stepRotations } from '../rotate/rotation.ts';
import { acceptRestore } from './accept-restore.ts';

type Shown = NonNullable<HeartbeatBody['shownCertificates']>[number];

let hub: TestHub;
let a: TestHost;
let b: TestHost;

beforeEach(async () => {
  hub = await createTestHub();
  [a, b] = [await joinNew(hub, 'a'), await joinNew(hub, 'b')];
  await changeIdentity(hub, 'assign', { identity: '/service/api', hosts: ['a', 'b'] }, operator);
  hub.tamper(`vacuum into '${hub.file}.backup'`);
});

async function restore({ accepts = true } = {}): Promise<void> {
  await hub.db.destroy();
  for (const suffix of ['-wal', '-shm']) rmSync(hub.file + suffix, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub.trustStorage.bytes = undefined;
  hub = await hub.restart();
  if (accepts) await acceptRestore(hub, operator);
}

async function issue(host: TestHost, use: string): Promise<Shown> {
  const { certificate } = await certify(hub, proofBody(hub, host, newRequest().csr, { use }));
  return { use, certificate: certificate[0] ?? '' };
}

async function isAsked(host: TestHost, body: Partial<HeartbeatBody> = {}): Promise<boolean> {
  await hub.revocations.update();
  return (await host.heartbeat(hub, { body: { lists: {}, revocations: 0, ...body } })).showCertificates === true;
}

async function show(host: TestHost, ...shownCertificates: Shown[]): Promise<void> {
  const asked = [await isAsked(host), await isAsked(host, { shownCertificates }), await isAsked(host)];
  expect(asked).toEqual([true, false, false]);
}

async function areInCrl(...shown: Shown[]): Promise<boolean[]> {
  await hub.revocations.update();
  const has = readCrlSerials(Buffer.from(hub.revocations.list.issuers[0]?.crl ?? '', 'base64url'));
  return shown.map(({ certificate }) => has(leafOf({ certificate: [certificate] }).serial));
}

async function stateOfRoot(): Promise<string | undefined> {
  return (await containHost(hub, 'a', {}, operator)).items.find(({ id }) => id === 'root:restored')?.state;
}

it.each([true, false])('revokes recovered certificates; restore already accepted: %s', async (accepts) => {
  const held = [await issue(a, 'listener'), await issue(a, 'caller'), await issue(a, 'service/api')];
  await restore({ accepts });
  await show(a, ...held, ...held);
  if (!accepts) await acceptRestore(hub, operator);
  hub = await hub.restart();
  await show(a, ...held.slice(1));
  expect(await areInCrl(...held)).toEqual([false, false, false]);
  await evictHost(hub, 'a', true, operator);
  expect(await areInCrl(...held)).toEqual([true, true, true]);
  expect((await auditOf(hub)).filter((line) => line.startsWith('certificate.recovered'))).toHaveLength(3);
});

it.each(['listener', 'caller', 'service/api'])('lets no host claim the %s certificate of another', async (use) => {
  const ofA = await issue(a, use);
  const ofB = await issue(b, use);
  await restore();
  await show(a, ofB, ofA);
  await show(b, ofB);
  await evictHost(hub, 'a', true, operator);
  expect(await areInCrl(ofA, ofB)).toEqual([true, false]);
  await evictHost(hub, 'b', true, operator);
  expect(await areInCrl(ofB)).toEqual([true]);
});

it('ignores a changed, mislabeled or client certificate, and keeps the valid one', async () => {
  const client = await issue(a, 'client');
  const caller = await issue(a, 'caller');
  const service = await issue(a, 'service/api');
  const changed = Buffer.from(service.certificate, 'base64url');
  changed.writeUInt8((changed.at(-1) ?? 0) ^ 1, changed.length - 1);
  const damaged = [changed.toString('base64url'), 'AAAA'].map((certificate) => ({ ...service, certificate }));
  await restore();
  await show(a, ...damaged, client, { ...client, use: 'caller' }, { ...service, use: 'service/other' }, caller);
  expect(await hub.db.selectFrom('certificates').select('use').execute()).toEqual([{ use: 'caller' }]);
});

it('revokes the certificate of an identity whose assignment is lost', async () => {
  await changeIdentity(hub, 'assign', { identity: '/service/new', hosts: ['a'] }, operator);
  const held = [await issue(a, 'service/new'), await issue(a, 'service/api')];
  await restore();
  await show(a, ...held);
  expect(await areInCrl(...held)).toEqual([true, false]);
});

it('finds the host of a serial with leading zeros', () => {
  const serial = Buffer.from(serialFor(hub.vault, 'a', Buffer.alloc(16).fill(7, 1))).toString('hex', 1);
  expect(['a', 'b'].map((host) => isSerialOf(hub.vault, host, serial))).toEqual([true, false]);
});

it('asks and warns only from a restore until the lost certificates have expired', async () => {
  expect([await isAsked(a), await stateOfRoot()]).toEqual([false, undefined]);
  expect(await evictHost(hub, 'b', true, operator)).not.toHaveProperty('lostCertificatesUntil');
  await restore({ accepts: false });
  expect(await suspendHost(hub, 'a', operator)).toHaveProperty('lostCertificatesUntil');
  await acceptRestore(hub, operator);
  expect(await evictHost(hub, 'a', true, operator)).toHaveProperty('lostCertificatesUntil');
  expect([await isAsked(b), await stateOfRoot()]).toEqual([true, 'open']);
  await hub.wall.advance(DAY_MS + 1_000);
  expect([await isAsked(b), await stateOfRoot()]).toEqual([false, 'done']);
  expect(await evictHost(hub, 'b', true, operator)).not.toHaveProperty('lostCertificatesUntil');
});

it.each([true, false])('ends the warning only with a new root: %s', async (isNew) => {
  const source = isNew ? { trustDomain: 'fleet.example' } : { file: encodeRootFile(hub.certificateRoot) };
  await restore();
  await evictHost(hub, 'b', true, operator);
  const ports = { random: hub.random, nowMs: hub.clock.now(), generateKeyPair: generateP256KeyPair };
  const { chain } = signOffline((await requestAuthority(hub, operator)).request, source, ports);
  const terms = { reason: isNew ? 'leak' : 'planned', deadlineMs: hub.clock.now() + HOUR_MS } as const;
  await startRotation(hub, { secret: 'authority', chain, exclude: [], ...terms }, operator);
  expect(await stateOfRoot()).toBe('open');
  for (let step = 0; step < 4; step += 1) {
    await hub.wall.advance(HOUR_MS / 2);
    await stepRotations(hub);
  }
  expect(hub.authorities.trusted.map(({ version }) => version)).toEqual([2]);
  expect(await stateOfRoot()).toBe(isNew ? 'done' : 'open');
  expect('incompleteUntil' in (await showRevocations(hub))).toBe(!isNew);
});
