/**
 * `node bench/page/main.ts [--table NAME] RESULTS [DOCS]` writes the tables and the plot of docs/performance.md from one
 * run, or only that table.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { plotGrowth } from './plot.ts';
import { parseRun } from './read-run.ts';
import { PLOT_FILE, renderPage, renderSeparately } from './render.ts';
import { growth, tables } from './tables.ts';

try {
  const { values, positionals } = parseArgs({ options: { table: { type: 'string' } }, allowPositionals: true });
  const [file, docs = join(import.meta.dirname, '../../docs')] = positionals;
  if (file === undefined) throw new Error('Usage: node bench/page/main.ts [--table NAME] RESULTS [DOCS]');
  const run = parseRun(readFileSync(file, 'utf8'));
  const path = join(docs, 'performance.md');
  const before = readFileSync(path, 'utf8');
  if (values.table === undefined) {
    const [page, plot] = [renderPage(before, tables, run), plotGrowth(growth, run.results)];
    writeFileSync(join(docs, PLOT_FILE), plot);
    writeFileSync(path, page);
  } else {
    const table = tables[values.table];
    if (table === undefined) throw new Error(`Choose a table from: ${Object.keys(tables).join(', ')}`);
    writeFileSync(path, renderSeparately(before, values.table, table, run));
  }
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
