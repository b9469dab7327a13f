import { expect, it } from 'vitest';
import { mysql, postgres, redis } from '../index.ts';

const SERVER = 'mysql://admin@db.example.com';

it.each([
  [SERVER, true],
  ['mariadb://admin@[2001:db8::1]:3307/app?ssl-mode=verify_ca&ssl-ca=/ca.pem', true],
  ['mysql://admin:secret@db.example.com', false],
  ['mysql://db.example.com', false],
  ['mysql://a%0Ab@db.example.com', false],
  [`${SERVER}/%`, false],
  [`${SERVER}?sslmode=verify-full`, false],
  [`${SERVER}?ssl-mode=VERIFY_CA`, false],
  [`${SERVER}?ssl-mode=REQUIRED&ssl-ca=/ca.pem`, false],
])('%s is valid: %s', (url, isValid) => {
  expect(mysql.settings.mysql.kind.parse(url) !== undefined).toBe(isValid);
});

it('is the only issuer that takes a single login', () => {
  const given = { mysql: SERVER, redis: 'redis://admin@db', owner: 'app', passwordFile: '/password', logins: ['app'] };
  expect([mysql, postgres, redis].map((one) => one.problemsOf?.(given).length)).toEqual([0, 1, 1]);
});

it('refuses logins that are too long, its own, or those of another issuer', () => {
  const withLogin = (name: string) => ({ mysql: SERVER, logins: ['app', name] });
  expect(['app_b', 'admin', 'x'.repeat(33)].map((name) => mysql.problemsOf?.(withLogin(name)).length)).toEqual([
    0, 1, 1,
  ]);
  expect(mysql.conflictOf?.(withLogin('b'), { ...withLogin('c'), mysql: `${SERVER}:3306/other` })).toBeDefined();
  expect(mysql.conflictOf?.(withLogin('b'), { ...withLogin('c'), mysql: `${SERVER}:3307` })).toBeUndefined();
});
