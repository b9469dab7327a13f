import { encodeBase64url } from '@rollcall/core/bytes';
import { describe, expect, it } from 'vitest';
import { secret } from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const answers = { createSecret: secret };
const value = 'correct-horse-battery-staple-0123456789';
const encoded = encodeBase64url(new TextEncoder().encode(value));
const words = ['secret', 'import', 'master', '--file'];

it('adopts only the tokens.json of the named secret, and sends only its tokens', async () => {
  const tokens = { send: 2, accept: [{ version: 2, token: value }] };
  const confirmations = [{ version: 2, confirmed: ['a', 'b'], unconfirmed: ['c'] }];
  const stdin = JSON.stringify({ secret: 'api', ...tokens, disabled: [] });
  const given = { answers: { adoptTokens: { ...secret, confirmations } }, stdin };
  const adopt = (...words: string[]) => transcript(['secret', 'adopt', ...words, '--file', '-'], given);
  expect(await adopt('other', '--yes')).toMatchObject({ exit: 2, asked: [] });
  const unconfirmed = await adopt('api');
  expect(unconfirmed.asked.map(({ body }) => body)).toEqual([{ ...tokens, dryRun: true }]);
  expect(unconfirmed.stderr).toContain('2 of 3 hosts: a, b\n  not confirmed by: c');
  const { exit, asked, stdout } = await adopt('api', '--yes');
  expect([exit, asked[1]?.body, stdout]).toEqual([0, { ...tokens, dryRun: false }, 'Version 2 of api is current.\n']);
});

describe('rollcall secret import', () => {
  it.each([value, `${value}\n`, `${value}\r\n`, `${value} \t\n`])('trims trailing whitespace: %j', async (text) => {
    const { asked, exit } = await transcript([...words, '-'], { answers, stdin: text });
    expect(exit).toBe(0);
    expect(asked[0]?.body).toEqual({ name: 'master', value: encoded });
    const fromFile = await transcript([...words, '/m'], { answers, files: { '/m': { text } } });
    expect(fromFile.asked[0]?.body).toEqual({ name: 'master', value: encoded });
  });

  it('sends the fleet’s derivation scheme', async () => {
    const more = ['--scheme', 'hmac-sha256', '--info', 'heartbeat=node-heartbeat', '--info', 'command=a=b'];
    const { asked } = await transcript([...words, '-', ...more], { answers, stdin: value });
    expect(asked[0]?.body).toEqual({
      name: 'master',
      value: encoded,
      scheme: { name: 'hmac-sha256', info: { heartbeat: 'node-heartbeat', command: 'a=b' } },
    });
    const plain = await transcript([...words, '-', '--scheme', 'hkdf'], { answers, stdin: value });
    expect(plain.asked[0]?.body).toMatchObject({ scheme: { name: 'hkdf' } });
  });

  it.each([
    [['--scheme', 'hmac-sha256'], 'usage'],
    [['--info', 'heartbeat=x'], 'usage'],
    [['--scheme', 'hmac-sha256', '--info', 'heartbeat=x', '--info', 'command=x'], 'usage'],
    [['--scheme', 'hmac-sha256', '--info', 'heartbeat=x', '--info', 'heartbeat=y'], 'usage'],
    [['--scheme', 'hmac-sha256', '--info', 'heartbeat'], 'malformed_secret_name'],
    [['--scheme', 'hmac-sha256', '--info', 'Heart Heartbeat=x'], 'malformed_secret_name'],
  ])('refuses %j before it reads anything', async (more, code) => {
    const run = await transcript([...words, '-', ...more, '--json'], { answers, stdin: value });
    expect(run).toMatchObject({ exit: 2, json: { error: { code } }, asked: [] });
  });

  it.each([
    ['hunter2', 'weak_secret'],
    ['', 'weak_secret'],
  ])('refuses %j, and does not print it', async (text, code) => {
    const run = await transcript([...words, '-', '--json'], { answers, stdin: text });
    expect(run).toMatchObject({ exit: 2, json: { error: { code } }, asked: [] });
    if (text !== '') expect(`${run.stdout}${run.stderr}`).not.toContain(text);
  });

  describe('of a shared token', () => {
    const token = 'a-shared-token-of-an-older-fleet';
    const files = { '/env': { text: `# the fleet\r\nPORT=80\r\nexport NODE_TOKEN="${token}"\r\n` } };
    const run = (...more: readonly string[]) => transcript(['secret', 'import', 'fleet', ...more], { answers, files });
    const command = 'rollcall secret import fleet --env-file /env --variable NODE_TOKEN';

    it('reads a variable of an environment file', async () => {
      const { asked, exit } = await run('--env-file', '/env', '--variable', 'NODE_TOKEN');
      expect(exit).toBe(0);
      expect(asked[0]?.body).toMatchObject({ name: 'fleet', value: encodeBase64url(new TextEncoder().encode(token)) });
    });

    it.each([
      [['--env-file', '/env'], 'PORT, NODE_TOKEN'],
      [['--env-file', '/env', '--variable', 'TOKEN'], 'no variable TOKEN'],
      [['--file', '/env'], 'looks like an environment file'],
    ])('suggests the next command after an import with %j', async (more, reason) => {
      const { stderr, stdout, exit, asked } = await run(...more);
      expect([exit, asked]).toEqual([2, []]);
      expect(stderr).toContain(reason);
      expect(stderr.replaceAll(/\s+/g, ' ')).toContain(command);
      expect(`${stdout}${stderr}`).not.toContain(token);
    });

    it.each([[[]], [['--file', '/env', '--env-file', '/env']], [['--file', '/env', '--variable', 'NODE_TOKEN']]])(
      'refuses %j',
      async (more) => {
        expect(await run(...more)).toMatchObject({ exit: 2, asked: [] });
      },
    );
  });

  it.each([
    ['ENOENT', 'no such file'],
    ['EACCES', 'permission denied'],
    ['EISDIR', 'it is a directory'],
    ['EFBIG', 'more than 65536 bytes'],
    ['EIO', 'system error EIO'],
  ])('says why a file cannot be read: %s', async (error, reason) => {
    const run = await transcript([...words, '/m'], { answers, files: { '/m': { error } } });
    expect(run).toMatchObject({ exit: 2, asked: [] });
    expect(run.stderr).toContain('file_unreadable');
    expect(run.stderr).toContain(reason);
    expect(run.stderr).toContain('/m');
  });

  it('limits the size of standard input', async () => {
    const run = await transcript([...words, '-', '--json'], { answers, stdin: 'x'.repeat(65_537) });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'file_unreadable' } }, asked: [] });
  });

  it('refuses to read a secret from a terminal', async () => {
    const run = await transcript([...words, '-', '--json'], { answers, stdin: value, terminal: [] });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'usage' } }, asked: [] });
  });

  it('warns if other users can read the file', async () => {
    const run = await transcript([...words, '/m'], { answers, files: { '/m': { text: value, mode: 0o644 } } });
    expect(run.exit).toBe(0);
    expect(run.stderr).toContain('other users can read /m');
    for (const mode of [0o600, 0o640])
      expect((await transcript([...words, '/m'], { answers, files: { '/m': { text: value, mode } } })).stderr).toBe('');
  });

  it('rejects a value passed as an argument without echoing it', async () => {
    const run = await transcript(['secret', 'import', 'master', value], { answers });
    expect(run).toMatchObject({ exit: 2, asked: [] });
    expect(`${run.stdout}${run.stderr}`).not.toContain(value);
  });
});

describe('rollcall secret create and list', () => {
  it('creates the master key without receiving its value', async () => {
    const { asked, stdout } = await transcript(['secret', 'create', 'master'], { answers });
    expect(asked[0]?.body).toEqual({ name: 'master' });
    expect(stdout).toBe('Created master: version 4, scheme hkdf.\n');
  });

  it('lists versions by number', async () => {
    const listSummaries = { summaries: [] };
    const { stdout } = await transcript(['secret', 'list'], {
      answers: { listSummaries, listSecrets: { secrets: [secret] } },
    });
    expect(stdout).toMatch(/master +3 +hkdf +previous +104 d ago +2026-12-05T12:00:00Z \(in 6 d\)\n/);
    expect(stdout).not.toContain('latest');
    expect(
      (await transcript(['secret', 'list'], { answers: { listSummaries, listSecrets: { secrets: [] } } })).stdout,
    ).toContain('secret import NAME');
  });
});

describe('a disabled version of a shared token', () => {
  const disabled = {
    version: 1,
    scheme: 'token',
    state: 'disabled',
    createdAt: at(-9_000_000),
    verifyUntil: null,
  } as const;
  const token = {
    ...secret,
    name: 'shared-token',
    usedBy: ['all'],
    versions: [
      { ...disabled, destroyAt: at(20 * 86_400) },
      { ...disabled, version: 2, state: 'current' as const },
    ],
    refusedCallers: [
      {
        version: 1,
        verifier: 'replica:local',
        address: '10.0.4.7',
        userAgent: 'nightly-report/1',
        host: null,
        count: 3,
        since: at(-3_600),
        lastAt: at(-60),
      },
    ],
  };
  const enabled = { ...token, versions: [{ ...disabled, state: 'enabled' as const, verifyUntil: at(86_400) }] };
  const answers = { showSecret: token, enableVersion: enabled, disableVersion: token, destroyVersion: token };
  const about = (verb: string, ...more: readonly string[]) => [
    'secret',
    verb,
    'shared-token',
    '--version',
    '1',
    ...more,
  ];

  it('is shown with its destruction time and rejected callers', async () => {
    const { stdout } = await transcript(['secret', 'show', 'shared-token'], { answers });
    expect(stdout).toMatch(/disabled +version 1, will be destroyed at 2026-12-19T12:00:00Z \(in 20 d\)/);
    expect(stdout).toContain('nightly-report/1 at 10.0.4.7 was refused 3 times since 2026-11-29T11:00:00Z');
    expect(stdout).toContain('rollcall secret enable shared-token --version 1 --for 24h');
    const { stdout: table } = await transcript(['secret', 'versions', 'shared-token'], { answers });
    expect(table).toMatch(/shared-token +1 +token +disabled +104 d ago +in 20 d/);
  });

  it('can be enabled temporarily', async () => {
    const { asked, stdout, exit } = await transcript(about('enable', '--for', '24h'), { answers });
    expect([exit, asked[1]?.body]).toEqual([0, { version: 1, forMs: 86_400_000 }]);
    expect(stdout).toContain('accepts version 1 until 2026-11-30T12:00:00Z (in 24 h)');
    expect(stdout).toContain('rollcall secret disable shared-token --version 1');
    expect((await transcript(about('enable'), { answers })).exit).toBe(2);
  });

  it('is disabled again with one command, and destroyed or deleted only with a confirmation', async () => {
    expect(
      (await transcript(about('disable'), { answers: { ...answers, showSecret: secret } })).asked[1]?.body,
    ).toEqual({ version: 1 });
    expect(await transcript(about('destroy'), { answers })).toMatchObject({ exit: 2, asked: [] });
    expect((await transcript(about('destroy', '--yes'), { answers })).asked[0]?.body).toEqual({ version: 1 });
    const deleting = { answers: { deleteSecret: { name: 'shared-token' } } };
    expect(await transcript(['secret', 'delete', 'shared-token'], deleting)).toMatchObject({ exit: 2, asked: [] });
    expect((await transcript(['secret', 'delete', 'shared-token', '--yes'], deleting)).exit).toBe(0);
  });
});

describe('a shared token', () => {
  const token = { ...secret, name: 'shared-token', usedBy: ['all', 'caller:deploy'], weak: false };
  const tokenAnswers = { createSecret: token, showSecret: token, changeParticipants: token };
  const words = ['secret', 'import', 'shared-token', '--file', '-'];
  const text = 'a-token-of-twenty-two-characters';

  it('is imported unchanged, with its users', async () => {
    const run = await transcript([...words, '--used-by', 'all', 'caller:deploy'], {
      answers: tokenAnswers,
      stdin: `${text}\n`,
    });
    expect(run.asked[0]?.body).toEqual({
      name: 'shared-token',
      value: encodeBase64url(new TextEncoder().encode(text)),
      usedBy: ['all', 'caller:deploy'],
    });
    expect(`${run.stdout}${run.stderr}`).not.toContain(text);
  });

  it.each([
    [['--scheme', 'hkdf'], text, 'usage'],
    [['--used-by', 'no/t'], text, 'malformed_participant'],
    [[], `${text}\n${text}`, 'malformed_file'],
    [[], '', 'malformed_file'],
    [[], 'gr\u00fcn-gr\u00fcn-gr\u00fcn-gr\u00fcn-gr\u00fcn', 'malformed_file'],
  ])('is refused before it is sent: %j %j', async (more, stdin, code) => {
    const run = await transcript([...words, ...more, '--json'], { answers: tokenAnswers, stdin });
    expect(run).toMatchObject({ exit: 2, json: { error: { code } }, asked: [] });
  });

  it.each(['two words here and more than 22', ''])('explains the file format when given %j', async (text) => {
    const run = await transcript(['secret', 'import', 'api', '--file', '-', '--json'], { answers, stdin: text });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'malformed_file' } }, asked: [] });
    expect(run.json).toMatchObject({ error: { hint: expect.stringContaining('one token on one line') } });
  });

  it('is used by all hosts, unless others are named', async () => {
    const answers = { createSecret: { ...secret, name: 'api', usedBy: ['all'] } };
    const { asked, stdout } = await transcript(['secret', 'create', 'api'], { answers });
    expect(asked[0]?.body).toEqual({ name: 'api', usedBy: ['all'] });
    expect(stdout).toContain('Used by all.');
    const named = await transcript(['secret', 'create', 'api', '--used-by', 'web-1'], { answers });
    expect(named.asked[0]?.body).toEqual({ name: 'api', usedBy: ['web-1'] });
  });

  it('suggests caller:NAME for an unknown host', async () => {
    const refusal = { status: 404, code: 'host_unknown', details: { host: 'deploy' } };
    const answers = { changeParticipants: { refusal }, createSecret: { refusal } };
    for (const words of [
      ['secret', 'assign', 'api', 'deploy'],
      ['secret', 'create', 'api', '--used-by', 'deploy'],
    ]) {
      const run = await transcript([...words, '--json'], { answers });
      expect(run).toMatchObject({ exit: 1, json: { error: { code: 'host_unknown', details: { host: 'deploy' } } } });
      expect(run.json).toMatchObject({ error: { hint: expect.stringContaining('caller:NAME') } });
    }
  });

  it('shows its users, and can be assigned and unassigned', async () => {
    const shown = await transcript(['secret', 'show', 'shared-token'], { answers: tokenAnswers });
    expect(shown.stdout).toMatch(/used by +all, caller:deploy\n/);
    const held = await transcript(['secret', 'assign', 'shared-token', 'agent-7', 'caller:cron'], {
      answers: tokenAnswers,
    });
    expect(held.asked[0]?.body).toEqual({ add: ['agent-7', 'caller:cron'] });
    const released = await transcript(['secret', 'unassign', 'shared-token', 'agent-7'], { answers: tokenAnswers });
    expect(released.asked[0]?.body).toEqual({ remove: ['agent-7'] });
  });
});
