/** Checks the documentation against the command tree. tests/e2e/docs.main.test.ts runs the commands in `sh` blocks. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Route, routes } from '@rollcall/protocol';
import type { Command, Option } from 'commander';
import { expect, it } from 'vitest';
import { commandRoutes, describeRole } from './command-roles.ts';
import { describeProgram, renderCommands } from './reference.ts';

const root = join(import.meta.dirname, '../../../..');
const program = await describeProgram();

it('docs/reference/commands.md is up to date (fix: npm run docs)', async () => {
  expect(read('docs/reference/commands.md')).toBe(await renderCommands());
});

it.each([
  ['host list', '`viewer`'],
  ['secret scan', '`operator`'],
  ['secret verifier', '`viewer` to list, `admin` to change'],
  ['release sign', 'none; it runs locally'],
])('names the role of %s', (command, role) => {
  expect(describeRole(command)).toBe(role);
});

it('the roles cover every route that commands call and a viewer may not', () => {
  const source = globSync('packages/cli/src/commands/**/*.ts', { cwd: root, exclude: ['**/*.test.ts'] }).map(read);
  const listed: readonly string[] = Object.values(commandRoutes).flat();
  const missing = Object.entries<Route>(routes)
    .filter(([name, { auth }]) => auth !== 'viewer' && !listed.includes(name))
    .filter(([name]) => source.some((text) => new RegExp(`\\broutes\\.${name}\\b`).test(text)));
  expect(missing.map(([name]) => name)).toEqual([]);
});

it('every command on every page exists, with its options', () => {
  // The changelog also names commands that no longer exist.
  const pages = globSync(['*.md', '{docs,deploy,examples,integrations}/**/*.md'], {
    cwd: root,
    exclude: ['CHANGELOG.md'],
  });
  expect(pages.flatMap((page) => readCommands(read(page))).length).toBeGreaterThan(500);
  expect(pages.flatMap((page) => findProblems(read(page)).map((problem) => `${page}: ${problem}`))).toEqual([]);
});

it.each([
  ['`rollcall hosts list`', '`rollcall host list`'],
  ['`rollcall host\nfly`', '`rollcall host\nlist`'],
  ['`rollcall host add a --force`', '`rollcall host add a --address 10.0.0.1:7444 --json`'],
  ['`rollcall host add a b`', '`rollcall host add a > b`'],
  ['`rollcall operator add a --role boss`', '`rollcall operator add a --role ROLE`'],
  ['`rotation advance --after observe`', '`rotation advance --from observe`'],
  ['```text\nrollcall hub init \\\n  --force\n```', '```text\nrollcall hub init \\\n  --dir a # --force\n```'],
  ['```sh\nx=$(rollcall host fly)\n```', '```sh\nx=$(rollcall host list | wc --lines)\n```'],
])('detects %j', (wrong, right) => {
  expect(findProblems(wrong)).toHaveLength(1);
  expect(findProblems(right)).toEqual([]);
});

function findProblems(page: string): readonly string[] {
  return readCommands(page).flatMap((line) => {
    const problem = findProblem(program, toWords(line));
    return problem === undefined ? [] : [`${line}: ${problem}`];
  });
}

/** Returns what follows `rollcall` in code spans and blocks. A span may omit `rollcall` before a noun. */
function readCommands(page: string): readonly string[] {
  const fence = /^ *```[\s\S]*?^ *```$/gm;
  const lines = (page.match(fence) ?? []).join('\n').replaceAll('\\\n', ' ');
  const inBlocks = [...lines.matchAll(/(?:^ *|\$\(|[|&] |Next: )rollcall ([^─\n]+)$/gm)].map(([, rest = '']) => rest);
  const inSpans = [...page.replaceAll(fence, '').matchAll(/`([^`]+)`/g)].flatMap(([, span = '']) => {
    const [first, ...rest] = span.split(/\s+/);
    if (first === 'rollcall') return [rest.join(' ')];
    const isNoun = program.commands.some((each) => each.name() === first);
    return isNoun && /^[a-z-]/.test(rest[0] ?? '') ? [span] : [];
  });
  return [...inBlocks, ...inSpans];
}

/** Stops at a pipe, a redirection, a comment or a remark in parentheses. */
function toWords(line: string): readonly string[] {
  const [command = ''] = line.replaceAll(/"[^"]*"|'[^']*'|[$…]\([^)]*\)/g, 'QUOTED').split(/\s(?:[|&#<(]|2?>)|[;)]/);
  return command.split(/\s+|(?<=--[a-z-]+)=/).filter((word) => word !== '');
}

/** Allows missing arguments and placeholders, because prose often names only a part of a command. */
function findProblem(command: Command, [word, ...rest]: readonly string[], given = 0): string | undefined {
  if (word === undefined || word === '--help' || word === '…') return undefined;
  // The rest is the command line of another program.
  if (word === '--' && command.name() === 'run') return undefined;
  if (/^--?[a-zA-Z]/.test(word)) {
    const option = [...command.options, ...program.options].find(({ long, short }) => word === long || word === short);
    if (option === undefined) return `unknown option ${word}`;
    const values = takeValues(option, rest);
    const refused = values.flatMap((value) => value.split('|')).find((value) => !accepts(option, value));
    if (refused !== undefined) return `${word} does not accept ${refused}`;
    return findProblem(command, rest.slice(values.length), given);
  }
  if (command.commands.length > 0) {
    const next = command.commands.find((each) => each.name() === word);
    return next === undefined ? `unknown command ${word}` : findProblem(next, rest);
  }
  const fits = given < command.registeredArguments.length || command.registeredArguments.at(-1)?.variadic === true;
  return fits ? findProblem(command, rest, given + 1) : `extra argument ${word}`;
}

function takeValues(option: Option, words: readonly string[]): readonly string[] {
  if (!option.required && !option.optional) return [];
  const end = [...words, '--'].findIndex((word) => word.startsWith('--'));
  return words.slice(0, option.variadic ? end : Math.min(end, 1));
}

/** A word in capitals is a placeholder. */
function accepts({ argChoices }: Option, value: string): boolean {
  return argChoices === undefined || argChoices.includes(value) || /^[A-Z…]+$/.test(value);
}

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}
