/** `secret scan --repo` on real directories and git repositories. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { digestWords } from '@rollcall/core/search';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { at, transcript } from '../fixtures/transcript.fixture.ts';

const TOKEN = 'committed/0123456789+abcdefgh';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rc-repo-'));
  write('repo/docs/readme', 'nothing');
  git('init');
  commit();
});
afterEach(() => rmSync(dir, { recursive: true }));

function write(name: string, content: string | Buffer): string {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(join(dir, name), content);
  return join(dir, name);
}

function git(...args: readonly string[]): string {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  const env = { PATH: process.env['PATH'], HOME: dir };
  return execFileSync('git', [...identity, ...args], { cwd: join(dir, 'repo'), env, stdio: 'pipe' })
    .toString()
    .trim();
}

function commit(message = 'change'): string {
  git('add', '--all');
  git('commit', '--allow-empty', '--message', message);
  return git('rev-parse', 'HEAD');
}

function commitAndRemove(): string {
  write('repo/app/old env.gz', gzipSync(`${'filler\n'.repeat(30_000)}T=${TOKEN}\n`, { level: 0 }));
  const id = commit();
  write('repo/app/old env.gz', '');
  commit();
  return id;
}

function scan(name: string, flags = ['--json'], state: 'current' | 'disabled' = 'current') {
  const key = Buffer.alloc(16);
  const words = digestWords(TOKEN, key).map((word) => ({ version: 1, ...word }));
  const versions = [{ version: 1, state, scheme: 'token', createdAt: at(-9), verifyUntil: null }];
  return transcript(['secret', 'scan', 'fleet', '--repo', join(dir, name), ...flags], {
    answers: {
      showSecret: { name: 'fleet', versions, usedBy: [], weak: false },
      tokenDigests: { key: key.toString('base64url'), words, guessable: [] },
    },
    files: { [join(dir, name)]: {} },
  });
}

it('finds a removed token in the history, and fails until its version is disabled', async () => {
  expect(await scan('repo')).toMatchObject({ exit: 0, json: { isComplete: true, covered: { commits: 1 } } });
  const id = commitAndRemove();
  const history = [{ commit: id, path: 'app/old env.gz', version: 1 }];
  git('clone', '--bare', '.', '../bare');
  for (const name of ['repo', 'repo/app', 'bare']) {
    expect(await scan(name)).toMatchObject({ exit: 3, json: { copies: [], history, isComplete: true } });
  }
  expect((await scan('repo', [])).stdout).toContain(`version 1 in history  ${id.slice(0, 12)}:app/old env.gz`);
  expect(await scan('repo', ['--json'], 'disabled')).toMatchObject({ exit: 0, json: { history } });
  expect(await scan('repo/docs')).toMatchObject({ exit: 0 });
  expect(await scan('repo', ['--no-history'])).toMatchObject({ exit: 0 });
});

it('finds a token in a message, an older stash and a remote of a nested repository', async () => {
  commit(`use ${TOKEN}`);
  commit();
  for (const text of [TOKEN, 'later']) {
    write('repo/docs/readme', text);
    git('stash');
  }
  git('remote', 'add', 'origin', `https://ci:${encodeURIComponent(TOKEN)}@example.org/repo`);
  expect((await scan('.')).json).toMatchObject({
    copies: expect.arrayContaining([{ path: join(dir, 'repo/.git/config'), version: 1 }]),
    history: expect.arrayContaining([null, 'docs/readme'].map((path) => expect.objectContaining({ path }))),
  });
});

it('follows links to files and directories', async () => {
  symlinkSync(write('a.env', TOKEN), join(dir, 'repo/a.env'));
  symlinkSync(dirname(write('shared/b.env', TOKEN)), join(dir, 'repo/shared'));
  expect((await scan('repo')).json).toMatchObject({
    copies: [{ path: `${dir}/a.env` }, { path: `${dir}/shared/b.env` }],
  });
});

it.each<readonly [string, string, () => unknown]>([
  ['a shallow clone', 'history_partial', () => git('clone', '--depth=1', `file://${dir}/repo`, '../other')],
  ['a partial clone', 'history_partial', () => git('clone', '--filter=blob:none', `file://${dir}/repo`, '../other')],
  ['a broken repository', 'history_unreadable', () => write('other/.git', 'gitdir: ../gone')],
  ['an empty directory', 'nothing_searched', () => mkdirSync(join(dir, 'other'))],
  ['a large text', 'file_too_large', () => truncateSync(write('other/dump.sql', 'x'.repeat(999)), 2 ** 31)],
])('does not call %s clean', async (_name, code, create) => {
  commitAndRemove();
  git('config', 'uploadpack.allowFilter', 'true');
  create();
  const gaps = expect.arrayContaining([expect.objectContaining({ code })]);
  const json = { isComplete: false, gaps, history: [] };
  expect(await scan('other', ['--json', '--history'])).toMatchObject({ exit: 3, json });
  expect(await scan('other')).toMatchObject({ exit: code === 'history_partial' ? 0 : 3, json });
  expect((await scan('other', [])).stdout).toMatch(/^The search is incomplete/);
});

it('fails for a copy in the part of the history that a shallow clone has', async () => {
  commitAndRemove();
  git('clone', '--depth=2', `file://${dir}/repo`, '../other');
  expect(await scan('other')).toMatchObject({ exit: 3, json: { history: [{ version: 1 }], isComplete: false } });
});

it('only lists a large executable', async () => {
  truncateSync(write('repo/provider', '\x7fELF'), 2 ** 31);
  expect(await scan('repo')).toMatchObject({ exit: 0, json: { skipped: [{ reason: 'too_large' }] } });
});

it('does not take a full clone that has lost an object for a partial one', async () => {
  expect(await scan('repo')).toMatchObject({ exit: 0 });
  const id = git('rev-parse', 'HEAD:docs/readme');
  rmSync(join(dir, 'repo/.git/objects', id.slice(0, 2), id.slice(2)));
  expect(await scan('repo')).toMatchObject({ exit: 3, json: { gaps: [{ code: 'history_unreadable' }] } });
});

it('passes without git, unless the history was asked for', async () => {
  vi.stubEnv('PATH', dir);
  onTestFinished(() => void vi.unstubAllEnvs());
  const json = { isComplete: false, gaps: [{ code: 'history_unreadable', isGitMissing: true }] };
  expect(await scan('repo')).toMatchObject({ exit: 0, json });
  expect(await scan('repo', ['--json', '--history'])).toMatchObject({ exit: 3, json });
});
