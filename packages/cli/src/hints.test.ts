/** Checks that every command mentioned in a hint or message exists, and that hints print its required parts. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorTable } from '@rollcall/core/errors';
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
const program = createProgram(io, async () => undefined);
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

/** The required arguments and options that a command line lacks. */
function missingFrom(words: readonly string[], command: Command = program): string[] {
  const next = command.commands.find((each) => each.name() === words[0]);
  if (next !== undefined) return missingFrom(words.slice(1), next);
  if (words.includes('--help')) return [];
  const given = words.findIndex((word) => word.startsWith('--'));
  const args = command.registeredArguments.slice(given === -1 ? words.length : given);
  const options = command.options.filter(({ mandatory, long = '' }) => mandatory && !words.includes(long));
  return [...args.filter(({ required }) => required).map((arg) => arg.name()), ...options.map(({ flags }) => flags)];
}

it('every command in the hint of an error has its required arguments and options', () => {
  expect(missingFrom(['rotation', 'exclude', 'fleet'])).toEqual(['host', '--reason <text>']);
  const lines = Object.entries(errorTable).flatMap(([code, { hint }]) =>
    [...hint.matchAll(/`rollcall ([^`]+)`/g)].flatMap(([, line = '']) =>
      missingFrom(line.split(' ')).map((part) => `${code}: ${line} lacks ${part}`),
    ),
  );
  expect(lines).toEqual([]);
});

it('the hub_unreachable hint does not suggest starting a hub, because agents show it too', () => {
  expect(namedIn(errorTable.hub_unreachable.hint)).toEqual(['hub status']);
});
