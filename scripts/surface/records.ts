/**
 * The recorded surfaces in `tests/surface`. A line is `[ENTRY, SHAPE]`. A file has only the lines that differ from the
 * release before it, with `null` for an entry that is gone.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Shape, Surface } from './shape.ts';

const folder = join(import.meta.dirname, '../../tests/surface');

/** Oldest first. */
export const releaseNames: readonly string[] = JSON.parse(
  readFileSync(join(folder, '../../releases.json'), 'utf8'),
).map(({ name }: { name: string }) => name);

/** `observed` comes from running the release's script, and the others from its sources. */
export const parts = ['declared', 'contracts', 'libraries', 'observed'] as const;
export type Part = (typeof parts)[number];

export function hasRecord(name: string, part: Part): boolean {
  return existsSync(fileOf(name, part));
}

export function readRecord(name: string, part: Part): Surface {
  const lines = readFileSync(fileOf(name, part), 'utf8').split('\n').filter(Boolean);
  const all: Record<string, Shape | null> = {
    ...readPrevious(name, part),
    ...Object.fromEntries(lines.map((line) => JSON.parse(line))),
  };
  return Object.fromEntries(Object.entries(all).filter((entry): entry is [string, Shape] => entry[1] !== null));
}

export function writeRecord(name: string, part: Part, surface: Surface): void {
  const previous = readPrevious(name, part);
  const shared = shareRepeats(surface);
  const lines = Object.keys({ ...previous, ...shared })
    .filter((entry) => JSON.stringify(previous[entry]) !== JSON.stringify(shared[entry]))
    .sort()
    .map((entry) => `${JSON.stringify([entry, shared[entry] ?? null])}\n`);
  writeFileSync(fileOf(name, part), lines.join(''));
}

/** A release has its own script only if its commands had other names. */
export function scriptOf(name: string): string {
  const own = join(folder, `${name}.commands.txt`);
  return readFileSync(existsSync(own) ? own : join(folder, 'commands.txt'), 'utf8');
}

function fileOf(name: string, part: Part): string {
  return join(folder, `${name}.${part}.jsonl`);
}

function readPrevious(name: string, part: Part): Surface {
  const previous = releaseNames[releaseNames.indexOf(name) - 1];
  return previous === undefined ? {} : readRecord(previous, part);
}

/** Replaces long shapes that occur more than once with references. */
function shareRepeats(surface: Surface): Surface {
  const counts = new Map<string, number>();
  const isShape = (key: string, value: unknown) =>
    !['', 'fields', 'takes', 'bounds'].includes(key) &&
    typeof value === 'object' &&
    /^\{"(?:or|is|fields|calls|base)"/.test(JSON.stringify(value));
  JSON.stringify(surface, (key, value) => {
    if (!isShape(key, value)) return value;
    const text = JSON.stringify(value);
    counts.set(text, (counts.get(text) ?? 0) + 1);
    return counts.get(text) === 1 ? value : undefined;
  });
  const shared: Record<string, Shape> = {};
  const share = (key: string, value: unknown): unknown => {
    const text = JSON.stringify(value);
    if (!isShape(key, value) || text.length < 70 || counts.get(text) === 1) return value;
    const reference = `#${hash('sha256', text).slice(0, 10)}`;
    shared[reference] ??= JSON.parse(JSON.stringify(value, share));
    return reference;
  };
  return { ...JSON.parse(JSON.stringify(surface, share)), ...shared };
}
