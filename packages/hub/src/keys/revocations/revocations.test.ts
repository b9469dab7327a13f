import { boundRevocations, REVOKED_MAX, type Revocation } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { encodePem, signCrl } from '@rollcall/x509';
import { beforeEach, expect, it, vi } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { writeMember } from '../../fleet/pools/pool-rows.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { showRevocations } from '../../operations/certify/publish-revocations.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { resumeHost, suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { changeIdentity } from '../certificates/assign-identity.ts';
import { certify, leafOf, newRequest, proofBody } from '../certificates/certificate.fixture.ts';
import { CRL_RETRY_MS } from './crl-signer.ts';
import { ROUTINE_REVOCATIONS_MS } from './live-revocations.ts';

let hub: TestHub;
let api: TestHost;
let serial: string;

const issue = async (host: TestHost, use: string) =>
  leafOf(await certify(hub, proofBody(hub, host, newRequest().csr, { use }))).serial;
const change = (how: 'assign' | 'unassign') =>
  changeIdentity(hub, how, { identity: '/service/api', hosts: ['api-1'] }, operator);
const listed = async (on = hub) =>
  (await showRevocations(on)).certificates.map(({ host, use, reason }) => `${host} ${use} ${reason}`).sort();
const both = (reason: string) => [`api-1 caller ${reason}`, `api-1 service/api ${reason}`];
const isInCrl = () => Buffer.from(hub.revocations.list.issuers[0]?.crl ?? '', 'base64url').includes(serial, 0, 'hex');

beforeEach(async () => {
  hub = await createTestHub();
  api = await joinNew(hub, 'api-1');
  await change('assign');
  for (const use of ['client', 'caller', 'service/api']) serial = await issue(api, use);
  await issue(await joinNew(hub, 'web-7'), 'listener');
  expect(await listed()).toEqual([]);
});

it('lists a suspended host until it is resumed, and names a host that reports no list', async () => {
  await suspendHost(hub, 'api-1', operator);
  expect([await listed(), isInCrl()]).toEqual([both('suspended'), true]);
  expect(await showRevocations(hub)).toMatchObject({ current: 0, lacking: [{ host: 'web-7' }] });
  await resumeHost(hub, 'api-1', operator);
  expect([await listed(), isInCrl()]).toEqual([[], false]);
});

it('keeps a removed host on the list when another machine takes its id, also after a restart', async () => {
  await removeHost(hub, 'api-1', operator);
  expect(await listed()).toEqual(both('removed'));
  await issue(await joinNew(hub, 'api-1'), 'listener');
  expect(await listed(await hub.restart())).toEqual(both('removed'));
});

it.each([
  ['stays revoked if the agent replaces it', 1, ['api-1 service/api unassigned']],
  ['works again for an older agent, which may still use it', undefined, []],
])('the certificate of an identity that is assigned again %s', async (_, revocations, expected) => {
  Object.assign(hub.registry.get('api-1') ?? {}, { revocations });
  await change('unassign');
  expect(await listed()).toEqual(['api-1 service/api unassigned']);
  await change('assign');
  expect(await listed()).toEqual(expected);
});

it('revokes nothing for a damaged host, and rebuilds a damaged list', async () => {
  await evictHost(hub, 'api-1', false, operator);
  await hub.revocations.update();
  hub.tamper("update hosts set status = 'evicted' where id = 'web-7'");
  hub.tamper("update meta set value = '{}' where key = 'revocations'");
  expect(await listed(await hub.restart())).toEqual(both('evicted'));
});

it('gives replicas the same list', async () => {
  const other = await hub.replica('other');
  await suspendHost(other, 'api-1', operator);
  expect(await Promise.all([listed(), listed(other)])).toEqual([both('suspended'), both('suspended')]);
  expect(other.revocations.list).toEqual(hub.revocations.list);
});

it.each([-30, 30])('revokes while the wall clock is wrong by %i days', async (days) => {
  hub.wall.setWall(hub.wall.now() + days * DAY_MS);
  await evictHost(hub, 'api-1', false, operator);
  expect([await listed(), isInCrl()]).toEqual([both('evicted'), true]);
});

it('drops expired certificates, but only with the next change', async () => {
  await evictHost(hub, 'api-1', false, operator);
  await hub.revocations.update();
  const { list } = hub.revocations;
  await hub.wall.advance(2 * DAY_MS);
  await issue(await joinNew(hub, 'web-8'), 'caller');
  expect([await listed(), hub.revocations.list]).toEqual([[], list]);
  await suspendHost(hub, 'web-8', operator);
  await hub.revocations.update();
  expect(hub.revocations.list.certificates).toMatchObject([{ host: 'web-8' }]);
});

it.each(['fails', 'hangs'])(
  'publishes the serials while the signer %s, and the CRL later',
  { tags: ['injects-bug'] },
  async (how) => {
    const { issuers } = hub.revocations.list;
    const failure = hub.wall.sleep(how === 'hangs' ? 5_000 : 0);
    const sign = vi.spyOn(hub.authorities.issuing.authority.signer, 'sign');
    sign.mockImplementationOnce(() => failure.then(() => Promise.reject(new Error('down'))) as never);
    await evictHost(hub, 'api-1', false, operator);
    const shown = listed();
    await vi.waitUntil(() => sign.mock.calls.length > 0, 20_000);
    await hub.wall.advance(250);
    expect(await shown).toEqual(both('evicted'));
    expect(hub.revocations.list).toMatchObject({ issuers, isCrlCurrent: false });
    await hub.wall.advance(6_000 + CRL_RETRY_MS);
    expect([(await showRevocations(hub)).isCrlCurrent, isInCrl()]).toEqual([true, true]);
  },
);

it('adds ephemeral hosts that have left only in batches', async () => {
  await removeHost(hub, 'api-1', operator);
  const member = { host: 'api-1', pool: 'ci', state: 'left', since: 1, incarnation: 1, joined_by: null } as const;
  await transact(hub.db, (tx) => writeMember(tx, hub.vault, member));
  expect(await listed()).toEqual([]);
  await hub.wall.advance(ROUTINE_REVOCATIONS_MS);
  expect(await listed()).toEqual(both('left'));
});

it('lets no number of departures displace an eviction, and a full list fits a file and a response', async () => {
  await evictHost(hub, 'api-1', false, operator);
  await hub.revocations.update();
  const { list } = hub.revocations;
  const evicted = list.certificates[0] as Revocation;
  const left = Array.from(
    { length: 2 * REVOKED_MAX },
    (_, at): Revocation => ({
      ...evicted,
      serial: String(at).padStart(32, 'f'),
      notAfterMs: evicted.notAfterMs + at,
      reason: 'left',
      isFinal: false,
    }),
  );
  const certificates = boundRevocations([...left, evicted]).listed;
  expect([certificates.length, certificates[0]]).toEqual([REVOKED_MAX, evicted]);
  const crl = await signCrl(
    hub.authorities.issuing.authority,
    certificates.map((one) => one.serial),
    1,
  );
  expect(encodePem('X509 CRL', crl).length).toBeLessThan(limits.tokenFileMaxBytes);
  const issuers = list.issuers.map((issuer) => ({ ...issuer, crl: Buffer.from(crl).toString('base64url') }));
  hub.revocations.list = { ...list, certificates, issuers };
  expect(hub.revocations.signedBy(hub.hubKey, 1).length).toBeLessThan(limits.responseMaxBytes / 2);
});
