import { parseCredential } from '@rollcall/core/internal/credentials';
import { expect, it } from 'vitest';
import { readApplication } from './issuer-setup.ts';

it.each([
  ['postgres', 'postgres://a:b@[::1]/x', { address: '[::1]:5432', tls: 'preferred' }],
  ['postgres', 'postgres://a:b@db/x?sslmode=verify-full&sslrootcert=/ca', { tls: 'verified', caFile: '/ca' }],
  ['mysql', 'mysql://a:b@db/x?ssl-mode=REQUIRED', { tls: 'required' }],
  ['mysql', 'mysql://a:b@db/x?ssl_ca=/ca', { tls: 'verified', caFile: '/ca' }],
  ['redis', 'redis://:b@db', { user: 'default', tls: 'off' }],
  ['redis', 'rediss://:b@db?ssl_cert_reqs=required', { tls: 'verified' }],
] as const)('keeps the address and the TLS of %s in %s', (system, url, expected) => {
  expect(readApplication(parseCredential(url, {}), system)).toMatchObject(expected);
});

it('guesses no address for a socket', () => {
  const credential = parseCredential('postgresql://a:b@/x?host=/run/postgresql', {});
  expect(() => readApplication(credential, 'postgres')).toThrow('configuration manually');
});
