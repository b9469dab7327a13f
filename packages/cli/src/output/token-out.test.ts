import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { HOST_TOKEN, OPERATOR_TOKEN, TOKEN } from '../fixtures/answers.fixture.ts';
import type { Answers } from '../fixtures/fake-operator.fixture.ts';
import { at, transcript } from '../fixtures/transcript.fixture.ts';

const added = { host: 'web-1', incarnation: 1, token: TOKEN, expiresAt: at(60) };
const operator = { name: 'ada', role: 'admin', token: OPERATOR_TOKEN } as const;
const issued: Answers = {
  addHost: added,
  rejoinHost: added,
  issueJoinToken: { token: TOKEN, expiresAt: at(60), invited: 1, joined: [] },
  issueHostToken: { host: 'web-1', incarnation: 1, id: '00d1e2f3', token: HOST_TOKEN },
  addOperator: operator,
  rotateOperatorToken: operator,
};

let file: string;
beforeEach(() => {
  file = join(mkdtempSync(join(tmpdir(), 'rollcall-token-')), 'token');
});
afterEach(() => rmSync(dirname(file), { recursive: true }));

const run = (line: string, answers = issued) => transcript([...line.split(' '), '--token-out', file], { answers });

it.each([
  ['host add web-1', TOKEN],
  ['host add web-1 --json', TOKEN],
  ['host rejoin web-1', TOKEN],
  ['host join-token --hosts web-1', TOKEN],
  ['host token web-1', HOST_TOKEN],
  ['operator add ada --role admin', OPERATOR_TOKEN],
  ['operator rotate-token ada', OPERATOR_TOKEN],
])('%s writes the token only to a private file', async (line, token) => {
  const { exit, stdout, stderr } = await run(line);
  expect([exit, readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual([0, `${token}\n`, 0o600]);
  expect(stdout).toContain(file);
  expect(stdout + stderr).not.toContain(token);
});

it('creates no token if the file exists', async () => {
  writeFileSync(file, 'keep');
  expect(await run('host add web-1 --json')).toMatchObject({ asked: [], json: { error: { code: 'file_unwritable' } } });
  expect(readFileSync(file, 'utf8')).toBe('keep');
});

it('leaves no file if there is no token', async () => {
  expect(await run('host add web-1', { addHost: 'drop' })).toMatchObject({ exit: 1 });
  expect(existsSync(file)).toBe(false);
  expect(await run('host add web-1 --existing')).toMatchObject({ exit: 2, asked: [] });
  expect(existsSync(file)).toBe(false);
});
