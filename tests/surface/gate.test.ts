import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { findBreaks } from '../../scripts/surface/compare.ts';
import { readToday, readTodaysContracts } from '../../scripts/surface/read-today.ts';
import { readRecord, releaseNames } from '../../scripts/surface/records.ts';
import type { Surface } from '../../scripts/surface/shape.ts';
import { losses, lost, withoutLosses } from './losses.ts';
import { newExports } from './new-exports.ts';

const newest = releaseNames.at(-1) ?? '';
let today: Surface;
const breaks: Record<string, readonly string[]> = {};

beforeAll(async () => {
  today = await readToday();
  const contracts = await readTodaysContracts();
  for (const name of releaseNames)
    breaks[name] = [
      ...findBreaks(readRecord(name, 'declared'), today),
      ...findBreaks(readRecord(name, 'contracts'), contracts),
    ];
}, 240_000);

it.each(releaseNames)('keeps the declarations and contracts of %s', (name) => {
  expect(Object.keys(readRecord(name, 'declared')).length).toBeGreaterThan(1000);
  expect(withoutLosses(name, breaks[name] ?? [])).toEqual([]);
});

it.each(['default', 'stated default', 'alert', 'helm', 'webhook', 'issuer'])(
  'has recorded entries of the kind %s',
  (kind) => {
    expect(
      Object.keys(readRecord(newest, 'contracts')).filter((entry) => entry.startsWith(kind)).length,
    ).toBeGreaterThan(4);
  },
);

it('follows the defaults of a file that has moved', () => {
  const at = (file: string, value: string) => ({
    'default a': { fields: { [file]: value, '*': { or: ['"1"', '"2"'] } } },
  });
  expect(findBreaks(at('cli/src/a.ts', '"1"'), at('cli/src/b/a.ts', '"1"'))).toEqual([]);
  expect(findBreaks(at('cli/src/a.ts', '"1"'), at('cli/src/b/a.ts', '"2"'))).toHaveLength(1);
});

it('has no new public export by accident', () => {
  const namesIn = (surface: Surface): Set<string> =>
    new Set(Object.keys(surface).flatMap((entry) => /^(?:export|type) (?!\w+\/legacy )(.*)/.exec(entry)?.[1] ?? []));
  const released = namesIn(readRecord(newest, 'declared'));
  const hint = 'Export it from src/internal/SUBJECT.ts. If it is for users, list it in tests/surface/new-exports.ts';
  expect([...namesIn(today)].filter((name) => !released.has(name)).sort(), hint).toEqual(newExports.toSorted());
});

it('lets no row excuse a new break', () => {
  const old = 'command rollcall demo: removed';
  const fresh = 'command rollcall host add: removed';
  const rows = releaseNames.map((release) => ({ release, what: 'Anything', why: '', lines: [/./] }));
  expect(withoutLosses('e74c039', [old, fresh], rows)).toEqual([fresh]);
  expect(withoutLosses(newest, [old, fresh], rows)).toEqual([old, fresh]);
  expect(hash('sha256', [...lost].join('\n')), 'lost.txt is closed').toBe(
    '904b74284aa6fd4780de6640eb61ec3ec7ef92485e628ef9634813587836886b',
  );
});

it('excuses nothing that still works', () => {
  const unused = losses.flatMap(({ release, lines }) =>
    lines.filter((pattern) => !breaks[release]?.some((line) => pattern.test(line))),
  );
  // The lines of scripts come from tests/e2e/released-scripts.test.ts.
  expect(unused.filter(({ source }) => !source.startsWith('^run '))).toEqual([]);
});

it('lists every loss in the reference', () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/earlier-releases.md'), 'utf8');
  const rows = losses.map(({ release, what, why }) => `| ${release} | ${what} | ${why} |`);
  expect(rows.filter((row) => !page.includes(row))).toEqual([]);
});
