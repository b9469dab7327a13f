import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { removeHost } from '../../operations/manage-hosts/end-host.ts';
import { addPool, setPool } from '../../operations/manage-pools/manage-pools.ts';
import { changeIdentity } from '../certificates/assign-identity.ts';
import { certify, leafOf, newRequest, proofBody } from '../certificates/certificate.fixture.ts';
import { grantNames, listNames, removeNames } from './grant-names.ts';
import { namesOfHub } from './live-names.ts';

let hub: TestHub;
let db: TestHost;

const grant = (holder: string, ...names: string[]) => grantNames(hub, { holder, names }, operator);

async function namesOf(host: TestHost, use = 'listener'): Promise<readonly string[]> {
  const { dnsNames, ips } = leafOf(await certify(hub, proofBody(hub, host, newRequest().csr, { use })));
  return [...dnsNames.filter((name) => !/fleet.example$|invalid$/.test(name)), ...ips];
}

beforeEach(async () => {
  hub = await createTestHub({ settings: { advertiseUrls: ['https://hub.example.com:7443'] } });
  db = await joinNew(hub, 'db-1');
});

it('puts names only in the certificates of their holder, until they are removed', async () => {
  await changeIdentity(hub, 'assign', { identity: '/service/db', hosts: ['db-1'] }, operator);
  await grant('db-1', 'DB-1.Example.com.', '[2001:DB8:0::1]', '10.0.0.5');
  await grant('/service/db', 'db.example.com');
  expect(await namesOf(db)).toEqual(['db-1.example.com', '10.0.0.5', '2001:db8::1']);
  expect(await namesOf(db, 'service/db')).toEqual(['db.example.com']);
  expect([await namesOf(db, 'caller'), await namesOf(await joinNew(hub, 'db-2'))]).toEqual([[], []]);
  const remove = () => removeNames(hub, { holder: 'db-1', names: ['10.0.0.5', '2001:db8::1'] }, operator);
  expect([await codeOf(remove), await codeOf(remove)]).toEqual(['done', 'name_not_granted']);
  expect(await namesOf(db)).toEqual(['db-1.example.com']);
  expect(await auditOf(hub)).toEqual(expect.arrayContaining(['names.granted db-1 done', 'names.removed db-1 done']));
  await removeHost(hub, 'db-1', operator);
  expect(await namesOf(await joinNew(hub, 'db-1'))).toEqual([]);
});

it('refuses invalid and reserved names, and stores none of the request', async () => {
  const refused = {
    name_invalid: ['', '*.example.com', 'a.com:443', '10.0.0.256', '10.0.0.{host}', '0.0.0.0', 'fe80::1%eth0', 'ü.de'],
    name_reserved: ['HUB.example.com.', '127.0.0.1', '::ffff:127.0.0.1', '{host}.service.fleet.example'],
  };
  for (const [code, names] of Object.entries(refused))
    for (const name of names) expect(await codeOf(grant('db-1', 'ok.example.com', name)), name).toBe(code);
  const many = Array.from({ length: 17 }, (_, at) => `10.0.0.${at}`);
  expect(await codeOf(grant('db-1', ...many))).toBe('too_many_names');
  for (const holder of ['db-9', 'pool:none']) expect(await codeOf(grant(holder, 'a.com'))).toMatch(/unknown/);
  expect((await listNames(hub)).names).toEqual([]);
  expect((await grant('db-1', ...many.slice(1))).names).toHaveLength(16);
});

it('gives no host the name of the hub or of another server through a pattern', async () => {
  const others: TestHost[] = [];
  for (const id of ['hub', 'billing', 'a.b', 'DB-2']) others.push(await joinNew(hub, id));
  await addPool(hub, 'db', {}, operator);
  await setPool(hub, 'db', { addHosts: [db, ...others].map(({ id }) => id) }, operator);
  await grant('pool:db', '{host}.example.com');
  await grant('/service/billing', 'billing.example.com');
  expect(await namesOf(db)).toEqual(['db-1.example.com']);
  for (const host of others) expect(await namesOf(host), host.id).toEqual([]);
});

it('issues nothing from a forged row, which an admin can remove', async () => {
  await grant('db-1', 'db.example.com');
  hub.tamper("update granted_names set name = 'bank.example.com'");
  expect(await codeOf(namesOf(db))).toBe('unavailable');
  await removeNames(hub, { holder: 'db-1', names: ['bank.example.com'] }, operator);
  expect(await namesOf(db)).toEqual([]);
});

it('gives the hub each advertised name that a certificate can have', () => {
  const urls = ['https://Hub.example.com', 'https://10.0.0.1:7443', 'https://[2001:db8::1]', 'https://hub_1'];
  expect(namesOfHub('10.0.0.1', urls)).toEqual({
    dnsNames: ['hub.example.com'],
    ipAddresses: ['10.0.0.1', '2001:db8::1'],
  });
});
