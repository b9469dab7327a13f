/** The runner of the benchmarks and the generator of their page, with invented results. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { atMost, type BenchResult, figure, skipped } from '../../bench/measure.ts';
import { plotGrowth } from '../../bench/page/plot.ts';
import { parseRun } from '../../bench/page/read-run.ts';
import { renderPage, renderSeparately } from '../../bench/page/render.ts';
import { tables } from '../../bench/page/tables.ts';
import { judge, type Run } from '../../bench/runner/judge.ts';
import { verdictOf } from '../../bench/runner/print.ts';
import { root } from './source-tree.ts';

const setup = { machine: 'two cores', peers: { Vault: '2.0.1' }, repeats: 3 };

describe('the runner', () => {
  it.each([
    { values: [1, 3, 3], bound: 2, verdict: 'Missed: a.time' },
    { values: [3, 1, 1], bound: 2, verdict: 'Every bound holds.' },
    { values: [0, 1, 0], bound: 0, verdict: 'Missed: a.time' },
    { values: [1, 1, Number.NaN], bound: 2, verdict: 'Missed: a.time' },
  ])('judges $values against $bound', async ({ values, bound, verdict }) => {
    const left = [...values];
    const run = async () => [atMost('a.time', left.shift() ?? 0, 's', bound)];
    expect(verdictOf(await judge({ name: 'a', run, needs: ['Vault'] }, setup, vi.fn()))).toBe(verdict);
    expect(left).toEqual([]);
  });

  it('skips a benchmark without its peer or without results', async () => {
    const run = vi.fn(async () => []);
    expect(await judge({ name: 'a', run, needs: ['Vault', 'nginx'] }, setup, vi.fn())).toEqual([
      skipped('a', 'needs nginx'),
    ]);
    expect(run).not.toHaveBeenCalled();
    expect(verdictOf(await judge({ name: 'a', run }, setup, vi.fn()))).toBe('Skipped: a');
  });

  it('counts an error as a miss', async () => {
    const [error, onError] = [new Error('broken'), vi.fn()];
    expect(verdictOf(await judge({ name: 'a', run: () => Promise.reject(error) }, setup, onError))).toBe('Missed: a');
    expect(onError).toHaveBeenCalledWith(error);
  });
});

describe('the performance page', () => {
  const page = '<!-- generated: run --><!-- end -->\nkept\n<!-- generated: one -->old<!-- end -->';
  const render = (results: BenchResult[], text = page) => {
    const saved = JSON.stringify({ ...setup, results: results.map((result) => ({ ...result, benchmark: 'a' })) });
    return renderPage(
      text,
      { one: { a: [['Time', '{a.time unit}', 'Vault: {a.peer} s']] } },
      parseRun(`\uFEFF${saved}\r\n`),
    );
  };
  const peer = figure('a.peer', 1_400, 's');

  it.each([
    [[atMost('a.time', 1, 's', 2), peer], '| Time | 1 s | Vault: 1,400 s | at most 2 | `a` |'],
    [[atMost('a.time', 3, 's', 2), peer], '| Time | 3 s | Vault: 1,400 s | **missed:** at most 2 | `a` |'],
    [[figure('a.time', 1, 's'), peer, atMost('a.other', 3, 's', 2)], '- `a.other`: **missed** with 3 s (at most 2)'],
    [[skipped('a', 'needs Vault')], '| Time | skipped: needs Vault |'],
    [[atMost('a', Number.NaN, '', 0)], '| Time | **did not finish** |'],
  ])('shows case %#', (results, line) => {
    const text = render(results);
    expect(text).toContain(line);
    expect(text).toContain('two cores, Vault 2.0.1');
    expect(text).not.toContain('- `a.time`');
    expect(text.includes('Every bound holds')).toBe(results.every(({ holds }) => holds));
    expect(render(results, text)).toBe(text);
  });

  it('refuses an incomplete run or page', () => {
    expect(() => render([])).toThrow('The run lacks a.');
    expect(() => render([peer])).toThrow('no result a.time');
    expect(() => render([peer], page.replace('<!-- end -->', ''))).toThrow('Add <!-- generated: run -->');
    expect(() => parseRun('Every bound holds.')).toThrow('no benchmark results');
  });

  it('joins the parts of a run, in which only an unfinished benchmark may run again', () => {
    const part = (benchmark: string, result: BenchResult, machine = setup.machine) =>
      `${JSON.stringify({ ...setup, machine, results: [{ ...result, benchmark }] })}\n`;
    const [unfinished, missed] = [part('a', atMost('a', Number.NaN, '', 0)), part('a', atMost('a.time', 3, 's', 2))];
    const { results } = parseRun(`${unfinished}built\n${part('b', figure('b.time', 1, 's'))}${missed}`);
    expect(results.map(({ id }) => id)).toEqual(['b.time', 'a.time']);
    expect(() => parseRun(missed + part('a', atMost('a.time', 1, 's', 2)))).toThrow('has a twice');
    expect(() => parseRun(missed + part('b', peer, 'eight cores'))).toThrow('differ in their machine');
  });

  it('has a place for every table, and keeps the soak', () => {
    const real = readFileSync(join(root, 'docs/performance.md'), 'utf8');
    const names = Object.values(tables).flatMap((table) => Object.keys(table));
    const run: Run = { ...setup, results: names.map((benchmark) => ({ ...skipped(benchmark, 'test'), benchmark })) };
    expect(renderPage(real, tables, run)).toContain(/## With nobody present.*?\n## /s.exec(real)?.[0]);
  });

  it('rewrites one table from a separate run, and names its machine', () => {
    const run = parseRun(JSON.stringify({ ...setup, results: [{ ...peer, benchmark: 'a' }] }));
    const text = 'Before\n\n<!-- generated: one -->\n\nold\n\n<!-- end -->\n';
    const written = renderSeparately(text, 'one', { a: [['Time', '{a.peer unit}', '']] }, run);
    expect(written).toMatch(/^Before.*separate run: two cores.*\| Time \| 1,400 s /s);
  });

  it('plots hosts on a logarithmic scale, and costs from zero', () => {
    const growth = { title: 'Cost', ids: /^a\.(\d+)$/ };
    const results = [figure('a.1000', 2, 'ms'), figure('a.10', 1, 'ms'), figure('a.100', 1, 'ms'), peer];
    expect(plotGrowth(growth, results)).toContain('points="90,155 335,155 580,70"');
    expect(() => plotGrowth(growth, results.slice(2))).toThrow('needs two results');
  });
});
