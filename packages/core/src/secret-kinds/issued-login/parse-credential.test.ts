import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { assertSuccessor, encodeCredential, fieldsOf, secretOf, withWrongSecret } from './fields.ts';
import { loginOf, systemOf, wantsTls, withLogin } from './login.ts';
import { escapeForUrl } from './login-url.ts';
import { parseCredential } from './parse-credential.ts';
import { commandInputOf, parseGivenSuccessor, parseSuccessor } from './successor.ts';
import { quoteForShell, sentTextOf } from './written-forms.ts';

const refused = (code: string, details: object = {}): Error =>
  expect.objectContaining({ code, details: expect.objectContaining(details) });
const word = fc.string({ unit: fc.constantFrom(...Array.from('aZ9 :/@?#&=%+;$"\'\\`{},ü🔑')), minLength: 1 });
const account = fc.record({ user: word, password: word });

// <user> is escaped for a URL, [user] for a shell, and (user) for JSON.
describe.each([
  ['postgresql+psycopg2://<user>:<password>@db/shop?sslmode=require', 'postgres', 'db 5432 shop'],
  ['postgis://<user>:<password>@[::1]:6432/shop', 'postgres', '::1 6432 shop'],
  ['postgresql://<user>:<password>@/shop?host=/run/pg&port=5433', 'postgres', '/run/pg 5433 shop'],
  ['jdbc:postgresql://db/shop?user=<user>&ssl=true&password=<password>', 'postgres', 'db 5432 shop'],
  ['ecto://<user>:<password>@db:3306/shop', 'mysql', 'db 3306 shop'],
  ['mariadb://<user>:<password>@db', 'mysql', 'db 3306 '],
  ['mysql+pymysql://<user>:<password>@localhost/shop?unix_socket=/run/my.sock', 'mysql', '/run/my.sock 3306 shop'],
  ['valkey://<user>:<password>@db/2', 'redis', 'db 6379 2'],
  ['unix://<user>:<password>@/run/redis.sock?db=2', 'redis', '/run/redis.sock 6379 2'],
  ['PGUSER=[user]\nPGPASSWORD=[password]', 'postgres', ' 5432 '],
  ['DB_CONNECTION=mysql\nDB_HOST=db:7\nDB_USERNAME=[user]\nDB_PASS=[password]', 'mysql', 'db 7 '],
  ['DS_URL=jdbc:mysql://db/shop\nDS_USERNAME=[user]\nDS_PASSWORD=[password]', 'mysql', 'db 3306 shop'],
  ['URL=mysql://<user>:<password>@db/shop\nDB_USER=[user]\nDB_PASSWORD=[password]', 'mysql', 'db 3306 shop'],
  [
    '{\n  "engine": "postgres", "host": "db", "port": 7.0, "ssl": true, "username": (user), "password": (password)\n}',
    'postgres',
    'db 7 ',
  ],
] as const)('%s', (form, system, address) => {
  const write = (of: Readonly<Record<string, string>>): string =>
    form.replaceAll(/([<[(])(user|password)./g, (_all, kind: '<' | '[' | '(', name: string) =>
      ({ '<': escapeForUrl, '[': quoteForShell, '(': (text: string) => JSON.stringify(text) })[kind](of[name] ?? ''),
    );

  it('keeps its shape with any login, whoever makes the next version', () => {
    const property = fc.property(account, account, (first, second) => {
      fc.pre(first.password !== second.password);
      const value = parseCredential(write(first));
      const [host, port, dbname] = address.split(' ');
      expect(value).toMatch(/^[!-~]+$/);
      expect([systemOf(value), sentTextOf(value), secretOf(value)]).toEqual([system, write(first), first.password]);
      expect(loginOf(value, system)).toMatchObject({ ...first, host, port, dbname });
      const next = withLogin(value, second);
      expect(sentTextOf(next)).toBe(write(second));
      expect(parseSuccessor(value, commandInputOf(next))).toBe(next);
      expect(parseGivenSuccessor(value, write(second))).toBe(next);
      assertSuccessor(value, next);
      assertSuccessor(value, withWrongSecret(value));
    });
    fc.assert(property, { numRuns: 25, seed: 1 });
  });
});

it.each([
  ['S3_KEY=s', 's'],
  ['c2VjcmV0cw==', 'c2VjcmV0cw=='],
  ['ABCDKEY=', 'ABCDKEY='],
  ['https://hooks.example/a?b=c', 'https://hooks.example/a?b=c'],
  ['mongodb://u:s@a:1,b:2/shop', 's'],
  ['jdbc:sqlserver://db;user=u;password=s%;encrypt=true', 's%'],
  ['{"secret_name":"n","api_key":"s"}', 's'],
  ['{"api-key":"s","ssl":true,"ratio":1.50,"none":null}', 's'],
  ['API_KEY=id\nAPI_SECRET=s', 's'],
  ['{"AccessKey":{"UserName":"u","AccessKeyId":"id","SecretAccessKey":"s"}}', 's'],
])('finds the secret in %s', (text, secret) => {
  expect(secretOf(parseCredential(text))).toBe(secret);
});

it.each(['rediss://:old@db', 'rediss://old@db'])('gives %s no user', (url) => {
  const value = parseCredential(url);
  expect([loginOf(value, 'redis')?.user, loginOf(value, 'mysql'), wantsTls(value)]).toEqual([
    'default',
    undefined,
    true,
  ]);
  expect(sentTextOf(withLogin(value, { user: 'default', password: 'new' }))).toBe(url.replace('old', 'new'));
  expect(() => withLogin(value, { user: 'app', password: 'new' })).toThrow(refused('credential_malformed'));
});

it('keeps the default database of PostgreSQL when the user changes', () => {
  const next = withLogin(parseCredential('postgis://app:p@db'), { user: 'app_b', password: 'q' });
  expect(sentTextOf(next)).toBe('postgis://app_b:q@db/app');
});

it('omits the unrelated variables of a file', () => {
  const text = 'PATH=$PATH:/x\nDB_USER=u\nDB_PASSWORD=s\nSMTP_USER=m\nSMTP_PASSWORD=t';
  expect(fieldsOf(parseCredential(text, { secretField: 'DB_PASSWORD' }))).toEqual({ DB_USER: 'u', DB_PASSWORD: 's' });
});

it.each([
  ['ecto://u:s@db/shop', { database: 'mysql' }],
  ['{"admin_password":"t","password":"s"}', { secretField: 'password' }],
  ['{"secret_name":"n","value":"s"}', { secretField: 'value' }],
  ['Qm7x=s', { literal: false }],
] as const)('asks about %s', (text, answers) => {
  expect(() => parseCredential(text)).toThrow(refused('credential_ambiguous', { question: Object.keys(answers)[0] }));
  expect(secretOf(parseCredential(text, answers))).toBe('s');
});

it.each([
  'mysql://u@db/shop',
  'mysql://u:50%@db',
  'mysql://u:a%0Ab@db',
  'mysql://u:p@a,b/shop',
  'mysql://u:p@db?password=q',
  'DB_USER=u\nDB_PASSWORD=',
  'DB_USER=u\nDB_PASSWORD=$OTHER',
  '{"api-key":"a","api-key":"b"}',
  '{"api-key":"a","api_key":"a"}',
  '{"key":"a","list":[]}',
  '{"key":"a","b=c":true}',
])('refuses %s', (text) => {
  expect(() => parseCredential(text)).toThrow(refused('credential_malformed'));
});

it.each([
  ['API_KEY=a', { API_KEY: 'b', LD_PRELOAD: 'x' }, { API_KEY: 'b' }],
  ['API_KEY=a', { OTHER_KEY: 'b' }, 'b'],
  ['postgis://u:a@db/x', 'postgis://u:b@db/x?sslkey=/x', 'postgis://u:b@db/x'],
  ['mysql://u:a@db/x', 'postgis://u:b@db/x', 'mysql://v:b@db/x'],
  ['word', parseCredential('LD_PRELOAD=x'), 'other'],
])('rejects a next version that changes the names of %s', (text, bad, good) => {
  const value = parseCredential(text);
  const created = parseSuccessor(value, bad);
  expect(() => assertSuccessor(value, created)).toThrow(refused('credential_malformed'));
  assertSuccessor(value, parseSuccessor(value, good));
});

describe('values of 0.3', () => {
  it.each([
    ['{"user":"u","password":"p","port":7}', '{"rollcallSecretField":"password","password":"p","port":"7","user":"u"}'],
    [
      'postgres://u:p@db',
      '{"rollcallSecretField":"password","dbname":"u","host":"db","parameters":"","password":"p","port":"5432","user":"u"}',
    ],
  ])('%s is stored as before', (text, stored) => {
    expect(parseCredential(text)).toBe(stored);
  });

  it.each([
    ['postgres', 'postgres'],
    ['mariadb', 'mysql'],
  ] as const)('an RDS secret of %s stays plain, and is a login', (engine, system) => {
    const fields = { engine, host: 'db', port: '7', username: 'u', password: 'p', dbname: 'shop' };
    const text = JSON.stringify({ ...fields, port: 7 });
    const value = parseCredential(text);
    expect([value, commandInputOf(value), systemOf(value)]).toEqual([encodeCredential(fields), fields, system]);
    expect(loginOf(value, system)).toMatchObject({ user: 'u', password: 'p', host: 'db', port: '7', dbname: 'shop' });
    expect(fieldsOf(withLogin(value, { user: 'v', password: 'q' }))).toEqual({
      ...fields,
      username: 'v',
      password: 'q',
    });
    expect(sentTextOf(parseCredential(text, { database: system }))).toBe(text);
  });

  it('are still decoded even if an import would now choose another field', () => {
    const stored = '{"rollcallSecretField":"secret_name","api_key":"s","secret_name":"n"}';
    expect(fieldsOf(stored)).toEqual({ api_key: 's', secret_name: 'n' });
  });

  it.each(['mysql://u:old@db/x', 'S3_KEY=old'])('the single token %s stays a single token', (stored) => {
    const next = stored.replace('old', 'new');
    expect([parseCredential(stored, { literal: true }), commandInputOf(stored)]).toEqual([stored, stored]);
    expect([parseSuccessor(stored, next), parseGivenSuccessor(stored, next)]).toEqual([next, next]);
  });
});
