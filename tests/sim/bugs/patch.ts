/** Applies the text replacement of a deliberate bug to the built code, in memory. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Bug } from './bug.ts';

export type Replacement = Pick<Bug, 'name' | 'file' | 'from' | 'to'>;

export interface Patch {
  /** The built file that has the text, relative to `packages/`. */
  readonly file: string;
  /** Its code with the bug. */
  readonly code: string;
}

export interface StalePatch {
  /** Names the bug, its file and the repair. */
  readonly problem: string;
}

/**
 * The text must occur once in the bug's file. If that file is gone, the text must occur once in all packages, so a file may
 * move or get a new name. `packages` is the path of that folder.
 */
export function makePatch(bug: Replacement, packages: string): Patch | StalePatch {
  const isInPlace = isBuilt(bug.file, packages);
  const files = isInPlace ? [bug.file] : listBuiltFiles(packages);
  const pattern = toPattern(bug.from);
  const patches = files.flatMap((file) => {
    const code = readFileSync(join(packages, file), 'utf8');
    return [...code.matchAll(pattern)].map(({ 0: text, index }) => ({
      file,
      code: code.slice(0, index) + bug.to + code.slice(index + text.length),
    }));
  });
  if (patches.length === 1) return patches[0] as Patch;
  const finding = isInPlace
    ? `its text occurs ${patches.length} times in packages/${bug.file}`
    : `packages/${bug.file} is gone, and the text occurs ${patches.length} times in other files`;
  return {
    problem: [
      `The deliberate bug ${bug.name} no longer applies: ${finding}.`,
      `  Text: ${bug.from}`,
      '  Run `npm run build`. Then update `file`, `from` and `to` of its row in tests/sim/bugs, so that it makes the same mistake.',
      `  Check the row with: node tests/sim/dist/deliberate-bugs.js --bug ${bug.name}`,
    ].join('\n'),
  };
}

/** Returns one message for each bug that no longer applies. */
export function findStalePatches(bugs: readonly Replacement[], packages: string): readonly string[] {
  return bugs.map((bug) => makePatch(bug, packages)).flatMap((patch) => ('problem' in patch ? [patch.problem] : []));
}

/** Matches the text in any layout: with other whitespace, and with or without a comma before a closing bracket. */
function toPattern(text: string): RegExp {
  const tokens = text.replaceAll(/,(?=\s*[)\]}])/g, '').match(/\w+|\S/g) ?? [];
  const parts = tokens.map((token, index) => {
    if (/\w/.test(token)) return token;
    return index > 0 && ')]}'.includes(token) ? `(?:,\\s*)?\\${token}` : `\\${token}`;
  });
  return new RegExp(parts.join('\\s*'), 'g');
}

function listBuiltFiles(packages: string): readonly string[] {
  return globSync('*/dist/**/*.js', { cwd: packages }).filter((file) => isBuilt(file, packages));
}

/** A built file counts only while its source exists, because the compiler leaves the output of a renamed file behind. */
function isBuilt(file: string, packages: string): boolean {
  const source = file.replace('/dist/', '/src/').replace(/\.js$/, '.ts');
  return existsSync(join(packages, source)) && existsSync(join(packages, file));
}
