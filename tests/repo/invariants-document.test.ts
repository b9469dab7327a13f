/** Every guarantee in docs/INVARIANTS.md has existing files, functions and tests in docs/reference/guarantees.md. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { root } from './source-tree.ts';

const guarantees = readSections(readFileSync(join(root, 'docs/INVARIANTS.md'), 'utf8'));
const sections = readSections(readFileSync(join(root, 'docs/reference/guarantees.md'), 'utf8'));

describe('docs/INVARIANTS.md', () => {
  it('lists all guarantees', () => {
    expect(guarantees.map(({ id }) => id)).toEqual([
      'Containment',
      'No trust from a bearer',
      'Certificates need proof',
      'Trust before signing',
      'Revoked at the hub',
      'Healthy hosts return',
      'Sealed delivery',
      'Atomic and forward',
      'Proof by use',
      'Whole registry',
      'Hub clock',
      'No cached refusals',
      'Scoped writes',
      'Unreadable is not absent',
      'Durable first',
      'No secret in output',
      'Uniform refusal',
      'Two versions',
      'Reversible until the end',
      'Restart budget',
      'Readable keys',
      'One owner',
      'Witnessed log',
    ]);
  });

  it('has the same sections as docs/reference/guarantees.md', () => {
    expect(sections.map(({ id }) => id)).toEqual(guarantees.map(({ id }) => id));
  });

  it.each(sections)('$id names code and tests that exist', (section) => {
    expect(section.enforced.length).toBeGreaterThan(0);
    expect(section.shown.length).toBeGreaterThan(0);
    expect(section.shown.every(({ names }) => names.length > 0)).toBe(true);
    expect([...section.enforced, ...section.shown].flatMap(findMissing)).toEqual([]);
  });
});

describe('the check', () => {
  const read = (line: string): readonly string[] =>
    readSections(`## x\n\nEnforced in:\n\n${line}\n\nShown by:\n\n${line}\n`).flatMap(({ enforced, shown }) =>
      [...enforced, ...shown].flatMap(findMissing),
    );

  it.each([
    ['a file', '- `packages/core/src/nowhere.ts`: `x`'],
    ['a function', '- `packages/core/src/bytes.ts`: `utf9`'],
    ['part of a name', '- `packages/core/src/bytes.ts`: `encodeHe`'],
    ['a test', '- `packages/core/src/bytes.test.ts`: "is not a real test"'],
  ])('reports %s that does not exist', (_what, line) => {
    expect(read(line)).not.toEqual([]);
  });

  it('accepts names that exist', () => {
    expect(read('- `packages/core/src/bytes.ts`: `utf8`, `encodeHex` (both)')).toEqual([]);
    expect(read('- `tests/repo/invariants-document.test.ts`: "lists all guarantees", "the check"')).toEqual([]);
  });

  it('rejects a malformed line', () => {
    expect(() => read('- packages/core/src/bytes.ts')).toThrow();
  });
});

interface Named {
  readonly file: string;
  /** Functions, or titles of tests. */
  readonly names: readonly string[];
  readonly are: 'functions' | 'titles';
}

interface Section {
  readonly id: string;
  readonly enforced: readonly Named[];
  readonly shown: readonly Named[];
}

function readSections(text: string): readonly Section[] {
  return text
    .split(/^## /m)
    .slice(1)
    .map((section) => {
      const [id = ''] = section.split('\n');
      const [, enforced = '', shown = ''] = /Enforced in:\n([\s\S]*?)Shown by:\n([\s\S]*)/.exec(section) ?? [];
      return { id, enforced: readList(enforced, 'functions'), shown: readList(shown, 'titles') };
    });
}

/** An item may span several lines. */
function readList(text: string, are: Named['are']): readonly Named[] {
  return text
    .split(/^- /m)
    .slice(1)
    .map((item) => {
      const [, file = '', rest = ''] = /^`([^`]+)`: (.+)/.exec(item.replaceAll(/\s+/g, ' ')) ?? [];
      if (file === '') throw new Error(`malformed item: ${item}`);
      const quoted = [...rest.matchAll(/`([^`]+)`|"([^"]+)"/g)].map(([, name, title]) => name ?? title ?? '');
      return { file, names: quoted, are };
    });
}

function findMissing({ file, names, are }: Named): readonly string[] {
  if (!existsSync(join(root, file))) return [file];
  const text = readFileSync(join(root, file), 'utf8');
  const isThere = (name: string): boolean =>
    are === 'titles' && name.includes(' ') ? text.includes(name) : new RegExp(`\\b${name}\\b`).test(text);
  return names.filter((name) => !isThere(name)).map((name) => `${file}: ${name}`);
}
