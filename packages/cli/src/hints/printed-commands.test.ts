/** Each `rollcall` command in the source, as text or as data, goes through the real parser. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseSync } from 'vite';
import { expect, it } from 'vitest';
import { topCommands } from '../commands/index.ts';
import { findRefusal, isMention } from './parse-only.fixture.ts';

interface Node {
  readonly type: string;
  readonly [field: string]: unknown;
}

const packages = join(import.meta.dirname, '../../..');
/** Stands for an expression, which may be a value, optional flags or nothing. */
const HOLE = 'COMPUTED';
const NOUNS = topCommands.map(({ name }) => name).join('|');
/** In backticks, any word counts. Elsewhere, `rollcall` may be a user or a package. */
const COMMAND = new RegExp(`\`rollcall ([^\`]+)|(?<![\\w/.\`-]|# )rollcall ((?:${NOUNS})(?![\\w-])[^\`\\n]*)`, 'g');

/** Here an expression is the verb or a required flag, so an example takes its place. */
const EXAMPLES: ReadonlyMap<string, string> = new Map([
  [`rotation ${HOLE} ${HOLE}`, 'rotation status api'],
  [`agent test-issuer ${HOLE} ${HOLE} ${HOLE}`, 'agent test-issuer api --file key -- ./keys'],
  [`run ${HOLE}${HOLE}`, 'run --secret api --grant app'],
]);

function listCommands(path: string, text: string): string[] {
  const strings = listNodes(parseSync(path, text).program).flatMap((node) => [...spell(node), ...spellFix(node)]);
  return [...new Set(strings.flatMap((one) => [...one.matchAll(COMMAND)].map(([, a, b]) => a ?? b ?? '')))];
}

function listNodes(tree: unknown): Node[] {
  if (typeof tree !== 'object' || tree === null) return [];
  return [...('type' in tree ? [tree as Node] : []), ...Object.values(tree).flatMap(listNodes)];
}

/** A template has one spelling for each branch of its conditions. */
function spell(node: Node): string[] {
  if (typeof node['value'] === 'string') return [node['value']];
  // A line that ends with a backslash continues in the next element.
  if (node.type === 'ArrayExpression') {
    const lines = (node['elements'] as (Node | null)[]).map((one) => one && spellPart(one)[0]).join('\n');
    return lines.includes('\\\n') ? [lines.replaceAll(/\\\n */g, '')] : [];
  }
  if (node.type !== 'TemplateLiteral') return [];
  const [first = '', ...rest] = (node['quasis'] as { value: { cooked: string } }[]).map(({ value }) => value.cooked);
  return (node['expressions'] as Node[]).reduce(
    (starts, part, at) => starts.flatMap((start) => spellPart(part).map((middle) => start + middle + rest[at])),
    [first],
  );
}

function spellPart(node: Node): string[] {
  if (node.type === 'ConditionalExpression')
    return ([node['consequent'], node['alternate']] as Node[]).flatMap(spellPart);
  const spelled = spell(node);
  return spelled.length > 0 ? spelled : [HOLE];
}

/** The arguments of `formatCommand` and `citeCommand`, or an object with `command` and `args`. */
function spellFix(node: Node): string[] {
  const fieldOf = (name: string): Node | undefined =>
    (node['properties'] as { key?: Node; value: Node }[] | undefined)?.find(({ key }) => key?.['name'] === name)?.value;
  const isCall = /^(?:format|cite)Command$/.test(String((node['callee'] as Node | undefined)?.['name']));
  const listed = fieldOf('args')?.['elements'] as Node[] | undefined;
  const [command, ...args] = isCall ? (node['arguments'] as Node[]) : listed ? [fieldOf('command'), ...listed] : [];
  const name = command?.['value'];
  if (typeof name !== 'string' || !(isCall || new RegExp(`^(?:${NOUNS}) `).test(name))) return [];
  const words = args.map((arg) => (typeof arg?.['value'] === 'string' ? arg['value'].replaceAll(' ', '_') : HOLE));
  return [['rollcall', name, ...words].join(' ')];
}

/** Stops at a pipe, a redirection, a remark or the end of a sentence. */
function toWords(line: string): string[] {
  const plain = line.replaceAll(/"[^"]*"|'[^']*'|\$\([^)]*\)|(?<=--names )\([^)]*\)/g, 'QUOTED');
  const [command = ''] = plain.split(/\s(?:[|&#<(]|2?>)|[;)"]|[.,]\s|\.$| {2}/);
  // What a template appends to a word are optional flags.
  return command.split(/\s+/).flatMap((word) => word.replace(new RegExp(`(?<=\\w)(?:${HOLE})+$`), '') || []);
}

function listReadings([word, ...rest]: readonly string[]): string[][] {
  if (word === undefined) return [[]];
  const tails = listReadings(rest);
  return [...tails.map((tail) => [word, ...tail]), ...(word === HOLE ? tails : [])];
}

async function judge(line: string): Promise<string | undefined> {
  const words = toWords(EXAMPLES.get(line) ?? line);
  const refusal = await findRefusal(words);
  if (refusal === undefined || (await isMention(words))) return undefined;
  for (const reading of listReadings(words).slice(1)) if ((await findRefusal(reading)) === undefined) return undefined;
  return refusal;
}

async function findFaults(path: string, text: string): Promise<string[]> {
  const faults: string[] = [];
  // Its array has the whole of a continued line.
  for (const line of listCommands(path, text).filter((one) => !one.endsWith('\\'))) {
    const refusal = await judge(line);
    if (refusal !== undefined) faults.push(`${path}: rollcall ${line}: ${refusal}`);
  }
  return faults;
}

it('the parser takes each command in the source', { timeout: 300_000 }, async () => {
  const sources = globSync('*/src/**/*.{ts,tsx}', { cwd: packages })
    .filter((path) => !/\.(?:test|fixture)\.tsx?$/.test(path))
    .map((path) => ({ path, text: readFileSync(join(packages, path), 'utf8') }))
    .filter(({ text }) => /rollcall |Command\(|command: '/.test(text));
  expect(sources.flatMap(({ path, text }) => listCommands(path, text)).length).toBeGreaterThan(500);
  const faults: string[] = [];
  for (const { path, text } of sources) faults.push(...(await findFaults(path, text)));
  expect(faults).toEqual([]);
});

it.each([
  ["'See `rollcall hosts`.'", "'See `rollcall host show`.'"],
  ["'Run: rollcall host rejoin a b'", "'Run: rollcall host rejoin a'"],
  ['`  rollcall rotation exclude @{a} @{b}`', '`  rollcall rotation exclude @{a} @{b} --reason TEXT@{flags}`'],
  ["`rollcall host list@{a ? ' --fast' : ''}`", "`rollcall host list@{a ? ' --json' : ''}`"],
  ["['rollcall host add a \\\\', '  --fast']", "['rollcall host add a \\\\', '  --json']"],
  ["'rollcall service connect a --listen :80 --hold :81'", "'rollcall service connect a --listen :80'"],
  ["citeCommand('rotation start', a, '--auto', 'on')", "citeCommand('rotation start', a, '--auto', 'all')"],
  ["({ command: 'secret scan', args: [a, '--all'] })", "({ command: 'secret scan', args: [a] })"],
])('detects %s', async (...texts) => {
  const faults = await Promise.all(texts.map((text, at) => findFaults(`${at}.ts`, text.replaceAll('@', '$'))));
  expect(faults.map(({ length }) => length)).toEqual([1, 0]);
});
