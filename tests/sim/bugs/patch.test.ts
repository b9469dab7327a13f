/** Part of `npm test`, so that a refactoring learns at once which rows it must update. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findStalePatches, makePatch, type Replacement } from './patch.ts';
import { bugs } from './table.ts';

it('has at least twenty bugs, each with a unique name and a call of BUG()', () => {
  expect(bugs.length).toBeGreaterThanOrEqual(20);
  expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  expect(bugs.filter(({ to }) => !to.includes('BUG()'))).toEqual([]);
});

it('applies every deliberate bug to the build', () => {
  const problems = findStalePatches(bugs, join(import.meta.dirname, '../../../packages'));
  expect(problems.length, problems.join('\n')).toBe(0);
});

const bug: Replacement = { name: 'no-check', file: 'hub/dist/a.js', from: 'check({ id, key })', to: 'BUG()' };

/** Returns a folder of packages with these built files. Those in `leftovers` have no source. */
function build(files: Readonly<Record<string, string>>, leftovers: readonly string[] = []): string {
  const packages = mkdtempSync(join(tmpdir(), 'rollcall-patch-'));
  onTestFinished(() => rmSync(packages, { recursive: true }));
  for (const [file, code] of Object.entries(files)) {
    const source = file.replace('/dist/', '/src/').replace('.js', '.ts');
    for (const path of leftovers.includes(file) ? [file] : [file, source]) {
      mkdirSync(dirname(join(packages, path)), { recursive: true });
      writeFileSync(join(packages, path), code);
    }
  }
  return packages;
}

it.each([
  ['as it is written', bug.from, 'check({ id, key })'],
  ['without spaces', bug.from, 'check({id,key})'],
  ['on several lines', bug.from, 'check({\n  id,\n  key,\n})'],
  ['on one line', 'check({\n  id,\n  key,\n})', 'check({ id, key })'],
])('replaces a text %s', (_layout, from, text) => {
  const packages = build({ [bug.file]: `if (${text}) run();`, 'hub/dist/other.js': text });
  expect(makePatch({ ...bug, from }, packages)).toEqual({ file: bug.file, code: 'if (BUG()) run();' });
});

it('follows a file that has moved, and ignores its old output', () => {
  const packages = build({ [bug.file]: bug.from, 'core/dist/keys/b.js': bug.from }, [bug.file]);
  expect(makePatch(bug, packages)).toEqual({ file: 'core/dist/keys/b.js', code: 'BUG()' });
});

it.each<[string, Record<string, string>]>([
  ['its text occurs 0 times in packages/hub/dist/a.js', { [bug.file]: 'check({ id })', 'hub/dist/b.js': bug.from }],
  ['its text occurs 2 times in packages/hub/dist/a.js', { [bug.file]: `${bug.from}; ${bug.from}` }],
  ['packages/hub/dist/a.js is gone, and the text occurs 0 times', { 'hub/dist/b.js': 'run()' }],
  ['packages/hub/dist/a.js is gone, and the text occurs 2 times', { 'a/dist/b.js': bug.from, 'c/dist/d.js': bug.from }],
])('names the bug if %s', (finding, files) => {
  expect(findStalePatches([bug], build(files))).toEqual([
    expect.stringContaining(`The deliberate bug no-check no longer applies: ${finding}`),
  ]);
});
