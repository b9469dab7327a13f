import { describe, expect, it } from 'vitest';
import { encodeCredential } from '../secret-kinds/issued-login/fields.ts';
import { parseKeyList } from '../uses/key-list.ts';
import { findCopies } from './copies.ts';
import { rewrite as rewriteCopies } from './rewrite.ts';
import type { Sought } from './slots.ts';
import { type Value, valueIn } from './value.ts';

const OLD = 'old0123456789abcdefghij';
const NEW = 'rcf_New-0123456789abcdefghijklmn';
const token = (secret: string): Value => ({ secret, user: '' });
const app = { secret: OLD, user: 'app' };
const appB = { secret: NEW, user: 'app_b' };
const base64 = (text: string) => Buffer.from(text).toString('base64');

const rewrite = (content: Buffer, sought: Sought, next: Value, other?: Value) =>
  rewriteCopies(content, findCopies(content, sought), sought, next, other);

function replace(text: string, from: Value, to: Value, more: Partial<Sought> = {}, other?: Value): string {
  return rewrite(Buffer.from(text), { values: [from], path: '/etc/app', ...more }, to, other).toString();
}

function refusal(act: () => unknown): unknown {
  try {
    return act();
  } catch (error) {
    return (error as { details: { cause: string } }).details.cause;
  }
}

const savedAs: Record<string, (text: string) => Buffer> = {
  LF: (text) => Buffer.from(`${text}\n`),
  'no last line end': (text) => Buffer.from(text),
  'CRLF with a byte order mark': (text) => Buffer.from(`\ufeff${text}\n`.replaceAll('\n', '\r\n')),
  CR: (text) => Buffer.from(text.replaceAll('\n', '\r')),
  'Latin-1': (text) => Buffer.from(`# Grüße\n${text}\n`, 'latin1'),
  'UTF-16': (text) => Buffer.from(`\ufeff${text}\r\n# 😀`, 'utf16le'),
  'UTF-16, big endian, without a mark': (text) => Buffer.from(text, 'utf16le').swap16(),
};

/** `«user»` and `«password»` must change. Every `app` must stay. */
const logins: Record<string, string> = {
  env: 'DB_NAME=app\nDB_USER=«user»\nDB_HOST=app\nMAIL_USER=app\nexport DB_PASSWORD="«password»" # app',
  'env, user first': 'DB_USER=«user»\nDB_PASSWORD=«password»',
  URL: "A=postgres://«user»:«password»@app/app\nB='redis://«user»:«password»@app/1'",
  JDBC: 'url=jdbc:postgresql://db/app?user=«user»&password=«password»',
  'wp-config.php':
    "<?php\ndefine( 'DB_NAME', 'app' );\n\n/** User */\ndefine( 'DB_USER', '«user»' );\n\n/** Password */\ndefine( 'DB_PASSWORD', '«password»' );",
  'my.cnf':
    '[other]\nuser = app\npassword = x\n[client]\npassword = «password»\n# user = app\ndatabase=app\nuser = «user»',
  YAML: 'db:\n  username: «user»\n  host: db\n  port: 1\n  password: "«password»"\ncache:\n  username: app\n  password: x',
  'YAML list': 'dbs:\n- user: app\n  password: x\n- user: «user»\n  password: «password»\n- name: app',
  JSON: '{\n  "db": {\n    "user": "«user»",\n    "password": "«password»"\n  },\n  "name": "app"\n}',
  XML: '<db>\n  <user>«user»</user>\n  <password>«password»</password>\n</db>',
  Python: "DATABASES = {\n  'NAME': 'app',\n  'USER': '«user»',\n  'PASSWORD': '«password»',\n}",
  cron: '0 3 * * * app sudo -u app mysqldump -u«user» -p«password» app',
  script: 'export PGPASSWORD=«password»\npg_dump -U «user» app',
  unit: '[Service]\nUser=app\nEnvironment=DB_USER=«user» "DB_PASS=«password»"',
};
const fill = (text: string, { user, secret }: Value) =>
  text.replaceAll('«user»', user).replaceAll('«password»', secret);

describe('a login', () => {
  it.each(Object.entries(logins))('changes in %s, however the file is saved, and every other byte stays', (_, text) => {
    for (const [name, save] of Object.entries(savedAs)) {
      const before = save(fill(text, app));
      const after = save(fill(text, appB));
      expect(rewrite(before, { values: [app] }, appB).toString('latin1'), name).toBe(after.toString('latin1'));
      expect(rewrite(after, { values: [app, appB] }, app), name).toEqual(before);
    }
  });

  it.each(Object.entries(logins))('whose password is also its user and database changes in %s', (_, text) => {
    const weak = { secret: 'app', user: 'app' };
    expect(replace(fill(text, weak), weak, appB)).toBe(fill(text, appB));
  });

  it('is repaired if only its user or only its password was reverted', () => {
    for (const text of [`user=app\npassword=${NEW}`, `user=app_b\npassword=${OLD}`])
      expect(replace(text, app, appB, { values: [app, appB] })).toBe(`user=app_b\npassword=${NEW}`);
  });

  it.each([
    [`app:${OLD}\n`, 32, 'more than 32 copies'],
    ['app\n', 500, 'more than 500 times'],
  ])('is refused in a file that has %j over %i times', (line, most, cause) => {
    const withLines = (count: number) => replace(`app:${OLD}\n${line.repeat(count)}`, app, appB);
    expect(withLines(most - 1)).toContain(NEW);
    expect(refusal(() => withLines(most))).toContain(cause);
  });

  it('changes inside base64', () => {
    const [before, after] = [app, appB].map((one) => `{\n"auth": "${base64(fill('«user»:«password»', one))}"}`);
    expect(replace(before ?? '', app, appB)).toBe(after);
    expect(findCopies(Buffer.from(before ?? ''), { values: [app] })).toMatchObject([{ line: 2, userLine: 2 }]);
  });

  it.each([
    [`PASSWORD=${OLD}`, 'no single user'],
    [`[a]\nuser=app\n[b]\npassword=${OLD}`, 'no single user'],
    [`user=app\nusername=app\npassword=${OLD}`, 'no single user'],
    [`User=app\nEnvironment=PASSWORD=${OLD}`, 'no single user'],
    [`docker exec -u app db env PGPASSWORD=${OLD} psql`, 'no single user'],
    [`PGUSER=app\nPGPASSWORD=${OLD}\npg_dump -U app`, 'line 3 also contains the user name'],
    [`DB_USER=app\nDB_PASS=${OLD}\nURL=mysql://app:$DB_PASS@db`, 'line 3 also contains the user name'],
    [`[client]\nuser=app\npassword=${OLD}\n[mysqldump]\nuser=app`, 'line 5 also contains the user name'],
    [`URL=postgres://app:${OLD}@db:5432`, 'specifies no database'],
    [`db:5432:shop:app:${OLD}`, 'do not read the user name from .pgpass'],
    [`# backups\r\n*:*:*:app:${OLD}\r\n`, 'do not read the user name from .pgpass'],
  ])('cannot change its user in %j, but can change its password', (text, cause) => {
    expect(refusal(() => replace(text, app, appB))).toContain(cause);
    expect(replace(text, app, { ...appB, user: 'app' })).toBe(text.replace(OLD, NEW));
  });

  it.each([`amqp://app:${OLD}@mq`, `postgres://admin:${OLD}@db/app`, `MAIL_PASSWORD=${OLD}`])(
    'is refused beside another login with its password: %s',
    (other) => {
      const text = `A=postgres://app:${OLD}@db/app`;
      const next = { ...app, secret: NEW, system: 'postgres' } as const;
      expect(refusal(() => replace(`${text}\n${other}`, app, next))).toContain('line 2: another login');
      expect(replace(text, app, next)).toContain(NEW);
    },
  );

  it.each(['dbname', 'host'])('returns to a user that has the name of its %s', (field) => {
    const login = (user: string, password: string, name = 'app') =>
      valueIn(
        encodeCredential({ user, password, host: 'db', port: '5432', dbname: 'shop', parameters: '', [field]: name }),
      );
    const file = (user: string, password: string) => `${field} = app\nuser = ${user}\npassword = ${password}`;
    const text = file('app_a', OLD);
    const from = login('app_a', OLD);
    expect(replace(text, from, login('app', NEW))).toBe(file('app', NEW));
    expect(refusal(() => replace(text, from, login('app', NEW, 'other')))).toContain('a field other than');
  });

  it('is refused if another of its fields would stay behind', () => {
    const text = `SID=first\nTOKEN=${OLD}`;
    const from = { ...token(OLD), rest: ['first'] };
    expect(refusal(() => replace(text, from, { ...token(NEW), rest: ['second'] }))).toContain('a field other than');
    expect(replace(text, from, { ...token(NEW), rest: ['first'] })).toContain(NEW);
  });
});

describe('a token', () => {
  const odd = token("pa$s'w/rd%&0123456789ü");

  it.each([
    `A="pa\\$s'w/rd%&0123456789ü"`,
    `A='pa$s'\\''w/rd%&0123456789ü'`,
    `a: 'pa$$s''w/rd%&0123456789ü'`,
    `{"a":"pa$s\\u0027w\\/rd%&0123456789ü"}`,
    `<a>pa$s&apos;w/rd%&amp;0123456789ü</a>`,
    'A=https://h/?t=pa%24s%27w%2frd%25%260123456789%C3%BC',
    `Environment="A=pa$s'w/rd%%&0123456789ü"`,
  ])('regains its original escaping after a rollback: %s', (text) => {
    const copies = findCopies(Buffer.from(text), { values: [odd] });
    const escapes = copies.map((copy) => copy.escapes);
    const earlier = copies.flatMap(({ digests }) => digests);
    const rotated = replace(text, odd, token(NEW));
    expect(rotated).toBe(text.replace(/pa.*(?:ü|%BC)/, NEW));
    const now = findCopies(Buffer.from(rotated), { values: [token(NEW)] }).map((copy) => ({
      ...copy,
      escapes: escapes[0] ?? {},
    }));
    expect(rewriteCopies(Buffer.from(rotated), now, { earlier, path: '/etc/app' }, odd).toString()).toBe(text);
  });

  it.each([
    ['/etc/app.env', '%'],
    ['/etc/cron.d/report', '\\%'],
    ['/etc/systemd/system/a.service', '%%'],
  ])('is escaped in a URL in %s, and nowhere else', (path, percent) => {
    const text = replace(`curl http://h/?t=${OLD} -H X:${OLD}`, token(OLD), token('a+b/c='), { path });
    expect(text).toBe('curl http://h/?t=a%2Bb%2Fc%3D -H X:a+b/c='.replaceAll('%', percent));
  });

  it.each('"\'`$\\;|&<>(){}#%*, \n'.split(''))('is refused if it would write %j into a file', (mark) => {
    expect(refusal(() => replace(`A=${OLD}`, token(OLD), token(`${NEW}${mark}x`)))).toContain('may need escaping');
  });

  it('may have its special characters in another order only within single quotes', () => {
    const from = token(`(${OLD})$`);
    const to = token(`$(${NEW})`);
    expect(refusal(() => replace(`A="${from.secret}"`, from, to))).toContain('may need escaping');
    expect(replace(`A='${from.secret}'`, from, to)).toBe(`A='${to.secret}'`);
  });

  it('is not replaced inside a longer word', () => {
    expect(replace(`A=${OLD}2\nB=${OLD}`, token(OLD), token(NEW))).toBe(`A=${OLD}2\nB=${NEW}`);
  });

  it('is recognized by its digest after the host has forgotten it', () => {
    const text = `DB_USER=app\nDB_PASSWORD=${OLD}\n`;
    const earlier = findCopies(Buffer.from(text), { values: [app] }).flatMap(({ digests }) => digests);
    expect(replace(text, appB, appB)).toBe(text);
    expect(replace(text, appB, appB, { earlier })).toBe(`DB_USER=app_b\nDB_PASSWORD=${NEW}\n`);
  });
});

it.each([
  ['comma', `K=${OLD}`, `K=${NEW},${OLD}`],
  ['space', `K="${OLD}"`, `K="${NEW} ${OLD}"`],
  ['json', `K='["${OLD}"]'`, `K='["${NEW}","${OLD}"]'`],
  ['OLD_KEYS=json', `K=${OLD}\nOLD_KEYS='["${OLD}"]'`, `K=${NEW}\nOLD_KEYS='["${OLD}"]'`],
])('a list of keys as %s gains and loses its other version', (form, before, during) => {
  const more = { list: parseKeyList(form), values: [token(OLD), token(NEW)] };
  expect(replace(before, token(OLD), token(NEW), more, token(OLD))).toBe(during);
  expect(replace(during, token(OLD), token(NEW), more)).toBe(before.replaceAll(OLD, NEW));
});
