/**
 * Runs the commands of every Markdown page against real processes, and compares their output with the page.
 * `ROLLCALL_WRITE_DOCS=1` updates the pages instead.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { repositoryFiles } from '../repo/source-tree.ts';
import { root } from './harness/child.ts';
import { createDocumentWorld } from './harness/document-world.ts';
import { type Block, findHiddenSteps, readBlocks, readTestedBy } from './harness/documents.ts';
import { follow, isWriting } from './harness/follow-page.ts';

const pages = repositoryFiles().filter(({ path }) => path.endsWith('.md'));
const withCommands = pages.filter(({ text }) => readBlocks(text).some(isRun));
const testedElsewhere = withCommands.flatMap(({ path, text }) => {
  const by = readTestedBy(text);
  return by === undefined ? [] : [{ path, by }];
});
const testedHere = withCommands.filter(({ text }) => readTestedBy(text) === undefined).map(({ path }) => path);

test.each(testedHere)('%s does what it says', { timeout: 300_000 }, async (path) => {
  await follow(join(root, path), isWriting);
});

test.each(testedElsewhere)('$path is read by $by', ({ path, by }) => {
  expect(read(by)).toContain(path);
});

test('only the blocks that need nodejs.org or a container engine are skipped', () => {
  const skipped = pages.flatMap(({ path, text }) =>
    readBlocks(text).flatMap(({ notRun }) => (notRun === undefined ? [] : [path])),
  );
  expect(skipped).toEqual([
    ...Array(3).fill('docs/contributing/release.md'),
    'docs/operations/install.md',
    'docs/operations/kubernetes.md',
  ]);
});

test('no page has a shell block that the tests overlook', () => {
  const overlooked = pages.filter(({ text }) => {
    const fences = text.match(/(?:```|~~~) *(?:sh|bash|zsh|shell|console)\b/g) ?? [];
    return fences.length !== readBlocks(text).filter(({ steps }) => steps.length > 0).length;
  });
  expect(overlooked.map(({ path }) => path)).toEqual([]);
});

describe('steps that only the test performs', () => {
  test.each(withCommands)('$path has none', ({ text }) => {
    expect(findHiddenSteps(text)).toEqual([]);
  });

  test.each([
    ['hub web-1', 'Start a [sandbox](sandbox.md).', 'Start a [sandbox](sandbox.md) with `web-1`.'],
    ['stop ./web-1', '`web-1` is offline.', 'Stop `web-1`.'],
    ['with --quiet-window 8s', 'Start the hub.', 'The test adds `--quiet-window 8s`.'],
    ['file ./a.yaml', 'An example:', 'Save this as `./a.yaml`:'],
  ])('are detected: %s', (mark, hidden, stated) => {
    expect(findHiddenSteps(`${hidden}\n\n<!-- run: ${mark} -->`)).toHaveLength(1);
    expect(findHiddenSteps(`${stated}\n\n<!-- run: ${mark} -->`)).toEqual([]);
  });
});

describe('a document that is wrong', () => {
  test.each([
    ['an unknown noun', '```sh\nrollcall hosts list\n```'],
    ['an unknown verb', '```sh\nrollcall host frobnicate\n```'],
    ['an unknown flag', '```sh\nrollcall host list --nonsense\n```'],
    ['another exit code', '<!-- run: exit 3 -->\n```sh\nrollcall --version\n```'],
    ['a command that fails before the last', '```sh\nrollcall nothing\nrollcall --version\n```'],
    ['another output', '```sh\nrollcall --version\n```\n\n```text\nv0.1\n```'],
    ['another output inside a list', '1. Run:\n\n   ```sh\n   echo a\n   ```\n\n   ```text\n   b\n   ```'],
    ['an unknown mark', '<!-- run: perhaps -->\n```sh\nrollcall --version\n```'],
    ['an undefined placeholder', '```sh\nrollcall pin show FULL\n```'],
  ])('is caught: %s', async (_what, text) => {
    await expect(followText(text)).rejects.toThrow();
  });

  test.each([
    ['with matching output', '```sh\nrollcall --version\n```\n\n```text\n0.5.0\n```'],
    ['inside a list', '1. Run:\n\n   ```sh\n   echo a\n   ```\n\n   ```text\n   a\n   ```'],
    ['with an exit code', '<!-- run: exit 2 -->\n```sh\nrollcall --version > /dev/null\nrollcall hosts\n```'],
    ['with an exported variable', '```sh\nexport X=1\n```\n\n```sh\ntest "$X" = 1\n```'],
  ])('and its control passes: %s', async (_what, text) => {
    await followText(text);
  });
});

test('the hub serves docs/reference/openapi.json', async () => {
  const world = await createDocumentWorld();
  try {
    await world.run(readBlocks('<!-- run: hub -->\n```sh\nrollcall hub status\n```')[0] as Block);
    const served = await get(join(world.dir, 'hub/operator.sock'), '/v1/openapi.json');
    expect(JSON.parse(served)).toEqual(JSON.parse(read('docs/reference/openapi.json')));
  } finally {
    await world.close();
  }
});

async function followText(text: string): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rc-page-'));
  try {
    writeFileSync(join(dir, 'page.md'), text);
    await follow(join(dir, 'page.md'), false);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function isRun({ steps, notRun }: Block): boolean {
  return steps.length > 0 && notRun === undefined;
}

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

function get(socketPath: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, path }, (response) => {
      let body = '';
      response.on('data', (chunk: Buffer) => {
        body += chunk;
      });
      response.on('end', () => resolve(body));
    });
    sent.once('error', reject);
    sent.end();
  });
}
