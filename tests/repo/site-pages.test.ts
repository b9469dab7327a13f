/** The input of the documentation site. tests/e2e/site.test.ts builds the site and uses it in a browser. */
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Item, readNavigation } from '../../scripts/site/navigation.ts';
import { collectPages, sitePath } from '../../scripts/site/pages.ts';
import { root } from './source-tree.ts';

it('the navigation has every page (fix: list it in docs/README.md)', () => {
  expect(findUnlisted(root)).toEqual([]);
});

it('detects a page that the navigation lacks', () => {
  const dir = createRepository({
    'docs/README.md': '## One\n\n- [A](a.md), unlike [B](b.md)\n\n| [C](c/README.md) | more |',
    'docs/a.md': '# A',
    'docs/b.md': '# B',
    'docs/c/README.md': '# C',
    'docs/c/d.md': '# D',
  });
  expect(findUnlisted(dir)).toEqual(['docs/b.md']);
});

it('nests a subheading in its group', () => {
  const dir = createRepository({ 'docs/README.md': '## One\n\n- [A](a.md)\n\n### Two\n\n- [B](b.md)' });
  expect(readNavigation(dir)).toMatchObject([
    { text: 'One', items: [{ link: '/a.md' }, { text: 'Two', collapsed: true, items: [{ link: '/b.md' }] }] },
  ]);
});

it('every entry of the navigation is part of the site', () => {
  const pages = collectPages(root);
  expect(linksOf(readNavigation(root)).filter((link) => !pages.has(link) && !pages.has(`public/${link}`))).toEqual([]);
});

it('adds linked files and directories, and leaves code alone', () => {
  const pages = collectPages(
    createRepository({
      'docs/guides/a.md': '[s](../../SECURITY.md#top) [go](../../go) `[x](y)` [web](https://example.org)',
      'SECURITY.md': '[a](docs/guides/a.md)',
      'go/main.go': 'calls[0](x)\n',
      'unlinked.txt': '',
    }),
  );
  expect(Object.fromEntries(pages)).toEqual({
    'guides/a.md':
      '[s](./../repository/SECURITY.md#top) [go](./../repository/go.md) `[x](y)` [web](https://example.org)',
    'repository/SECURITY.md': '[a](./../guides/a.md)',
    'repository/go.md': expect.stringContaining('[main.go](./go/main.go.md)'),
    'repository/go/main.go.md': expect.stringContaining('````go\ncalls[0](x)\n````'),
  });
});

it('refuses a link to a missing file', () => {
  expect(() => collectPages(createRepository({ 'docs/a.md': '[b](../b.go)' }))).toThrow('docs/a.md links to ../b.go');
});

function findUnlisted(dir: string): readonly string[] {
  const links = ['README.md', ...linksOf(readNavigation(dir))];
  return globSync('docs/**/*.md', { cwd: dir }).filter((path) => !links.includes(sitePath(path)));
}

function linksOf(items: readonly Item[]): readonly string[] {
  return items.flatMap(({ link, items: below = [] }) => [
    ...(link === undefined ? [] : [link.slice(1)]),
    ...linksOf(below),
  ]);
}

function createRepository(files: Readonly<Record<string, string>>): string {
  const dir = mkdtempSync(join(tmpdir(), 'rc-site-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
  return dir;
}
