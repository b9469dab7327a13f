import { describe, expect, it } from 'vitest';
import { secret } from '../fixtures/answers.fixture.ts';
import type { Answers } from '../fixtures/fake-operator.fixture.ts';
import { type Given, transcript } from '../fixtures/transcript.fixture.ts';

const V = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';
const OTHER = 'Zt5Rk8Nw2Bd7Hx4Lp9Cs3Gv6';

async function run(path: string, text: string, words: readonly string[], given: Given = {}) {
  const source = path === '' ? [] : ['--env-file', path];
  const result = await transcript(['secret', 'import', ...words, ...source], {
    files: { [path]: { text } },
    answers: { createSecret: secret },
    ...given,
  });
  const output = `${result.stdout}${result.stderr}`.replaceAll(/\s+/g, ' ');
  expect(output).not.toMatch(/Qm7x|b6Yc|Zt5R|3Gv6/);
  const body = result.asked.at(-1)?.body as { value?: string; values?: { value: string }[] } | undefined;
  const sent = body?.value ?? body?.values?.[0]?.value;
  return { exit: result.exit, output, value: sent && Buffer.from(sent, 'base64url').toString() };
}

describe.each([
  ['redis.conf', `# requirepass ${OTHER}\nport 6379\nrequirepass ${V}\n`, 'requirepass'],
  ['rsyncd.secrets', `# users\nbackup:${V}\n`, 'backup'],
  ['.netrc', `machine a login b password ${V}\n`, 'password'],
  ['users.xml', `<a>\n<!--\n<user password="${OTHER}"/>\n-->\n<user name="b" password="${V}"/>\n</a>`, 'password'],
  ['config.xml', `<gui>\n  <apikey>${V}</apikey>\n</gui>`, 'apikey'],
  ['web.config', `<configuration>\n<add key="ApiKey" value="${V}"/>\n</configuration>`, 'ApiKey'],
  ['nats.conf', `port: 4222\ncluster {\n  authorization {\n    password: "${V}"\n  }\n}\n`, 'password'],
  ['tsig.key', `key "transfer" {\n\talgorithm hmac-sha256;\n\tsecret "${V}";\n};\n`, 'secret'],
  ['chrony.keys', `1 SHA256 HEX:${V}\n`, '1'],
  ['snmpd.conf', `rocommunity ${V} 10.0.0.0/8\n`, 'rocommunity'],
  ['mpd.conf', `password "${V}@read,add,control"\n`, 'password'],
  ['crontab', `MAILTO=root\n*/5 * * * * root curl -u bot:${V} http://a/b\n`, '2'],
  ['crontab', `* * * * * curl -H "X-API-Key: ${V}" http://a/b\n`, 'X-API-Key'],
  ['crontab', `* * * * * root MPD_HOST=${V}@music mpc update\n`, '1'],
  ['site', `server {\n  if ($http_authorization != "Bearer ${V}") { return 401; }\n}\n`, '2'],
  ['master.cfg', `from buildbot.plugins import *\nc['workers'] = [worker.Worker("one", "${V}")]\n`, '2'],
  ['app.properties', `! note\ndb.password : ${V.slice(0, 9)}\\\n   ${V.slice(9)}\n`, 'DB_PASSWORD'],
])('%s with %j', (path, text, selector) => {
  it('imports the value by its key or line', async () => {
    expect(await run(path, text, ['it', '--variable', selector])).toMatchObject({ exit: 0, value: V });
  });

  it('prints a command that imports the value', async () => {
    const [, printed = ''] = /--env-file \S+ --variable ([\w:]+)/.exec((await run(path, text, ['it'])).output) ?? [];
    expect(await run(path, text, ['it', '--variable', printed])).toMatchObject({ exit: 0, value: V });
  });
});

it.each([
  ['clients.conf', `client a {\n secret = ${OTHER}\n}\nclient b {\n secret = ${V}\n}\n`, 'secret', '5'],
  ['passwd.client', `mail.example:bot:${V}\n`, '1', '1:2'],
  ['app.yml', `password: ${OTHER}\n---\npassword: ${V}\n`, 'PASSWORD', '3'],
  ['app.php', `<?php\n$token = '${OTHER}';\nif ($live) $token = '${V}';\n`, 'TOKEN', '3'],
  ['app.toml', `[[s]]\ntoken = "${OTHER}"\n[[s]]\ntoken = "${V}"\n`, 'S_TOKEN', '4'],
])('refuses to choose between the values of %s, and lists them', async (path, text, vague, exact) => {
  const refused = await run(path, text, ['it', '--variable', vague]);
  expect(refused).toMatchObject({ exit: 2, value: undefined, output: expect.stringContaining(`line ${exact}:`) });
  expect(await run(path, text, ['it', '--variable', exact])).toMatchObject({ exit: 0, value: V });
});

it.each([
  ['nslcd.conf', `bindpw ${V} more`, 'where it ends'],
  ['a.conf', `password ${V}#x`, 'where it ends'],
  ['a.conf', `password "${V}\\x"`, 'escape'],
  ['a.py', `password = "${V}" + suffix`, 'computes'],
  ['a.py', `PASSWORD = ("${V}"\n  "rest")`, 'computes'],
  ['htpasswd', `bot:$apr1$salt$${V}`, 'password hash'],
  ['a.php', `<?php define('AUTH_KEY', ' ${V}');`, 'begins or ends with a space'],
  ['a.php', `<?php define('AUTH_KEY', '${V} x');`, '--use signs'],
  ['munge.key', `\x01\x00\x02${V}`, 'binary data'],
])('refuses line 1 of %s with %j', async (path, text, reason) => {
  const result = await run(path, text, ['it', '--variable', '1']);
  expect(result).toMatchObject({ exit: 2, value: undefined, output: expect.stringContaining(reason) });
});

it.each([
  ['a.xml', `<a password="${V}&amp;"/>`, [], `${V}&`],
  ['a.properties', `password="${V}" #x`, ['--use', 'fixed'], `"${V}" #x`],
  ['a.php', `<?php define('AUTH_KEY', '${V} {{;}} $\{');`, ['--use', 'signs'], `${V} {{;}} $\{`],
  ['htpasswd', `bot:$apr1$salt$${V}`, ['--literal'], `$apr1$salt$${V}`],
  ['large.conf', `requirepass ${V}\n${'# a comment\n'.repeat(80_000)}`, [], V],
])('imports line 1 of %s exactly', async (path, text, flags, value) => {
  expect((await run(path, text, ['it', '--variable', '1', ...flags])).value).toBe(value);
});

it.each([
  ['a.py', `PASSWORD = "abc" "${V}"`, '1:2'],
  ['a.py', `PASSWORD = prefix + "${V}"`, '1:2'],
  ['a.py', `PASSWORD = f"{host}${V}"`, '1:2'],
  ['a.py', `PASSWORD = ("abc"\n  "${V}")`, '2'],
  ['a.xml', `<password>${V}&rest;</password>`, '1'],
  ['a.conf', `<password><![CDATA[${V}]]></password>`, '1'],
  ['a.env', `DATABASE_URL=postgres://app:${V}@db/app\n`, 'PASSWORD'],
])('imports no wrong value from %s with %j', async (path, text, selector) => {
  expect(await run(path, text, ['it', '--variable', selector])).toMatchObject({ exit: 2, value: undefined });
});

it.each([`bot:horse_secret:${V}\n`, `user bot horse_secret ${V}\n`])(
  'shows no password as a key in %j',
  async (text) => {
    const { output } = await run('users', text, ['it']);
    expect(output).toContain('********');
    expect(output).not.toContain('horse');
  },
);

it.each([
  ['a.conf', `requirepass ${V}\n${'<!--\n/*\n'.repeat(20_000)}${' '.repeat(400_000)}x`, '1'],
  ['a.php', `<?php $token = '${V}';\n$a = 'x';\n${'$a = trim($a);\n'.repeat(60)}`, 'TOKEN'],
  ['a.properties', `a=b\r\ntoken : ${V.slice(0, 9)}\\\r\n  ${V.slice(9)}\r\n`, 'TOKEN'],
])('reads a %s that is expensive to parse without timing out', async (path, text, selector) => {
  expect((await run(path, text, ['it', '--variable', selector])).value).toBe(V);
});

it('keeps the name that 0.6 proposed for a secret of an INI file, and adds the secrets that it missed', async () => {
  const files = { 'blog.ini': { text: `[api]\nAPI_TOKEN=${V}\n[mail]\ntoken: ${OTHER}\n` } };
  const { stdout } = await transcript(['secret', 'import', '--env-file', 'blog.ini', '--json'], { files });
  expect(JSON.parse(stdout).secrets).toEqual({
    'blog-ini-api-token': expect.objectContaining({ variables: ['API_TOKEN'] }),
    'blog-mail-token': expect.objectContaining({ variables: ['MAIL_TOKEN'] }),
  });
});

describe('--ask', () => {
  const text = `requirepass ${OTHER}\nmasterauth ${V}\n`;

  it('imports the line that the operator chooses', async () => {
    const result = await run('redis.conf', text, ['it', '--ask'], { terminal: ['2'] });
    expect(result).toMatchObject({ value: V, output: expect.stringContaining('line 2: masterauth ******** (24') });
  });

  it('continues with the usual questions if the secret has no name yet', async () => {
    const planSetup = { changes: [], kept: [], mistakes: [], obstacles: [], needsValue: [], dependents: [] };
    const answers: Answers = { exportSetup: { version: 1 }, planSetup, applySetup: { changes: [], kept: [] } };
    const result = await run('redis.conf', text, ['--ask'], { terminal: ['2', 'sent', 'y'], answers });
    expect(result).toMatchObject({ value: V, output: expect.stringContaining('redis-masterauth') });
  });

  it('asks for the value without a file', async () => {
    expect(await run('', '', ['it', '--ask'], { terminal: [V] })).toMatchObject({ exit: 0, value: V });
  });
});
