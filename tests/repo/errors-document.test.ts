import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorTable } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { errorSources, renderErrors } from '../../scripts/render-errors.ts';
import { root } from './source-tree.ts';

it('docs/reference/errors.md is up to date (fix: npm run docs)', () => {
  const read = (path: string) => readFileSync(join(root, path), 'utf8');
  const page = read('docs/reference/errors.md');
  expect(page).toBe(renderErrors(errorTable, errorSources.map(read).join('')));
  expect(page.match(/(?<=^\| `)\w+/gm)).toEqual(Object.keys(errorTable));
});

it('detects an added, removed or changed row', () => {
  const row = { status: 400, exit: 2, text: 'a | b', hint: 'none', retryable: true };
  const source = '  // --- Some group. A remark.\n  some_code: [],';
  const page = renderErrors({ some_code: row }, source);
  expect(page).toContain('\n## Some group\n');
  expect(page).toContain('| `some_code` | 400 | 2 | yes | a \\| b | none |');
  expect(renderErrors({ some_code: { ...row, status: 401 } }, source)).not.toBe(page);
  expect(renderErrors({}, source)).not.toBe(page);
});

it('every error has a text and a hint, and only temporary errors are retryable', () => {
  const incomplete = Object.entries(errorTable).filter(([, { text, hint }]) => text.length < 5 || hint.length < 10);
  expect(incomplete).toEqual([]);
  const retryable = Object.entries(errorTable).filter(
    ([, { retryable, status }]) => retryable && ![409, 429, 500, 502, 503, 504, 507].includes(status),
  );
  expect(retryable).toEqual([]);
});
