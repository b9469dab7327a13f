/**
 * `node bench/page/main.ts [--table NAME] RESULTS [ROOT]` writes the tables of all pages and the plot from one run, or
 * only that table.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { plotGrowth } from './plot.ts';
import { parseRun } from './read-run.ts';
import { renderPages, renderSeparately } from './render.ts';
import { growth, PAGES, PLOT_FILE, tables } from './tables.ts';

try {
  const { values, positionals } = parseArgs({ options: { table: { type: 'string' } }, allowPositionals: true });
  const [file, root = join(import.meta.dirname, '../..')] = positionals;
  if (file === undefined) throw new Error('Usage: node bench/page/main.ts [--table NAME] RESULTS [ROOT]');
  const run = parseRun(readFileSync(file, 'utf8'));
  const before = PAGES.map((path) => readFileSync(join(root, path), 'utf8'));
  let after: string[];
  if (values.table === undefined) {
    after = renderPages(before, tables, run);
    writeFileSync(join(root, PLOT_FILE), plotGrowth(growth, run.results));
  } else {
    const table = tables[values.table];
    if (table === undefined) throw new Error(`Choose a table from: ${Object.keys(tables).join(', ')}`);
    after = renderSeparately(before, values.table, table, run);
  }
  for (const [at, path] of PAGES.entries()) writeFileSync(join(root, path), after[at] as string);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
