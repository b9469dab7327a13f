import { expect, it } from 'vitest';
import { repositoryFiles, type SourceFile } from './source-tree.ts';

/** What users read, copy or install alone. */
const FOR_USERS =
  /^(?:README|examples\/|integrations\/|deploy\/|packages\/client\/|docs\/(?!contributing\/|ARCHITECTURE))/;
const INTERNAL = /(?:@rollcall\/[a-z\d]+|packages\/\w+\/(?:src|dist))\/internal\/\w/;

function showsInternal({ path, text }: SourceFile): boolean {
  return FOR_USERS.test(path) && INTERNAL.test(text);
}

it('shows users no internal export', () => {
  expect(
    repositoryFiles()
      .filter(showsInternal)
      .map(({ path }) => path),
  ).toEqual([]);
});

it.each([
  ['examples/a/main.ts', '@rollcall/core/internal/scan', true],
  ['docs/guides/a.md', '@rollcall/x509/internal/names', true],
  ['integrations/typescript/a.ts', '../../packages/core/src/internal/scan.ts', true],
  ['examples/a/main.ts', '@rollcall/core/errors', false],
  ['packages/hub/src/a.ts', '@rollcall/core/internal/scan', false],
])('judges %s importing %s', (path, specifier, isReported) => {
  expect(showsInternal({ path, text: `import { a } from '${specifier}';` })).toBe(isReported);
});
