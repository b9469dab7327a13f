import { expect, it } from 'vitest';
import { encodeCredential, fieldsOf, secretOf, withWrongSecret } from './fields.ts';
import { formatPostgresUrl, parsePostgresLogin } from './postgres-login.ts';

it('carries any text in visible ASCII, as JSON that other programs can read', () => {
  const fields = { user: 'a "b" \\ ü 🔑', password: "it's $1" };
  const value = encodeCredential(fields);
  expect(value).toMatch(/^[\x21-\x7e]+$/);
  expect(JSON.parse(value)).toMatchObject(fields);
  expect(fieldsOf(value)).toEqual(fields);
  expect(fieldsOf(withWrongSecret(value))).toEqual({ ...fields, password: "it's 01" });
});

it('treats a token that merely looks like JSON as a plain token', () => {
  expect(secretOf('{"password":"x"}')).toBe('{"password":"x"}');
});

it.each([
  { aws_access_key_id: 'id', aws_secret_access_key: 's' },
  { access_key: 'id', secret_key: 's' },
  { key_id: 'id', key: 's' },
])('finds the secret in %j', (fields) => {
  expect(secretOf(encodeCredential(fields))).toBe('s');
});

it.each([
  null,
  '',
  'two words',
  { user: 'a' },
  { password: '' },
  { password: 'a\nB=c' },
  { 'a=b': '', password: 'x' },
  { key: 'x'.repeat(5_000) },
])('refuses credential %#', (credential) => {
  expect(() => encodeCredential(credential)).toThrow(expect.objectContaining({ code: 'credential_malformed' }));
});

it.each([
  [
    'postgres://app:p%40%2F%27@[::1]/my%20db?sslmode=require',
    'postgresql://app:p%40%2F%27@[::1]:5432/my%20db?sslmode=require',
  ],
  ['postgresql://app:p@db:6432', 'postgresql://app:p@db:6432/app'],
])('reads and writes %s', (given, written) => {
  expect(formatPostgresUrl(parsePostgresLogin(given))).toBe(written);
});

it.each(['app@db/x', 'app:50%@db/x', 'app:p@a,b/x', 'app:p@db/x?user=other'])('refuses postgres://%s', (rest) => {
  expect(() => parsePostgresLogin(`postgres://${rest}`)).toThrow(
    expect.objectContaining({ code: 'credential_malformed' }),
  );
});
