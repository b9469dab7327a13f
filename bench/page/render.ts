/** Replaces the parts of pages between `<!-- generated: NAME -->` and `<!-- end -->`. */
import { fails, guardOf, missesTarget } from '../runner/guard.ts';
import type { NamedResult, Run } from '../runner/judge.ts';
import { boundOf, format, setupOf } from '../runner/print.ts';
import { HOW_TO_RUN } from './read-run.ts';

/** In a cell, `{ID}` is the value of that result, and `{ID unit}` is its value and its own unit. */
export type Row = readonly [measure: string, result: string, baseline: string];
/** The rows of each benchmark. */
export type Table = Readonly<Record<string, readonly Row[]>>;

const PLACEHOLDER = /\{([\w.-]+)( unit)?\}/g;

export function renderPages(pages: readonly string[], tables: Readonly<Record<string, Table>>, run: Run): string[] {
  const needed = new Set(Object.values(tables).flatMap((table) => Object.keys(table)));
  const absent = [...needed].filter((name) => !run.results.some(({ benchmark }) => benchmark === name));
  if (absent.length > 0) throw new Error(`The run lacks ${absent.join(' ')}. ${HOW_TO_RUN}`);
  let texts = replacePart(pages, 'run', `The figures are ${kindOf(run)} from one run: ${setupOf(run)}.`);
  texts = replacePart(texts, 'verdict', describeVerdict(run, JSON.stringify(tables)));
  for (const [name, table] of Object.entries(tables)) texts = replacePart(texts, name, renderTable(table, run));
  return texts;
}

/** Replaces one table, which then names its own machine. */
export function renderSeparately(pages: readonly string[], name: string, table: Table, run: Run): string[] {
  const source = `These figures are ${kindOf(run)} from a separate run: ${setupOf(run)}.`;
  return replacePart(pages, name, `${source}\n\n${renderTable(table, run)}`);
}

function kindOf({ repeats }: Run): string {
  return repeats === 1 ? 'single measurements' : `medians of ${repeats}`;
}

function replacePart(pages: readonly string[], name: string, content: string): string[] {
  const start = `<!-- generated: ${name} -->`;
  const end = '<!-- end -->';
  const part = new RegExp(`${start}(?:(?!<!--).)*${end}`, 's');
  if (pages.filter((page) => part.test(page)).length !== 1)
    throw new Error(`Add ${start} and ${end} to exactly one page.`);
  return pages.map((page) => page.replace(part, () => `${start}\n\n${content}\n\n${end}`));
}

/** Counts failures and missed targets, and lists those that none of the `cells` shows. */
function describeVerdict({ results }: Run, cells: string): string {
  const shown = new Set([...cells.matchAll(PLACEHOLDER)].map(([, id]) => id));
  const others = results
    .filter((result) => !shown.has(result.id) && (!result.holds || fails(result)))
    .map((result) => {
      const bounds = Object.entries({ target: markTarget(result), guard: markGuard(result) })
        .flatMap(([name, text]) => (text === undefined ? [] : [`${name} ${text}`]))
        .join('; ');
      return `- \`${result.id}\`: ${whyUnmeasured(result) ?? `${format(result.value)} ${result.unit} (${bounds})`}`;
    });
  const failed = results.filter(fails).length;
  const missed = results.filter(missesTarget).length;
  const guards = failed === 0 ? 'No guard fails.' : `The run **fails ${failed}** of its guards.`;
  return [
    missed === 0 ? guards : `${guards} The run **misses ${missed}** of its targets.`,
    ...(others.length === 0 ? [] : ['The tables do not show these results:', others.join('\n')]),
  ].join('\n\n');
}

function renderTable(table: Table, run: Run): string {
  const rows = Object.entries(table).flatMap(([name, own]) => own.map((row) => renderRow(name, row, run)));
  return ['| Measure | Result | Baseline | Target | Guard | NAME |', '|---|---|---|---|---|---|', ...rows].join('\n');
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
  const bounds = [markTarget, markGuard].map((mark) => used.flatMap((result) => mark(result) ?? []).join('; '));
  const shown = unmeasured === undefined ? [...filled, ...bounds] : [unmeasured, '', '', ''];
  return `| ${[measure, ...shown, `\`${benchmark}\``].join(' | ')} |`;
}

function markTarget(result: NamedResult): string | undefined {
  const target = boundOf(result);
  return target && `${missesTarget(result) ? '**missed:**' : 'met:'} ${target}`;
}

function markGuard(result: NamedResult): string | undefined {
  const guard = boundOf(guardOf(result));
  return guard && (fails(result) ? `**fails:** ${guard}` : guard);
}

function whyUnmeasured({ skipped, value }: NamedResult): string | undefined {
  if (skipped !== undefined) return `skipped: ${skipped}`;
  return Number.isNaN(value) ? '**did not finish**' : undefined;
}
