import { utf8 } from '@rollcall/core/bytes';
import { loginOf, withLogin } from '@rollcall/core/internal/credentials';
import { findCopies, rewrite, valueIn } from '@rollcall/core/internal/managed-files';
import { readEnvVariables } from '@rollcall/core/keys';
import { describe, expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';
import { readFirstText } from '../proposal/first-value.ts';
import { propose } from '../proposal/propose.ts';
import { readFileVariables, valuesOf } from './file-variables.ts';

const PASSWORD = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';
const KEY = 'Zt5Rk8Nw2Bd7Hx4Lp9Cs3Gv6Mf1Jq0Ya';
const NEW = 'new0123456789abcdefghijk';

async function read(path: string, text: string): Promise<Record<string, string | null>> {
  return Object.fromEntries(valuesOf((await readFileVariables(path, utf8(text))).listed));
}

const applications: Record<string, string> = {
  'app.ini':
    'APP_NAME = Gitea: Git with a cup of tea\n[database]\nDB_TYPE = postgres\nHOST = db:6432\nNAME = shop\nUSER = «user»\n;PASSWD = old\nPASSWD = `«password»`\nSSL_MODE = disable\n[mailer]\nUSER = mail\n[security]\nSECRET_KEY = «key»\n',
  'grafana.ini':
    '[database]\n# Either "mysql" or "postgres"\ntype = postgres\nhost = db:6432\nname = shop\nuser = «user»\npassword = """«password»"""\n[security]\n;admin_user = admin\nsecret_key = «key»\n',
  'homeserver.yaml':
    'listeners:\n  - port: 8008\n    bind_addresses: ["::1"]\ndatabase:\n  name: psycopg2\n  args:\n    user: «user»\n    password: «password» # note\n    dbname: shop\n    host: db\n    port: 6432\nmacaroon_secret_key: "«key»"\n',
  'config.toml':
    'secret_key = "«key»"\norigins = [\n  ["a"],\n]\n[database]\ntype = "postgresql"\nhost = "db"\nport = 6432\nname = "shop"\nuser = "«user»"\npassword = \'«password»\' # note\n',
  'debian-db.php':
    "<?php\n## don't edit\n$dbuser='«user»';\n$dbpass='«password»';\n$basepath='';\n$dbname='shop';\n$dbserver='db';\n$dbport='6432';\n$dbtype='pgsql';\n/* $config['secret_key'] = 'old'; */\n$config['secret_key'] = '«key»'; // it's new\n",
  'config.php':
    "<?php\n$CONFIG = array (\n  'trusted_domains' => array (\n    0 => 'a',\n  ),\n  'dbtype' => 'pgsql',\n  'dbname' => 'shop',\n  'dbhost' => 'db:6432',\n  'dbuser' => '«user»',\n  'dbpassword' => '«password»',\n  'secret' => '«key»',\n);\n",
  'application.properties':
    'spring.datasource.url=jdbc:postgresql://db:6432/shop\nspring.datasource.username=«user»\nspring.datasource.password=«password»\napp.secret-key=«key»\n',
  'appsettings.json':
    '{\n  // note\n  "ConnectionStrings": { "Postgres": "Host=db;Port=6432;Database=shop;Username=«user»;Password=«password»" },\n  "SecretKey": "«key»"\n}\n',
  'config.json':
    '{\n\t"database": {\n\t\t"dbType": "postgres",\n\t\t"host": "db",\n\t\t"port": 6432,\n\t\t"name": "shop",\n\t\t"username": "«user»",\n\t\t"password": "«password»"\n\t},\n\t"secretKey": "«key»"\n}\n',
};
const fill = (text: string, user = 'shop', password = PASSWORD, key = KEY): string =>
  text.replace('«user»', user).replace('«password»', password).replace('«key»', key);

describe.each(Object.entries(applications))('%s', (path, template) => {
  const text = fill(template);

  it('yields one login and one key, and the agent can replace both in the file', async () => {
    const { listed } = await readFileVariables(path, utf8(text));
    const { entries } = propose({ name: 'shop', variables: listed, usedBy: ['all'], isConfig: true });
    const [login = '', key = ''] = entries
      .toSorted((a, b) => Number(!a.secret.database) - Number(!b.secret.database))
      .map(({ secret }) => readFirstText(valuesOf(listed), secret).text);
    expect([entries.length, key]).toEqual([2, KEY]);
    expect(loginOf(login, 'postgres')).toMatchObject({
      user: 'shop',
      password: PASSWORD,
      host: 'db',
      port: '6432',
      dbname: 'shop',
    });
    const replace = (from: string, to: string): string => {
      const content = Buffer.from(text);
      const sought = { values: [valueIn(from)], path };
      return rewrite(content, findCopies(content, sought), sought, valueIn(to)).toString();
    };
    expect(replace(login, withLogin(login, { user: 'shop_b', password: NEW }))).toBe(fill(template, 'shop_b', NEW));
    expect(replace(key, NEW)).toBe(fill(template, 'shop', PASSWORD, NEW));
  });

  it('reads the same from a pipe, and with CRLF and a byte-order mark', async () => {
    const expected = await read(path, text);
    // Only their name distinguishes properties from other lines with `=`.
    const piped = path.endsWith('properties') ? path : '-';
    expect(await read(piped, text)).toMatchObject({ ...expected, ...(path.endsWith('toml') && { ORIGINS: null }) });
    expect(await read(path, `\ufeff${text.replaceAll('\n', '\r\n')}`)).toEqual(expected);
  });
});

it.each([
  ['a.ini', '[s]\nk = a b ; note', 'a b'],
  ['a.ini', '[s]\nk = "ab"', 'ab'],
  ['a.ini', '[s]\nk = """a#b;"""', 'a#b;'],
  ['a.ini', '[s]\nk = a#b', null],
  ['a.ini', '[s]\nk = a%%b', null],
  ['a.yaml', 's:\n  k: "%env(KEY)%"', null],
  ['a.php', "<?php define( 'S_K', 'a\\'b#c' );", "a'b#c"],
  ['a.php', "<?php return ['t' => ['x'], 's' => ['k' => \"a//b\"]];", 'a//b'],
  ['a.php', "<?php $s['k'] = 'a' . $b;", null],
  ['a.php', '<?php $s_k = "a$b";', null],
  ['a.ini', '[s]\nk = #ab', null],
  ['a.ini', '[s]\nk = "a;b"', null],
  ['a.ini', '[s]\nk = a\\', null],
  ['a.ini', '[s]\nk = a\n  b', null],
  ['a.ini', '[s]\nk = a\nk = b', null],
  ['a.ini', '[s]\nk = $__file{/run/k}', null],
  ['a.ini', '[s]\nx = """\nk = a\n"""', undefined],
  ['a.toml', '[s]\nk = "a#\\"b" # c', 'a#"b'],
  ['a.toml', "s.k = 'a\\b'", 'a\\b'],
  ['a.toml', '[s]\nk = "a\\u0041"', 'aA'],
  ['a.toml', 's = { k = "a" }', 'a'],
  ['a.ini', '[s]\nk = abc ;def', null],
  ['a.ini', '[s]\nk: a=b', 'a=b'],
  ['a.ini', '[s]\nk[] = a', 'a'],
  ['a.php', "<?php $s_k = 'dev'; if ($live) { $s_k = getenv('K'); }", null],
  ['a.php', "<?php $s_k = 'a'; $s_k .= 'b';", null],
  ['a.php', "<?php $s = ['k' => 'a']; $s = load();", null],
  ['a.php', "<?php $s_k = null; $s_k = 'a';", 'a'],
  ['a.php', "<?php $CFG->s_k = 'a';", 'a'],
  ['a.php', "<?php $t = <<<T\nit's\nT;\nconst S_K = 'a';", 'a'],
  ['a.php', "<?php class C { public $s_k = 'a'; }", 'a'],
  ['a.yaml', 'a: 1\n---\ns:\n  k: a', 'a'],
  ['a.yaml', 's:\n  k: a\n---\ns:\n  k: b', null],
  ['a.json', '{"s": {\n// "k": "old",\n"k": "b", /* note */}}', 'b'],
  ['a.toml', '[[s]]\nk = "a"\n[[s]]\nk = "b"', null],
  ['a.yaml', "s:\n  k: 'a''b'", "a'b"],
  ['a.yaml', 'd: &d {k: a}\ns:\n  <<: *d', 'a'],
  ['a.yaml', 'd: &d {k: a}\ns:\n  k: b\n  <<: *d', 'b'],
  ['a.yaml', 's:\n  k: "0123"', '0123'],
  ['a.yaml', 's:\n  k: 0123', null],
  ['a.yaml', 's:\n  k: !env KEY', null],
  ['a.yaml', 's:\n  k: |\n    a', null],
  ['a.json', '{"s":{"k":"a\\/\\u0041"}}', 'a/A'],
  ['a.json', '{"s":{"k":"a","k":"b"}}', null],
])('reads %s with %j as %j', async (path, text, value) => {
  expect((await read(path, text))['S_K']).toBe(value);
});

it.each([
  ['a.yaml', `a: 1\nk: "${KEY}`],
  ['a.yaml', 'a: &a [*a]'],
  ['a.json', `{\n// note\n"k": "${KEY}`],
  ['a.php', `<?php $k = '${KEY}' '`],
  ['a.toml', `[s\nk: "${KEY}"`],
])('refuses all of %s with %j, and repeats none of it', async (path, text) => {
  const error = await read(path, text).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'usage' });
  expect(JSON.stringify(error)).not.toContain(KEY);
});

it.each([
  ['.env', '[app]\nTOKEN=a#b'],
  ['run', '#!/bin/sh\n[x]\nTOKEN=a'],
  ['app.conf', 'TOKEN=a\nnote: b'],
  ['app.yaml', 'TOKEN=a\nOTHER=b'],
])('reads %s with %j as an environment file', async (path, text) => {
  expect((await readFileVariables(path, utf8(text))).listed).toEqual(readEnvVariables(utf8(text)));
});

it.each(['SECRET_KEY', 'SECURITY_SECRET_KEY'])('imports a setting of an INI file as %s', async (variable) => {
  const files = { 'app.ini': { text: fill(applications['app.ini'] ?? '') } };
  const { asked } = await transcript(['secret', 'import', 'key', '--env-file', 'app.ini', '--variable', variable], {
    files,
  });
  expect(asked[0]?.body).toMatchObject({ value: Buffer.from(KEY).toString('base64url') });
});
