import { linkSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { assertNoForeignLinks, giveFile } from './foreign-links.ts';

it.each([
  ['a symbolic link', symlinkSync, 'target'],
  ['a symbolic link to a missing file', symlinkSync, 'missing'],
  ['a hard link', linkSync, 'target'],
])('refuses %s only in the directory of another user', (_what, link, target) => {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-links-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'hub.db');
  const owner = statSync(dir).uid;
  writeFileSync(join(dir, 'target'), '');
  assertNoForeignLinks([file, join(dir, 'target')], owner + 1);
  link(join(dir, target), file);
  expect(() => assertNoForeignLinks([file], owner + 1)).toThrow(expect.objectContaining({ code: 'file_unwritable' }));
  assertNoForeignLinks([file], owner);
});

// Skipped without root, because only root can change a file's owner.
it.runIf(process.getuid?.() === 0).each([symlinkSync, linkSync])('gives away no file through a link (%#)', (link) => {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-links-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'hub.db');
  const target = join(dir, 'target');
  const owner = { uid: 4242, gid: 4242 };
  writeFileSync(target, '');
  link(target, file);
  expect(() => giveFile(file, owner)).toThrow();
  expect(statSync(target).uid).toBe(0);
  rmSync(file);
  giveFile(target, owner);
  expect(statSync(target)).toMatchObject(owner);
});
