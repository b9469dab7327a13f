/** Replaces the parts of a page between `<!-- generated: NAME -->` and `<!-- end -->`. */
import { isMissed, type NamedResult, type Run } from '../runner/judge.ts';
import { boundOf, format, setupOf } from '../runner/print.ts';
import { HOW_TO_RUN } from './read-run.ts';

/** In a cell, `{ID}` is the value of that result, and `{ID unit}` is its value and its own unit. */
export type Row = readonly [measure: string, result: string, baseline: string];
/** The rows of each benchmark. */
export type Table = Readonly<Record<string, readonly Row[]>>;

export const PLOT_FILE = 'images/growth.svg';
const PLACEHOLDER = /\{([\w.-]+)( unit)?\}/g;

export function renderPage(page: string, tables: Readonly<Record<string, Table>>, run: Run): string {
  const needed = new Set(Object.values(tables).flatMap((table) => Object.keys(table)));
  const absent = [...needed].filter((name) => !run.results.some(({ benchmark }) => benchmark === name));
  if (absent.length > 0) throw new Error(`The run lacks ${absent.join(' ')}. ${HOW_TO_RUN}`);
  let text = replacePart(page, 'run', describeRun(run, JSON.stringify(tables)));
  for (const [name, table] of Object.entries(tables)) text = replacePart(text, name, renderTable(table, run));
  return text;
}

/** Replaces one table, which then names its own machine. */
export function renderSeparately(page: string, name: string, table: Table, run: Run): string {
  const source = `These figures are ${kindOf(run)} from a separate run: ${setupOf(run)}.`;
  return replacePart(page, name, `${source}\n\n${renderTable(table, run)}`);
}

function kindOf({ repeats }: Run): string {
  return repeats === 1 ? 'single measurements' : `medians of ${repeats}`;
}

function replacePart(page: string, name: string, content: string): string {
  const [start, end] = [`<!-- generated: ${name} -->`, '<!-- end -->'];
  const part = new RegExp(`${start}(?:(?!<!--).)*${end}`, 's');
  if (!part.test(page)) throw new Error(`Add ${start} and ${end} to the page.`);
  return page.replace(part, () => `${start}\n\n${content}\n\n${end}`);
}

/** Lists the misses that none of the `cells` shows. */
function describeRun(run: Run, cells: string): string {
  const shown = new Set([...cells.matchAll(PLACEHOLDER)].map(([, id]) => id));
  const misses = run.results.filter(({ holds }) => !holds);
  const others = misses
    .filter(({ id }) => !shown.has(id))
    .map((result) => {
      const problem =
        whyUnmeasured(result) ?? `**missed** with ${format(result.value)} ${result.unit} (${boundOf(result)})`;
      return `- \`${result.id}\`: ${problem}`;
    });
  return [
    `The figures are ${kindOf(run)} from one run: ${setupOf(run)}.`,
    misses.length === 0 ? 'Every bound holds.' : `The run **misses ${misses.length}** of its bounds.`,
    ...(others.length === 0 ? [] : ['The tables mark the misses, except:', others.join('\n')]),
    `![The hub's processor time for a rotation, by the size of the fleet](${PLOT_FILE})`,
  ].join('\n\n');
}

function renderTable(table: Table, run: Run): string {
  const rows = Object.entries(table).flatMap(([name, own]) => own.map((row) => renderRow(name, row, run)));
  return ['| Measure | Result | Baseline | Bound | NAME |', '|---|---|---|---|---|', ...rows].join('\n');
}

function renderRow(benchmark: string, [measure, ...cells]: Row, { results }: Run): string {
  const used: NamedResult[] = [];
  const fill = (_: string, id: string, withUnit?: string): string => {
    // A benchmark that was skipped or did not finish has one result, under its own name. A row can quote another
    // benchmark, whose name is then the first part of the id.
    const ids = [id, benchmark, id.split('.')[0]?.replaceAll('_', '-')];
    const result = ids.flatMap((wanted) => results.filter((one) => one.id === wanted))[0];
    if (result === undefined) throw new Error(`The run has no result ${id}. Correct bench/page/tables.ts.`);
    used.push(result);
    return withUnit ? `${format(result.value)} ${result.unit}` : format(result.value);
  };
  const filled = cells.map((cell) => cell.replaceAll(PLACEHOLDER, fill));
  const unmeasured = used.map(whyUnmeasured).find((why) => why !== undefined);
  const bounds = used
    .filter((result) => boundOf(result) !== undefined)
    .map((result) => (isMissed(result) ? `**missed:** ${boundOf(result)}` : boundOf(result)));
  const shown = unmeasured === undefined ? [...filled, bounds.join('; ')] : [unmeasured, '', ''];
  return `| ${[measure, ...shown, `\`${benchmark}\``].join(' | ')} |`;
}

function whyUnmeasured({ skipped, value }: NamedResult): string | undefined {
  if (skipped !== undefined) return `skipped: ${skipped}`;
  return Number.isNaN(value) ? '**did not finish**' : undefined;
}
