/** Relative links in Markdown files lead to existing files and headings. */
import { posix } from 'node:path';
import { expect, it } from 'vitest';
import { repositoryFiles, type SourceFile } from './source-tree.ts';

const files = repositoryFiles();

it('finds no broken link in the repository', () => {
  expect(findBrokenLinks(files)).toEqual([]);
});

it('finds every source path that the architecture names', () => {
  const page = files.find(({ path }) => path === 'docs/ARCHITECTURE.md')?.text ?? '';
  const named = [...page.matchAll(/`(agent|cli|core|hub|platforms|protocol|run|x509)\/([^`]+)`/g)].map(
    ([, name, rest]) => `packages/${name}/src/${rest}`,
  );
  expect(named.length).toBeGreaterThan(30);
  expect(named.filter((one) => !files.some(({ path }) => `${path}/`.startsWith(`${one}/`)))).toEqual([]);
});

it.each([
  ['[x](b.md)', 0],
  ['[x](../docs)', 0],
  ['[x](b.md#72-the-hubs-key)', 0],
  ['# Top\n[x](#top)', 0],
  ['[x](https://example.org/c.md)', 0],
  ['```\n[x](c.md)\n```', 0],
  ['[x](c.md)', 1],
  ['[two\nlines](../b.md)', 1],
  ['[x](#top)', 1],
  ['[x](b.md#comment)', 1],
])('%j has %i broken links', (text, count) => {
  const target = { path: 'docs/b.md', text: "## 7.2 The hub's `key`\n```sh\n# comment\n```" };
  expect(findBrokenLinks([{ path: 'docs/a.md', text }, target])).toHaveLength(count);
});

function findBrokenLinks(all: readonly SourceFile[]): readonly string[] {
  const exists = (from: string, link: string): boolean => {
    const [relative = '', anchor] = link.split('#');
    const target = relative === '' ? from : posix.join(posix.dirname(from), relative, '.');
    const file = all.find(({ path }) => path === target || path.startsWith(`${target}/`));
    return file !== undefined && (anchor === undefined || readAnchors(file.text).includes(anchor));
  };
  return all
    .filter(({ path }) => path.endsWith('.md'))
    .flatMap(({ path, text }) =>
      readLinks(text)
        .filter((link) => !exists(path, link))
        .map((link) => `${path}: ${link}`),
    );
}

function readLinks(text: string): readonly string[] {
  return [...withoutCodeBlocks(text).matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g)].map(([, link = '']) => link);
}

/** The anchors that GitHub generates for headings. */
function readAnchors(text: string): readonly string[] {
  return [...withoutCodeBlocks(text).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

function withoutCodeBlocks(text: string): string {
  return text.replaceAll(/^```[^\n]*\n[\s\S]*?^```$/gm, '');
}
