import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readRecipe } from './recipe.ts';
import type { Results, RotatedSecret } from './results.ts';
import { updateTable } from './table.ts';

const PAGE = 'Before\n<!-- generated: programs -->\n<!-- end -->\nAfter';
const row = { measure: 'Calls', result: '', requests: { failed: 1, sent: 600 } };
const empty = { rows: [], omitted: 0 };
const evidence: RotatedSecret['evidence'] = {
  usage: { version: 1, at: '', quietWindowMs: 4_000, lastAt: null, callers: empty },
  refusals: { version: 1, ...empty },
  risks: [],
  events: [],
  notProven: [],
};
const secret: RotatedSecret = { name: 'api', use: 'sent', rotations: 3, evidence };
const results: Results = { isShort: false, rows: [row, row], secrets: [secret] };
const withGap = (code: string): Partial<Results> => ({
  secrets: [{ ...secret, evidence: { ...evidence, notProven: [{ code, text: '' }] } }],
});

it.each<[string, Partial<Results>]>([
  ['| [A shop](../../examples/recipes.md#a-shop) | whole | 3 | 2 of 1,200 | not measured | quiet and refused |', {}],
  ['| 1 of 600 | 7 of 50 |', { rows: [row, { measure: 'Plain', result: '', plainRestart: { failed: 7, sent: 50 } }] }],
  ['| 1 of 600; **missed:** Calls |', { rows: [{ ...row, isMet: false }] }],
  ['| short | 3 |', { isShort: true }],
  ['| none sent |', { rows: [] }],
  ['| **did not finish** |', { secrets: [] }],
  ['| quiet |', withGap('refusal_unseen')],
  ['| refused |', withGap('phase_forced')],
])('writes %s', (cells, change) => {
  expect(updateTable(PAGE, [{ heading: 'A shop', results: { ...results, ...change } }])).toContain(cells);
});

it('keeps the row of a program that has not run', () => {
  const idle = [{ heading: 'A shop', results: undefined }];
  const written = updateTable(PAGE, [{ heading: 'A shop', results }]);
  expect(updateTable(written, idle)).toBe(written);
  expect(updateTable(PAGE, idle)).toMatch(/^Before.*not measured.*After$/s);
  expect(() => updateTable('Before', idle)).toThrow('Add <!-- generated');
});

it.each([
  ['Django', 'python', 'django/files/shop/settings.py'],
  ['Express sessions', 'js', 'sessions/files/app.cjs'],
  ['Flask with Fernet', 'python', 'fernet/files/notes.py'],
])('the recipe for %s quotes the code that runs', (program, language, file) => {
  expect(readFileSync(join(import.meta.dirname, '..', file), 'utf8')).toContain(readRecipe(program, language));
});
