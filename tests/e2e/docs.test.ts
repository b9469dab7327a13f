/**
 * Runs the commands in the README and the guides against real processes, and compares their output with the page.
 * `ROLLCALL_WRITE_DOCS=1` updates the pages instead.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { root } from './harness/child.ts';
import { createDocumentWorld, type DocumentWorld } from './harness/document-world.ts';
import { type Block, findHiddenSteps, readBlocks, readMentions } from './harness/documents.ts';
import { follow, isWriting, slowGuides } from './harness/follow-page.ts';

// proxies.test.ts and integrations/ test the snippets of connect-a-service.md.
const guides = readdirSync(join(root, 'docs/guides'))
  .filter((file) => file !== 'connect-a-service.md')
  .map((file) => `docs/guides/${file}`);
const documents = ['README.md', ...guides];
const fastDocuments = documents.filter((path) => !slowGuides.includes(path));

test.each(fastDocuments)('%s does what it says', { timeout: 300_000 }, async (path) => {
  await follow(join(root, path), isWriting);
});

test('no page skips a block', () => {
  const notRun = documents.flatMap((path) => readBlocks(read(path)).filter((block) => block.notRun !== undefined));
  expect(notRun).toEqual([]);
});

describe('steps that only the test performs', () => {
  test.each([...documents, 'docs/quickstart.md'])('%s has none', (path) => {
    expect(findHiddenSteps(read(path))).toEqual([]);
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
    ['an unknown mark', '<!-- run: perhaps -->\n```sh\nrollcall --version\n```'],
    ['an undefined placeholder', '```sh\nrollcall pin show FULL\n```'],
  ])('is caught: %s', async (_what, text) => {
    await expect(followText(text)).rejects.toThrow();
  });

  test.each([
    ['with matching output', '```sh\nrollcall --version\n```\n\n```text\n0.1.0\n```'],
    ['with an exit code', '<!-- run: exit 2 -->\n```sh\nrollcall --version > /dev/null\nrollcall hosts\n```'],
    ['with an exported variable', '```sh\nexport X=1\n```\n\n```sh\ntest "$X" = 1\n```'],
  ])('and its control passes: %s', async (_what, text) => {
    await followText(text);
  });
});

describe('commands mentioned in prose', () => {
  const pages = [
    ...documents,
    'SECURITY.md',
    'docs/quickstart.md',
    'docs/guides/connect-a-service.md',
    'docs/comparison.md',
    'docs/concepts/mtls.md',
    'docs/concepts/recovery.md',
    'docs/concepts/rotation.md',
    'docs/concepts/service-identities.md',
    'docs/operations/backup.md',
    'docs/operations/certificate-authority.md',
    'docs/operations/clocks.md',
    'docs/operations/hub-keys.md',
    'docs/operations/monitoring.md',
    'docs/operations/upgrade.md',
    'docs/ARCHITECTURE.md',
    'docs/INVARIANTS.md',
    'docs/contributing/development.md',
    'docs/reference/protocol.md',
  ];
  const mentions = [...new Set(pages.flatMap((path) => readMentions(read(path))))];

  test('exist, with their flags', { timeout: 120_000 }, async () => {
    const world = await createDocumentWorld();
    try {
      const help = createHelp(world);
      const wrong: string[] = [];
      for (const mention of mentions) if (!(await isKnown(help, mention))) wrong.push(mention);
      expect(wrong).toEqual([]);
      expect(await isKnown(help, 'rollcall host add agent-1 --address 10.0.0.1:7444')).toBe(true);
      expect(await isKnown(help, 'rollcall host add agent-1 --force')).toBe(false);
      expect(await isKnown(help, 'rollcall host frobnicate')).toBe(false);
    } finally {
      await world.close();
    }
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

type Help = (path: string) => Promise<string>;

/** Caches the output of `rollcall PATH --help`, which is empty for an unknown command. */
function createHelp(world: DocumentWorld): Help {
  const known = new Map<string, Promise<string>>();
  return (path) => {
    const [block] = readBlocks(`\`\`\`sh\nrollcall ${path} --help\n\`\`\``) as [Block];
    const help = known.get(path) ?? world.run(block).catch(() => '');
    known.set(path, help);
    return help;
  };
}

/** Checks a command and its flags against its help text. */
async function isKnown(help: Help, mention: string): Promise<boolean> {
  const words = mention.split(' ');
  const path = words
    .slice(1, 3)
    .filter((word) => /^[a-z][a-z-]*$/.test(word))
    .join(' ');
  const text = await help(path);
  const flags = words.filter((word) => word.startsWith('--')).map((word) => word.replace(/[=.,;].*$/, ''));
  const commandExists = path === '' || text.includes(`rollcall ${path}`);
  return commandExists && flags.every((flag) => new RegExp(`(?:^|\\s)${flag}(?:\\s|$)`, 'm').test(text));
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
