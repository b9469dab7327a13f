import { expect, it } from 'vitest';
import { limits } from '../limits.ts';
import { decideIdentities, parseServiceIdentity, type ServiceIdentity } from './service-identity.ts';

const A = '/service/a';
const B = '/service/b';
const full = Array.from({ length: limits.identitiesPerHost }, (_, at) => `/service/${at}` as const);
const withCode = (code: string) => expect.objectContaining({ code });

it.each([A, `/service/${'x'.repeat(55)}`])('%s is a service identity', (text) => {
  expect(parseServiceIdentity(text)).toBe(text);
});

it.each([
  'a',
  '/hub',
  '/host/a/service/a',
  '/service/',
  '/service/..',
  '/service/a/b',
  '/service/A',
  `${A} ${B}`,
  `${A}\n`,
  `/service/${'x'.repeat(56)}`,
  [[A]],
])('%j is not a service identity', (text) => {
  expect(() => parseServiceIdentity(text)).toThrow(withCode('malformed_identity'));
});

it.each<['assign' | 'unassign', string, ServiceIdentity[], string[] | undefined]>([
  ['assign', 'active', [B], [A, B]],
  ['assign', 'invited', [], [A]],
  ['assign', 'active', [A], undefined],
  ['assign', 'active', full.slice(1), [...full.slice(1), A]],
  ['unassign', 'suspended', [A, B], [B]],
  ['unassign', 'evicted', [], undefined],
])('%s for a host that is %s and has %j', (change, status, identities, after) => {
  expect(decideIdentities({ id: 'api-1', status, identities }, change, A)).toEqual(after);
});

it.each([
  ['host_evicted', 'evicted', []],
  ['identities_full', 'active', full],
])('refuses to assign with %s', (code, status, identities) => {
  expect(() => decideIdentities({ id: 'api-1', status, identities }, 'assign', A)).toThrow(withCode(code));
});
