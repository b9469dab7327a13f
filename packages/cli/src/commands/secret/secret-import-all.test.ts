import { describe, expect, it } from 'vitest';
import { host } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { type Transcript, transcript } from '../../fixtures/transcript.fixture.ts';

const PASSWORD = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';
const KEY = 'Zt5Rk8Nw2Bd7Hx4Lp9Cs3Gv6Mf1Jq0Ya';
const URL = `postgres://shop:${PASSWORD}@db/shop`;
const plan = { changes: [], kept: [], mistakes: [], obstacles: [], needsValue: [], dependents: [] };
const hub: Answers = {
  exportSetup: { version: 1 },
  planSetup: plan,
  applySetup: { changes: [], kept: [] },
  listHosts: { raw: JSON.stringify({ hosts: ['db-1', 'web-1'].map((id) => ({ ...host, id })) }) },
};

async function importAll(
  text: string,
  terminal?: string[],
  flags: string[] = [],
  answers?: Answers,
  mode = ['--ask'],
): Promise<Transcript> {
  const given = { files: { 'shop.env': { text } }, answers: { ...hub, ...answers }, ...(terminal && { terminal }) };
  const run = await transcript(['secret', 'import', '--env-file', 'shop.env', ...mode, ...flags], given);
  expect(run.stdout + run.stderr).not.toMatch(new RegExp(`${PASSWORD}|${KEY}`));
  return run;
}

function imported({ asked }: Transcript): object[] {
  const body = asked.find(({ route }) => route === 'applySetup')?.body as { file: { secrets: object } } | undefined;
  return Object.values(body?.file.secrets ?? {});
}

const commandsOf = ({ stdout }: Transcript): string[] => stdout.match(/rollcall .*/g) ?? [];

describe('without a name', () => {
  it.each([
    [[''], { use: 'fixed', format: 'keep' }],
    [['1'], { use: 'sent', format: 'keep' }],
    [['vendor'], { use: 'sent', expires: 'never' }],
    [['3', 'soon', '14d', '2'], { use: 'signs', lifetime: '14d', list: 'comma', format: 'keep' }],
    [['9', '4', 'OLD_KEYS=json'], { use: 'encrypts', list: 'OLD_KEYS=json', format: 'keep' }],
  ])('declares a key from the answers %j', async (typed, declared) => {
    const run = await importAll(`SECRET_KEY=${KEY}\n`, [...typed, 'y']);
    expect([imported(run), commandsOf(run)]).toEqual([[{ ...declared, used_by: ['all'] }], ['rollcall secret scan']]);
  });

  it('asks for one issuer for each server, and sets no schedule', async () => {
    const text = `A_URL=${URL}\nB_URL=postgres://jobs:${KEY}@db/jobs\n`;
    const run = await importAll(text, ['1', 'y']);
    const login = { issuer: 'db-1', used_by: ['all'] };
    expect(imported(run)).toEqual([login, login]);
    expect(commandsOf(run)).toEqual([
      'rollcall agent issuer-setup shop-a  # on db-1',
      'rollcall agent issuer-setup shop-b  # on db-1',
      'rollcall secret scan',
    ]);
  });

  it('does not ask for the issuer of a database on a host of the fleet', async () => {
    const run = await importAll(`A_URL=postgres://jobs:${KEY}@db-1/jobs\n`, ['y']);
    expect([imported(run), run.stderr.includes('Which host')]).toMatchObject([[{ issuer: 'db-1' }], false]);
  });

  it.each([
    ['sent', PASSWORD, 'sent'],
    ['', 'shop', undefined],
  ])('imports only the password of a mail login after the answer %j', async (answer, text, use) => {
    const run = await importAll(`SMTP_HOST=mail\nSMTP_USER=shop\nSMTP_PASSWORD=${PASSWORD}\n`, [answer, 'y']);
    const { values } = (run.asked.at(-1)?.body ?? {}) as { values: { value: string }[] };
    const value = Buffer.from(values[0]?.value ?? '', 'base64url').toString();
    expect([value.includes(text), value === PASSWORD]).toEqual([true, use === 'sent']);
    expect(imported(run).map((one) => (one as { use?: string }).use)).toEqual([use]);
  });

  it('asks only for the database of a login that names none, and passes the answer on', async () => {
    const run = await importAll(
      `DB_HOST=db\nDB_NAME=shop\nDB_USER=shop\nDB_PASSWORD=${PASSWORD}\n`,
      ['mysql', 'y'],
      ['--issuer', 'db-1', '--used-by', 'web-1'],
    );
    expect(imported(run)).toMatchObject([{ issuer: 'db-1' }]);
    expect(commandsOf(run)[0]).toMatch(/--variable DB_PASSWORD,DB_USER,DB_HOST,DB_NAME --database mysql {2}# on db-1$/);
  });

  it('asks for the database of a login without a host', async () => {
    const run = await importAll(`DB_NAME=shop\nDB_USER=shop\nDB_PASSWORD=${PASSWORD}\n`, ['postgres', '1', 'y']);
    expect(imported(run)).toMatchObject([{ issuer: 'db-1' }]);
  });

  it('proposes the login of an INI file without --ask', async () => {
    const text = `[database]\nDB_TYPE = postgres\nHOST = db\nUSER = shop\nPASSWD = ${PASSWORD}\n[security]\nSECRET_KEY = ${KEY}\n`;
    const { stdout } = await transcript(['secret', 'import', '--env-file', 'app.ini'], {
      files: { 'app.ini': { text } },
    });
    expect(stdout).toContain('database: postgres');
  });

  it.each([
    ['declines', ['1', 'n']],
    ['skips the secret', ['6']],
    ['pastes the secret as each answer', [KEY, KEY, KEY]],
  ])('imports nothing if the operator %s', async (_what, typed) => {
    const run = await importAll(`SECRET_KEY=${KEY}\n`, typed);
    expect([run.stderr.includes('What is SECRET_KEY for?'), imported(run)]).toEqual([true, []]);
  });

  it('asks nothing about a secret that already exists on the hub, or if the hub refuses a host', async () => {
    const text = `SECRET_KEY=${KEY}\n`;
    const exportSetup = { version: 1, secrets: { 'shop-secret-key': {} } } as const;
    const planSetup = { ...plan, mistakes: [{ path: ['secrets', 'shop-secret-key'], text: 'no such host' }] };
    const runs = [await importAll(text, [], [], { exportSetup }), await importAll(text, [], [], { planSetup })];
    expect(runs.map((run) => [run.exit, run.stderr.includes('?'), imported(run)])).toEqual([
      [0, false, []],
      [2, false, []],
    ]);
  });

  it.each([
    [undefined, []],
    [['y'], []],
  ])('only prints a fleet file with the terminal %j and %j', async (terminal, flags) => {
    const { stdout, asked } = await importAll(`SECRET_KEY=${KEY}\n`, terminal, flags, {}, []);
    expect([stdout, asked]).toEqual([expect.stringContaining('shop-secret-key:'), []]);
  });

  it('prefixes a variable with its section only with --ask', async () => {
    const given = { files: { 'web.conf': { text: `[main]\nAPI_TOKEN=${KEY}\n` } }, answers: hub };
    const command = ['secret', 'import', '--env-file', 'web.conf'];
    expect((await transcript(command, given)).stdout).toContain('[API_TOKEN]');
    const asked = await transcript([...command, '--ask'], { ...given, terminal: ['6'] });
    expect(asked.stderr).toContain('What is MAIN_API_TOKEN for?');
  });

  it('refuses --ask without a terminal', async () => {
    expect(await importAll(`SECRET_KEY=${KEY}\n`)).toMatchObject({ exit: 2, asked: [] });
  });
});

describe('with a name', () => {
  const files = { 'a b.env': { text: `URL=${URL}\nKEY=${KEY}\n` } };
  const row = { name: 'it', versions: [], usedBy: ['all'] };
  const run = async (flags: string[], answers: Answers): Promise<string[]> =>
    commandsOf(await transcript(['secret', 'import', 'it', '--env-file', 'a b.env', ...flags], { files, answers }));

  it.each([
    [{ use: 'sent' }, ['rollcall secret scan']],
    [{ use: 'encrypts' }, ['rollcall secret scan']],
    [{ use: 'fixed' }, ['rollcall secret scan']],
    [{ use: 'sent', usedBy: ['caller:ci'] }, []],
  ])('after importing a secret with %j, suggests the commands %j', async (fields, commands) => {
    const answers = { createSecret: { ...row, ...fields } } as Answers;
    expect(await run(['--variable', 'KEY', '--use', fields.use], answers)).toEqual(commands);
  });

  it.each([
    [{}, ["rollcall agent issuer-setup it --env-file 'a b.env' --variable URL  # on db-1"]],
    [{ kind: 'postgres' }, []],
  ])('after importing a login whose issuer has reported %j, suggests %j and a scan', async (reported, setups) => {
    const answers = { setIssuer: { ...row, issuer: { host: 'db-1', ...reported } } };
    expect(await run(['--variable', 'URL', '--issuer', 'db-1'], answers)).toEqual([...setups, 'rollcall secret scan']);
  });
});
