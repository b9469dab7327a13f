/** Checks that every command mentioned in a hint or message exists, and that hints and fixes print it completely. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorTable } from '@rollcall/core/errors';
import { readFix } from '@rollcall/core/internal/fixes';
import { listFixes } from '@rollcall/core/internal/next-steps';
import { describeReverted, explanations, fillIn, templatesOf } from '@rollcall/core/wording';
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { commandTree } from './completion/command-tree.ts';
import { createProgram } from './program.ts';

const packages = join(import.meta.dirname, '../..');

function isSource(file: string): boolean {
  return /^[a-z0-9]+\/src\/.*\.ts$/.test(file) && !/\.(?:test|fixture)\.ts$/.test(file);
}

function namedIn(text: string): string[] {
  return [...text.matchAll(/`rollcall ([a-z][a-z-]*)((?: [a-z][a-z-]*)?)/g)].map(
    ([, noun, verb = '']) => `${noun}${verb}`,
  );
}

const io = { ...({} as Parameters<typeof createProgram>[0]), version: '0.1.0' };
const program = await createProgram(io, async () => undefined);
const tree = commandTree(program);
const known = new Set(tree.map(({ path }) => path.trim()));
/** Commands without subcommands, so the next word is an argument: `completion bash`. */
const leaves = new Set(tree.filter(({ commands }) => commands.length === 0).map(({ path }) => path.trim()));
const isKnown = (command: string) => known.has(command) || leaves.has(command.split(' ', 1)[0] ?? '');

it('every command that the source mentions exists', () => {
  const files = readdirSync(packages, { recursive: true, encoding: 'utf8' }).filter(isSource);
  const named = files.flatMap((file) =>
    namedIn(readFileSync(join(packages, file), 'utf8')).map((it) => `${file}: ${it}`),
  );
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter((line) => !isKnown(line.replace(/^.*: /, '')))).toEqual([]);
});

it('detects a command that does not exist', () => {
  expect(namedIn('See `rollcall host list`; then `rollcall hub fly --now`.')).toEqual(['host list', 'hub fly']);
  expect(['host list', 'hub fly'].map(isKnown)).toEqual([true, false]);
});

/** What the parser would reject in a command line: unknown words, and missing arguments and options. */
function faultsOf(words: readonly string[], command: Command = program): string[] {
  const next = command.commands.find((each) => each.name() === words[0]);
  if (next !== undefined) return faultsOf(words.slice(1), next);
  if (words.includes('--help') || (command === program && words[0] === '--version')) return [];
  if (command.commands.length > 0) return ['lacks a known subcommand'];
  const given = words.findIndex((word) => word.startsWith('--'));
  const args = command.registeredArguments.slice(given === -1 ? words.length : given);
  const options = [...command.options, ...program.options];
  return [
    ...args.filter(({ required }) => required).map((arg) => `lacks ${arg.name()}`),
    ...options.filter(({ mandatory, long = '' }) => mandatory && !words.includes(long)).map((it) => `lacks ${it.long}`),
    ...words.flatMap((word, at) => {
      if (!word.startsWith('--') || word === '--') return [];
      const option = options.find(({ long }) => long === word);
      if (option === undefined) return [`has no option ${word}`];
      return option.required && (words[at + 1] ?? '--').startsWith('--') ? [`lacks the value of ${word}`] : [];
    }),
  ];
}

function faultsIn(text: string): string[] {
  return [...text.matchAll(/`rollcall ([^`]+)`/g)].flatMap(([, line = '']) =>
    faultsOf(line.split(' ')).map((fault) => `${line} ${fault}`),
  );
}

it.each([
  ['rotation exclude fleet web-1 --reason gone', []],
  ['rotation exclude fleet', ['lacks host', 'lacks --reason']],
  ['rotation exclude fleet web-1 --reason', ['lacks the value of --reason']],
  ['host list --fast', ['has no option --fast']],
  ['hub fly', ['lacks a known subcommand']],
  ['hub', ['lacks a known subcommand']],
])('detects the faults of `%s`', (line, faults) => {
  expect(faultsOf(line.split(' '))).toEqual(faults);
});

it('every command in the hint of an error is complete', () => {
  expect(Object.values(errorTable).flatMap(({ hint }) => faultsIn(hint))).toEqual([]);
});

it.each(['web-1', 'web-1/api'])('every command in the explanation of a blocker of %s is complete', (name) => {
  const texts = Object.keys(explanations).flatMap((code) => templatesOf({ code, names: [name] }));
  expect(texts.flatMap(namedIn).length).toBeGreaterThan(30);
  expect(texts.flatMap(faultsIn)).toEqual([]);
});

/** Whether the real parser hands the line to a command. */
async function parses(line: string): Promise<boolean> {
  const { command, args } = readFix(line);
  let isPerformed = false;
  const silent = { write: () => true };
  const parser = await createProgram({ ...io, stdout: silent, stderr: silent } as never, async () => {
    isPerformed = true;
  });
  await parser.parseAsync([...command.split(' '), ...args], { from: 'user' }).catch(() => undefined);
  return isPerformed;
}

const unverified = readFileSync(join(packages, 'core/src/wording/unverified.ts'), 'utf8');
const CODES = [...Object.keys(explanations), ...(unverified.match(/(?<=^ {2})\w+(?=: \[)/gm) ?? [])];

it('the parser takes every command of a finding, which names its host and secret', async () => {
  const lines = CODES.flatMap((code) => {
    const problem = { code, names: ['web-1/api'], place: 'shop', waitsFor: 'web-2' };
    const text = templatesOf(problem).map((template) => fillIn(template, problem, 'api-token', 0));
    return [...text.join(' ').matchAll(/`(rollcall [^`]+)`/g)].map(([, line = '']) => line);
  });
  const refused = [];
  for (const line of new Set(lines)) if (!(await parses(line))) refused.push(line);
  expect(CODES).toContain('no_service');
  expect(refused).toEqual([]);
  expect(await parses('rollcall rotation exclude api-token web-1')).toBe(false);
  expect(lines.filter((line) => /\b(?:SECRET|HOST|PLACE)\b|\{/.test(line))).toEqual([]);
});

it('lists each next step once, with its host, and none that needs a decision', () => {
  const findings = [
    { code: 'copy_found', who: 'web-1' },
    { code: 'no_program', who: 'api' },
    { code: 'restart_waiting', who: 'web-1', waitsFor: 'web-2' },
    { code: 'host_data_damaged', who: 'web-3' },
    { code: 'host_not_joined', who: 'web-4' },
    { code: 'instance_down', who: 'web-1', waitsFor: 'web-2' },
  ];
  expect(listFixes(findings, 'api')).toEqual([
    { command: 'secret scan', args: ['api'], codes: ['copy_found', 'no_program'] },
    { host: 'web-2', command: 'agent status', args: [], codes: ['restart_waiting'] },
    { command: 'host show', args: ['web-3'], codes: ['host_data_damaged'] },
  ]);
});

it.each([
  [['web-1'], '/srv/a', 'web-1:/srv/a'],
  [['web-1'], '/srv/a`; rm', 'web-1:PLACE'],
  [['web-1', 'web-2'], '/srv/a', 'HOST:PLACE'],
])('puts only a plain path of one host into a command: %j, %s', (names, place, word) => {
  const problem = { code: 'path_unreadable', names, place };
  expect(fillIn(templatesOf(problem)[1] ?? '', problem, 'api', 0)).toContain(`secret dismiss api ${word} --reason`);
});

it('the command in the fix for a reverted host is complete', () => {
  const reverted = { host: 'web-1', secret: 'fleet', version: 1, had: 2, verified: true, address: '', owners: [] };
  expect(faultsIn(describeReverted(reverted).fix)).toEqual([]);
});

it('the hub_unreachable hint does not suggest starting a hub, because agents show it too', () => {
  expect(namedIn(errorTable.hub_unreachable.hint)).toEqual(['hub status']);
});

it('tells a host that a restored hub lacks how to join again', () => {
  expect(errorTable.challenge_unopenable.hint).toMatch(/`rollcall host add HOST`.*`rollcall agent join FILE --rejoin`/);
});

it.each(['challenge_unopenable', 'tokens_unconfirmed'] as const)('%s names the rejoin of a rejected host', (code) => {
  expect(errorTable[code].hint).toContain('`rollcall host rejoin HOST`');
});
