import { expect, it } from 'vitest';
import { done, switching } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { type Given, transcript } from '../../fixtures/transcript.fixture.ts';

const row = { name: 'app', versions: [] };
const files = { env: { text: `FERNET_KEY=${'Zx9'.repeat(14)}A=\n` } };
const IMPORT = 'secret import app --env-file env --variable FERNET_KEY';
const run = (line: string, given: Given) => transcript(line.split(' '), { files, ...given });

it.each<[string, Answers, RegExp]>([
  [IMPORT, { createSecret: { ...row, likelyUse: 'encrypts' } }, /unreadable/],
  ['rotation start app', { startRotation: { ...switching, likelyUse: 'signs' } }, /log\susers\sout/],
  ['rotation start app', { startRotation: { ...switching, expires: 'unknown' } }, /--expires/],
  [
    'secret delete app --yes',
    { previewChange: { dependents: [], neededByData: 'app' }, deleteSecret: { name: 'app' } },
    /unreadable/,
  ],
])('%s warns a quiet script, and succeeds', async (line, answers, warning) => {
  expect(await run(`${line} --json --quiet`, { answers })).toMatchObject({
    exit: 0,
    stderr: expect.stringMatching(warning),
  });
});

it('asks for the use of a likely key on a terminal', async () => {
  const signs = { use: 'signs', lifetime: '14d' } as const;
  const answers = { createSecret: { ...row, ...signs } };
  expect(await run(IMPORT, { answers, terminal: ['2', '14d'] })).toMatchObject({ exit: 0, asked: [{ body: signs }] });
  expect(await run(IMPORT, { answers, terminal: ['yes'] })).toMatchObject({ exit: 2, asked: [] });
  expect((await run(IMPORT, { answers, terminal: [''] })).asked[0]?.body).not.toHaveProperty('use');
});

it('fails if an older hub ignores the use', async () => {
  expect((await run(`${IMPORT} --use fixed`, { answers: { createSecret: row } })).stderr).toContain(
    'declaration_ignored',
  );
  expect((await run(`${IMPORT} --use fixed`, { answers: { createSecret: { ...row, use: 'fixed' } } })).exit).toBe(0);
});

it('asks before the hub may destroy old versions', async () => {
  const refusal = { status: 409, code: 'declaration_unconfirmed', details: { versions: ['1'] } };
  const answers: Answers = {
    declareSecret: ({ body }) => ('destroysOldVersions' in (body as object) ? row : { refusal }),
  };
  expect((await run('secret declare app --use sent', { answers })).stderr).toContain('confirmation_required');
  expect((await run('secret declare app --use sent --yes', { answers })).exit).toBe(0);
});

it('confirms a revocation, and fails if an older hub ignores it', async () => {
  const line = 'secret declare app --revoked 1';
  const answers: Answers = { declareSecret: { ...row, oldValues: [{ version: 1, state: 'revoked' }] } };
  expect(await run(line, { answers })).toMatchObject({ exit: 0, asked: [{ body: { revoked: 1 } }] });
  expect((await run(line, { answers: { declareSecret: row } })).exit).toBe(2);
  expect(await run('secret declare app --revoked old', { answers })).toMatchObject({ exit: 2, asked: [] });
});

it.each([
  [{ likelyUse: 'encrypts' as const }, true],
  [{}, false],
])('warns before it asks to roll back a finished rotation of %j: %s', async (likely, warns) => {
  const actions = { advance: false, pause: false, rollBack: true };
  const answers = { showRotation: { ...done, actions }, showSecret: { ...row, ...likely } };
  const run = await transcript(['rotation', 'rollback', 'app', '--reason', 'test'], { answers, terminal: ['n'] });
  expect(run.asked.map(({ route }) => route)).toEqual(['showRotation', 'showSecret']);
  expect(/unreadable/.test(run.stderr)).toBe(warns);
});
