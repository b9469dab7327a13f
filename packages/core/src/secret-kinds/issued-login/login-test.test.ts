import { expect, it } from 'vitest';
import { loginTargetOf } from './login-test.ts';
import { parseCredential } from './parse-credential.ts';

it.each([
  ['postgresql', '', 'preferred'],
  ['postgresql', 'sslmode=disable', 'off'],
  ['postgresql', 'sslmode=require&passfile=/file', 'required'],
  ['postgresql', 'sslmode=verify-ca', 'verified'],
  ['postgresql', 'sslmode=verify-full&sslmode=disable', 'verified'],
  ['postgresql', 'sslrootcert=system', 'verified'],
  ['postgresql', 'sslmode=require&sslrootcert=/file', undefined],
  ['postgresql', 'sslkey=/file', undefined],
  ['postgresql', 'channel_binding=require', undefined],
  ['mysql', 'ssl-mode=VERIFY_IDENTITY', 'verified'],
  ['mysql', 'useSSL=true', 'verified'],
  ['mysql', 'tls=custom', undefined],
  ['redis', '', 'off'],
  ['rediss', '', 'verified'],
  ['amqp', '', undefined],
])('tests %s with "%s" in the mode %s', (scheme, query, tls) => {
  const target = loginTargetOf(parseCredential(`${scheme}://app:the-password-of-the-app@db.invalid:1/0?${query}`));
  expect(target?.tls).toBe(tls);
  expect(JSON.stringify([target])).not.toContain('/file');
});
