import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { renderSettlingRules } from '../../scripts/render-settling-rules.ts';
import { root } from './source-tree.ts';

const page = readFileSync(join(root, 'docs/concepts/callers.md'), 'utf8');

it('docs/concepts/callers.md is up to date (fix: npm run docs)', () => {
  expect(page).toBe(renderSettlingRules(page));
});

it('restores a changed row, and refuses a page without the table', () => {
  const changed = page.replace('at least 8 days', 'at least 9 days');
  expect(changed).not.toBe(page);
  expect(renderSettlingRules(changed)).toBe(page);
  expect(() => renderSettlingRules('# Callers\n')).toThrow('needs a table');
});
