import { sentTextOf } from '@rollcall/core/internal/credentials';
import { encodeCredential } from '@rollcall/core/issuers';
import { describe, expect, it } from 'vitest';
import { secret } from '../fixtures/answers.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';

const VALUE = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc1Fs5Gj0A';
const LOGIN = `DB_USER=app\nDB_PASSWORD=${VALUE}`;
const SETTINGS = `${LOGIN}\nSMTP_PASSWORD=other`;
const IMPORT = 'secret import db --issuer db-1 --used-by web';

async function run(command: string, text: string, terminal?: string[]): Promise<{ output: string; sent: string }> {
  const given = { answers: { setIssuer: secret }, files: { f: { text } }, ...(terminal && { terminal }) };
  const { stdout, stderr, asked } = await transcript(command.split(' '), given);
  expect(stdout + stderr).not.toMatch(/Qm7x|Gj0A/);
  return { output: stdout + stderr, sent: sentTextOf((asked[0]?.body as { value: string } | undefined)?.value ?? '') };
}

it.each([
  ['--env-file', SETTINGS, 'credential_ambiguous', LOGIN],
  ['--env-file', `URL=ecto://app:${VALUE}@db/shop`, 'credential_ambiguous', `ecto://app:${VALUE}@db/shop`],
  ['--file', `QM=${VALUE}`, 'credential_ambiguous', undefined],
  ['--database mysql --file', `mysql://app:${VALUE}@a,b/shop`, 'credential_malformed', undefined],
])('without a terminal, prints a command that works: %#', async (flag, text, code, sent) => {
  const refused = await run(`${IMPORT} ${flag} f --json`, text);
  expect(refused).toEqual({ output: expect.stringContaining(code), sent: '' });
  const [, command = ''] = /`rollcall (.*?)`/.exec(refused.output) ?? [];
  expect(command).toContain('--issuer db-1 --used-by web');
  expect((await run(command, text)).sent).toBe(sent ?? text);
});

it.each([
  ['1', LOGIN],
  ['SMTP_PASSWORD', 'other'],
  ['', ''],
])('on a terminal, takes the answer "%s"', async (answer, sent) => {
  expect((await run(`${IMPORT} --env-file f`, SETTINGS, [answer])).sent).toBe(sent);
});

it('prints a command for each kind of database', async () => {
  const { output } = await run(`${IMPORT} --env-file f --json`, `URL=ecto://app:${VALUE}@db/shop`);
  const [, command = ''] = /For mysql: `rollcall (.*?)`/.exec(output) ?? [];
  expect(command).toContain('--database mysql');
  expect((await run(command, `URL=ecto://app:${VALUE}@db/shop`)).sent).toContain(VALUE);
});

it('takes the named variables, and points out a user that is left behind', async () => {
  expect((await run(`${IMPORT} --env-file f --variable DB_USER,DB_PASSWORD`, SETTINGS)).sent).toBe(LOGIN);
  expect(await run(`${IMPORT} --env-file f --variable DB_PASSWORD`, SETTINGS)).toEqual({
    sent: VALUE,
    output: expect.stringContaining('--variable DB_USER,DB_PASSWORD'),
  });
});

describe('what release 0.3.0 imported', () => {
  const hosts = `mysql://app:${VALUE}@a:3306,b:3306/shop`;
  const twoSecrets = { password: VALUE, api_token: 'other', admin_password: 'third' };

  it.each([
    ['--file', hosts, hosts],
    ['--variable URL --env-file', `URL=${hosts}`, hosts],
    ['--file', JSON.stringify(twoSecrets), encodeCredential(twoSecrets)],
    ['--file', `{"secret_name":"${VALUE}","id":1}`, encodeCredential({ secret_name: VALUE, id: '1' })],
    ['--file', `Qm7x=${VALUE}`, undefined],
    ['--file', `["${VALUE}"]`, undefined],
    ['--file', `redis://cache/0?token=${VALUE}`, undefined],
  ])('imports with a warning, which --literal ends: %#', async (flag, text, value) => {
    const sent = value ?? text;
    expect(await run(`${IMPORT} ${flag} f`, text)).toEqual({ sent, output: expect.stringContaining('warning:') });
    expect(await run(`${IMPORT} ${flag} f --literal`, text)).toEqual({
      sent,
      output: expect.not.stringContaining('warning:'),
    });
  });

  it('keeps the fields of a URL whose database is in doubt', async () => {
    const sent = `ecto://app:${VALUE}@db/shop`;
    expect(await run(`${IMPORT} --file f`, sent)).toEqual({
      sent,
      output: expect.stringMatching(/Fields.*--database other/s),
    });
  });

  it('guesses nothing after a question that got no answer', async () => {
    expect((await run(`${IMPORT} --file f`, JSON.stringify(twoSecrets), [''])).sent).toBe('');
  });

  it.each([
    ['agents_too_old', 0],
    ['secret_exists', 1],
  ] as const)('exits after %s for a shape with %i', async (code, exit) => {
    const text = `mysql://app:${VALUE}@db/shop`;
    const result = await transcript(`${IMPORT} --file f`.split(' '), {
      files: { f: { text } },
      answers: {
        setIssuer: ({ body }) =>
          (body as { value: string }).value === text ? secret : { refusal: { code, status: 409 } },
      },
    });
    expect([result.exit, result.stderr.includes(code)]).toEqual([exit, exit !== 0]);
  });
});
