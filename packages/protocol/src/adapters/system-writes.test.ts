/** `replaceAtomically` on the real file system. The agent's tests of its state cut the power at each step. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { utf8 } from '@rollcall/core/bytes';
import { type FileWrites, type Replacement, replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemWrites } from './system-writes.ts';

let directory: string;
let path: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-replace-'));
  path = join(directory, 'file');
  writeFileSync(path, 'old');
});
afterEach(() => rmSync(directory, { recursive: true }));

const contents = (): Record<string, string> =>
  Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]));

async function* pieces(...parts: readonly (string | Error)[]): AsyncIterable<Uint8Array> {
  for (const part of parts) yield typeof part === 'string' ? utf8(part) : await Promise.reject(part);
}

it('gives the new file its whole content and its mode before the rename', async () => {
  let before: unknown;
  const isReplaced = await replaceAtomically(systemWrites, path, pieces('n', 'ew'), {
    prepare: ({ handle }) => handle.chmod(0o640),
    beforeRename: async (temporary) => {
      before = [contents(), statSync(temporary).mode & 0o777];
    },
  });
  expect(before).toEqual([{ file: 'old', 'file.tmp': 'new' }, 0o640]);
  expect([isReplaced, contents()]).toEqual([true, { file: 'new' }]);
});

it.each(['file', 'file.tmp'])('does not write through a link at %s', async (name) => {
  writeFileSync(join(directory, 'other'), 'kept');
  rmSync(path);
  symlinkSync('other', join(directory, name));
  await replaceAtomically(systemWrites, path, utf8('new'));
  expect(contents()).toEqual({ file: 'new', other: 'kept' });
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('keeps only the old file if the caller declines', async () => {
  const isReplaced = await replaceAtomically(systemWrites, path, utf8('new'), { beforeRename: async () => false });
  expect([isReplaced, contents()]).toEqual([false, { file: 'old' }]);
});

const failure = new Error('failed');
const fail = (): Promise<never> => Promise.reject(failure);

it.each<[string, readonly (string | Error)[], Replacement, Record<string, string>]>([
  ['the content', ['n', failure], {}, { file: 'old' }],
  ['prepare', ['new'], { prepare: fail }, { file: 'old' }],
  ['beforeRename', ['new'], { beforeRename: fail }, { file: 'old' }],
  ['afterRename', ['new'], { afterRename: fail }, { file: 'new' }],
  ['a write that keeps its leftover', ['n', failure], { keepsLeftover: true }, { file: 'old', 'file.tmp': 'n' }],
])('passes on a failure of %s, with a complete file in place', async (_step, parts, how, expected) => {
  await expect(replaceAtomically(systemWrites, path, pieces(...parts), how)).rejects.toBe(failure);
  expect(contents()).toEqual(expected);
});

it.each<[Replacement, string, string[]]>([
  [{}, '/a/b', ['sync file', 'rename', 'sync /a']],
  [{}, '/b', ['sync file', 'rename', 'sync /']],
  [{}, 'b', ['sync file', 'rename', 'sync .']],
  [{ sync: 'file' }, '/a/b', ['sync file', 'rename']],
  [{ sync: 'nothing' }, '/a/b', ['rename']],
])('with %j, replaces %s by %j', async (how, target, expected) => {
  const steps: string[] = [];
  const note = async (step: string): Promise<void> => void steps.push(step);
  const files: FileWrites = {
    create: async () => ({ write: async ({ length }) => length, sync: () => note('sync file'), close: async () => {} }),
    rename: () => note('rename'),
    remove: () => note('remove'),
    syncDirectory: (synced) => note(`sync ${synced}`),
  };
  await replaceAtomically(files, target, utf8('new'), how);
  expect(steps).toEqual(expected);
});
