/** `node bench/page/main.ts RESULTS [DOCS]` writes the tables and the plot of docs/performance.md from one run. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { plotGrowth } from './plot.ts';
import { parseRun } from './read-run.ts';
import { PLOT_FILE, renderPage } from './render.ts';
import { growth, tables } from './tables.ts';

const [file, docs = join(import.meta.dirname, '../../docs')] = process.argv.slice(2);
try {
  if (file === undefined) throw new Error('Usage: node bench/page/main.ts RESULTS [DOCS]');
  const run = parseRun(readFileSync(file, 'utf8'));
  const path = join(docs, 'performance.md');
  const [page, plot] = [renderPage(readFileSync(path, 'utf8'), tables, run), plotGrowth(growth, run.results)];
  writeFileSync(join(docs, PLOT_FILE), plot);
  writeFileSync(path, page);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
