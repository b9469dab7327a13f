/** Checks that every command mentioned in a hint or message exists, and that hints and fixes print it completely. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorTable, RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { listFixes, unverifiedAdvice } from '@rollcall/core/internal/remedies';
import { describeReverted, explanations, fillIn, type Problem, templatesOf } from '@rollcall/core/wording';
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { commandTree } from '../completion/command-tree.ts';
import { describeFailure, failureJson } from '../failure.ts';
import { listSteps } from '../output/copy-fixes.ts';
import { createProgram } from '../program.ts';
import { findRefusal } from './parse-only.fixture.ts';

const packages = join(import.meta.dirname, '../../..');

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

async function parses(line: string): Promise<boolean> {
  return (await findRefusal(line.split(' ').slice(1))) === undefined;
}

async function listRefused(lines: readonly string[]): Promise<string[]> {
  const refused = [];
  for (const line of new Set(lines)) if (!(await parses(line))) refused.push(line);
  return refused;
}

function commandsIn(text: string): string[] {
  return [...text.matchAll(/`(rollcall [^`]+)`/g)].map(([, line = '']) => line);
}

function adviceOn(problem: Problem): string {
  return fillIn(templatesOf(problem)[1] ?? '', problem, 'api', 0);
}

it.each([
  ['rotation exclude api web-1', 'rotation exclude api web-1 --reason TEXT'],
  ['service connect web --listen :80 --hold :81', 'service connect web --listen :80'],
  ['service connect web --hold :80 --share-port', 'service connect web --hold :80'],
  ['run --secret api --listen :80 -- PROGRAM', 'run --secret api --listen :80 --to ADDRESS -- PROGRAM'],
])('the parser refuses `%s`', async (wrong, right) => {
  expect([await parses(`rollcall ${wrong}`), await parses(`rollcall ${right}`)]).toEqual([false, true]);
});

it('the parser takes every command of a finding, which names its host and secret', async () => {
  const codes = [...Object.keys(explanations), ...Object.keys(unverifiedAdvice)];
  const lines = codes.flatMap((code) => {
    const finding = { code, who: 'web-1/api', place: 'shop', waitsFor: 'web-2' };
    const problem = { ...finding, names: [finding.who] };
    const text = templatesOf(problem).map((template) => fillIn(template, problem, 'api', 0));
    expect(text.join(), code).not.toContain('{');
    const printed = commandsIn(text.join(' '));
    expect(printed, code).toEqual(expect.arrayContaining(listFixes([finding], 'api').map(formatFix)));
    return printed;
  });
  expect(codes).toContain('no_service');
  expect(await listRefused(lines.filter((line) => line !== 'rollcall run'))).toEqual([]);
  expect(lines.filter((line) => /\b(?:SECRET|HOST|PLACE)\b/.test(line))).toEqual([]);
});

it('the parser takes every command in the hint of an error', { timeout: 60_000 }, async () => {
  // These only name a command, or end the program in the parser.
  const isMention = (line: string): boolean => /^rollcall run$| --(?:help|version)$/.test(line);
  const lines = Object.values(errorTable).flatMap(({ hint }) => commandsIn(hint));
  expect(lines.length).toBeGreaterThan(200);
  expect(await listRefused(lines.filter((line) => !isMention(line)))).toEqual([]);
});

it('the parser takes every command of a scan', async () => {
  const readers = ['unit', 'unwrappable', 'process', 'cron'].flatMap((kind) =>
    [{}, { addresses: [':80'] }, { addresses: [':80'], canMovePort: true, secrets: ['api', 'db'] }].map((more) => ({
      ...{ kind, name: 'web.service', source: 'file' },
      ...more,
    })),
  );
  const steps = readers.flatMap((reader) =>
    [true, false].flatMap((isToken) =>
      listSteps({ secret: 'api', isToken }, [{ secret: 'api', version: 1, place: '/a', readers: [reader] }]),
    ),
  );
  const lines = steps.flatMap(({ fix }) => (fix ? formatFix(fix) : []));
  expect(lines.join()).toMatch(/--restart-unit.*--hold/);
  expect(await listRefused(lines)).toEqual([]);
});

it('an error has its step in JSON, unless it has a hint of its own', () => {
  const fixesOf = (details = {}) => failureJson(describeFailure(new RollcallError('hub_unreachable', details))).fixes;
  expect([fixesOf(), fixesOf({ hint: 'Wait.' })]).toEqual([
    [{ command: 'hub status', args: [], codes: ['hub_unreachable'] }],
    undefined,
  ]);
});

it.each<[string, Partial<Problem>, string]>([
  ['reader_unconnected', { place: 'web.service, from /etc/a' }, 'rollcall service connect web.service /etc/a'],
  ['reader_unconnected', { place: 'compose:shop/web, from /srv/.env' }, 'rollcall service connect compose:shop/web'],
  ['reader_unconnected', { place: 'python3, web.service' }, 'rollcall service connect'],
  ['reader_unconnected', { place: 'postfix@-.service, from /etc/postfix/a' }, 'rollcall service connect'],
  ['reader_unconnected', { place: 'web.service, from /a`; rm' }, 'rollcall service connect'],
  ['reader_unconnected', { place: '--force.service' }, 'rollcall secret scan api'],
  ['reader_unconnected', { place: 'docker:web' }, 'rollcall secret scan api'],
  ['file_copy_undecided', { place: '/etc/a, line 2, 3' }, 'rollcall service connect /etc/a --dry-run'],
  ['file_copy_undecided', { place: '/a`b, line 2' }, 'rollcall service connect FILE --dry-run'],
  ['token_file_outdated', { problem: 'managed_file_ambiguous', path: '/etc/a' }, 'rollcall service connect /etc/a'],
])('%s has the same step in its text and in JSON: %j', (code, facts, line) => {
  const fallback = line === 'rollcall service connect' ? ['rollcall secret scan api'] : [];
  expect(commandsIn(adviceOn({ code, names: ['web-1'], ...facts }))).toEqual([line, ...fallback]);
  expect(listFixes([{ code, who: 'web-1', ...facts }], 'api').map((fix) => [fix.host, formatFix(fix)])).toEqual([
    [line.includes('scan') ? undefined : 'web-1', line],
  ]);
});

it.each([
  ['web.service (/etc/a', 'systemctl restart web.service'],
  ['web.service (its unit file', 'systemctl daemon-reload && systemctl restart web.service'],
  ['compose:shop/web (/srv/a', 'docker compose -p shop restart web'],
  ['--now.service (/etc/a', 'systemctl restart UNIT'],
])('a pending edit of %s has its restart', (start, line) => {
  const problem = { code: 'edit_pending', names: ['web-1'], place: `${start}, since 2027-01-03 10:00:00 UTC)` };
  expect(adviceOn(problem)).toContain(`on web-1: \`${line}\``);
});

it.each([
  ['port 80, in the header X-Key', 'On web-1, repeat the command that connected port 80, and add `--header X-Key`.'],
  ['port 80, in the header Cookie', 'add `--cookie NAME`'],
  ['port 80, in the path', 'No flag supports'],
  ['port 80, in the header --force', 'No flag supports'],
  ['port 80', 'The log of `rollcall run` shows where the token was found.'],
])('a misplaced token at %s has its fix', (place, text) => {
  expect(adviceOn({ code: 'token_misplaced', names: ['web-1/api'], place })).toContain(text);
});

it('lists each next step once, with its host, and none that needs a decision', () => {
  const findings = [
    { code: 'copy_found', who: 'web-1' },
    { code: 'no_program', who: 'api' },
    { code: 'restart_waiting', who: 'web-1', waitsFor: 'web-2' },
    { code: 'report_missing', who: 'web-1' },
    { code: 'report_missing', who: 'web-5', stuckSince: '2027-01-03T10:00:00Z' },
    { code: 'host_data_damaged', who: 'web-3' },
    { code: 'host_not_joined', who: 'web-4' },
    { code: 'instance_down', who: 'web-1', waitsFor: 'web-2' },
  ];
  expect(listFixes(findings, 'api')).toEqual([
    { command: 'secret scan', args: ['api'], codes: ['copy_found', 'no_program'] },
    { host: 'web-5', command: 'agent status', args: [], codes: ['report_missing'] },
    { command: 'host show', args: ['web-3'], codes: ['host_data_damaged'] },
  ]);
});

it.each([
  [['web-1'], '/srv/a', 'web-1:/srv/a'],
  [['web-1'], '/srv/a`; rm', 'HOST:PLACE'],
  [['web-1', 'web-2'], '/srv/a', 'HOST:PLACE'],
])('puts only a plain path of one host into a command: %j, %s', (names, place, word) => {
  const problem = { code: 'path_unreadable', names, place };
  expect(adviceOn(problem)).toContain(`secret dismiss api ${word} --reason`);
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
