import { expect, it } from 'vitest';
import { identifyByClaims } from './claims.ts';

const roles = [
  ['sre', 'operator'],
  ['dev', 'viewer'],
] as const;
const policy = { nameClaim: 'email', roleClaim: 'groups', roles };

it.each([
  [
    ['dev', 'sales', 'sre'],
    ['operator', 'viewer'],
  ],
  ['dev', ['viewer']],
  [['SRE', 'sre-interns', 'admin'], []],
  ['dev sre', []],
  [[['sre']], []],
  [{ sre: true }, []],
  [undefined, []],
])('the claim %j grants %j', (groups, expected) => {
  expect(identifyByClaims({ sub: '7', groups }, policy).roles).toEqual(expected);
});

it.each([
  ['email', { email: 'ada@example.org', email_verified: true }, 'oidc:ada@example.org'],
  ['email', { email: 'ada@example.org', email_verified: 'false' }, 'oidc:7'],
  ['email', { email: 'ada@example.org' }, 'oidc:7'],
  ['upn', { upn: 'ada' }, 'oidc:ada'],
  ['upn', { upn: '\u0430da' }, 'oidc:7'],
  ['upn', { upn: 'a'.repeat(191) }, 'oidc:7'],
  ['upn', { sub: 'a\nb' }, 'oidc:a?b'],
])('with the name claim %s, %j is %s', (nameClaim, claims, name) => {
  expect(identifyByClaims({ sub: '7', ...claims }, { ...policy, nameClaim }).name).toBe(name);
});
