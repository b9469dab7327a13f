/** The runner of the benchmarks and the generator of their page, with invented results. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { atLeast, atMost, type BenchResult, figure, skipped } from '../../bench/measure.ts';
import { plotGrowth } from '../../bench/page/plot.ts';
import { parseRun } from '../../bench/page/read-run.ts';
import { renderPages, renderSeparately } from '../../bench/page/render.ts';
import { PAGES, tables } from '../../bench/page/tables.ts';
import { fails, guardOf, withVerdict } from '../../bench/runner/guard.ts';
import { judge, type Run } from '../../bench/runner/judge.ts';
import { lineOf, verdictOf } from '../../bench/runner/print.ts';
import { type Recorded, recorded } from '../../bench/runner/recorded.ts';
import { matchIdsOf } from './result-ids.ts';
import { repositoryFiles, root } from './source-tree.ts';

const setup = { machine: 'two cores', peers: { Vault: '2.0.1' }, repeats: 3 };

describe('the runner', () => {
  it.each([
    { values: [1, 3, 3], bound: 2, verdict: 'Missed targets: a.time\nFailed: a.time' },
    { values: [3, 1, 1], bound: 2, verdict: 'No guard fails.' },
    { values: [0, 1, 0], bound: 0, verdict: 'Missed targets: a.time\nFailed: a.time' },
    { values: [1, 1, Number.NaN], bound: 2, verdict: 'Missed targets: a.time\nFailed: a.time' },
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
    expect(verdictOf(await judge({ name: 'a', run }, setup, vi.fn()))).toBe('Skipped: a\nNo guard fails.');
  });

  it('counts an error as a failure', async () => {
    const error = new Error('broken');
    const onError = vi.fn();
    expect(verdictOf(await judge({ name: 'a', run: () => Promise.reject(error) }, setup, onError))).toBe('Failed: a');
    expect(onError).toHaveBeenCalledWith(error);
  });
});

describe('guards', () => {
  const table: Record<string, Recorded> = {
    'a.time': { figure: 4, better: 'lower', noise: 0.25 },
    'a.rate': { figure: 1.07, better: 'higher', noise: 0.1 },
  };

  it.each([
    [atMost('a.time', 1, 's', 2), { atMost: 5 }],
    [atMost('a.time', 1, 's', 9), { atMost: 5 }],
    [figure('a.time', 1, 's'), { atMost: 5 }],
    [atLeast('a.rate', 1, '', 2), { atLeast: 0.963 }],
    [atMost('a.time', 1, 'failed requests', 0), { atMost: 0 }],
    [atMost('a.other', 1, 's', 2), { atMost: 2 }],
    [atLeast('a.other', 1, '', 2), { atLeast: 2 }],
    [figure('a.other', 1, 's'), undefined],
  ])('of %j is %j', (result, guard) => {
    expect(guardOf(result, table)).toEqual(guard);
  });

  it.each(Object.entries(recorded))('%s passes at its recorded figure, and fails at half as good', (id, row) => {
    const worse = row.better === 'lower' ? row.figure * 2 : row.figure / 2;
    expect([row.figure, worse, Number.NaN].map((value) => fails(figure(id, value, '')))).toEqual([false, true, true]);
    expect(fails(skipped(id, 'needs Vault'))).toBe(false);
  });

  it.each([
    [0.3, 'guard holds: at most 0.988; target met: at most 0.3', 'No guard fails.'],
    [
      0.988,
      'guard holds: at most 0.988; target missed: at most 0.3',
      'Missed targets: fleet.rotation\nNo guard fails.',
    ],
    [
      0.989,
      'guard FAILS: at most 0.988; target missed: at most 0.3',
      'Missed targets: fleet.rotation\nFailed: fleet.rotation',
    ],
  ])('shows the guard and the target of %d', (value, line, verdict) => {
    const result = atMost('fleet.rotation', value, 'intervals', 0.3);
    expect(lineOf(result)).toContain(line);
    expect(verdictOf([result])).toBe(verdict);
    expect(withVerdict(result)).toEqual({
      ...result,
      target: line.includes('target met') ? 'met' : 'missed',
      guard: { atMost: 0.988 },
      fails: verdict.includes('Failed'),
    });
  });

  it('fails a result that meets its target and is worse than its guard', () => {
    const verdicts = [2, 2.4].map((value) => withVerdict(atMost('start.npm_version', value, 'times', 2.5)));
    expect(verdicts).toMatchObject([
      { target: 'met', fails: false },
      { target: 'met', fails: true },
    ]);
  });

  it('records only results that a benchmark produces (fix: correct bench/runner/recorded.ts)', () => {
    const matchers = repositoryFiles()
      .filter(({ path }) => /^bench\/(?!page\/|runner\/).*\.ts$/.test(path))
      .map(({ text }) => matchIdsOf(text));
    const unknown = ['fleet.rotations', 'start.npm_status', 'libraries.rust_of_open', 'list-release.changed.of_now'];
    const ids = [...Object.keys(recorded), ...unknown];
    expect(ids.filter((id) => !matchers.some((matches) => matches(id)))).toEqual(unknown);
  });
});

describe('the performance page', () => {
  const page =
    '<!-- generated: run --><!-- end --><!-- generated: verdict --><!-- end -->\nkept\n<!-- generated: one -->old<!-- end -->';
  const render = (results: BenchResult[], text = page) => {
    const saved = JSON.stringify({ ...setup, results: results.map((result) => ({ ...result, benchmark: 'a' })) });
    return renderPages(
      [text],
      { one: { a: [['Time', '{a.time unit}', 'Vault: {a.peer} s']] } },
      parseRun(`\uFEFF${saved}\r\n`),
    ).join('');
  };
  const peer = figure('a.peer', 1_400, 's');

  it.each([
    [[atMost('a.time', 1, 's', 2), peer], '| Time | 1 s | Vault: 1,400 s | met: at most 2 | at most 2 | `a` |'],
    [
      [atMost('a.time', 3, 's', 2), peer],
      '| Time | 3 s | Vault: 1,400 s | **missed:** at most 2 | **fails:** at most 2 | `a` |',
    ],
    [
      [figure('a.time', 1, 's'), peer, atMost('a.other', 3, 's', 2)],
      '- `a.other`: 3 s (target **missed:** at most 2; guard **fails:** at most 2)',
    ],
    [
      [figure('a.time', 1, 's'), peer, atMost('fleet.rotation', 0.5, 's', 0.3)],
      '(target **missed:** at most 0.3; guard at most 0.988)',
    ],
    [[skipped('a', 'needs Vault')], '| Time | skipped: needs Vault |'],
    [[atMost('a', Number.NaN, '', 0)], '| Time | **did not finish** |'],
  ])('shows case %#', (results, line) => {
    const text = render(results);
    expect(text).toContain(line);
    expect(text).toContain('two cores, Vault 2.0.1');
    expect(text).not.toContain('- `a.time`');
    expect(text.includes('No guard fails')).toBe(!results.some(fails));
    expect(text.includes('**misses 1** of its targets')).toBe(
      results.some((one) => one.atMost !== undefined && !one.holds),
    );
    expect(render(results, text)).toBe(text);
  });

  it('refuses an incomplete run or page', () => {
    expect(() => render([])).toThrow('The run lacks a.');
    expect(() => render([peer])).toThrow('no result a.time');
    expect(() => render([peer], page.replace('<!-- end -->', ''))).toThrow('Add <!-- generated: run -->');
    expect(() => parseRun('No guard fails.')).toThrow('no benchmark results');
  });

  it('writes each table to the one page that has its place', () => {
    const run: Run = { ...setup, results: [{ ...peer, benchmark: 'a' }] };
    const write = (pages: string[]): string[] => renderSeparately(pages, 'one', { a: [['Time', '{a.peer}', '']] }, run);
    expect(write(['other', page])).toEqual(['other', expect.stringContaining('| Time | 1,400 |')]);
    expect(() => write([page, page])).toThrow('exactly one page');
  });

  it('joins the parts of a run, in which only an unfinished benchmark may run again', () => {
    const part = (benchmark: string, result: BenchResult, machine = setup.machine) =>
      `${JSON.stringify({ ...setup, machine, results: [{ ...result, benchmark }] })}\n`;
    const unfinished = part('a', atMost('a', Number.NaN, '', 0));
    const missed = part('a', atMost('a.time', 3, 's', 2));
    const { results } = parseRun(`${unfinished}built\n${part('b', figure('b.time', 1, 's'))}${missed}`);
    expect(results.map(({ id }) => id)).toEqual(['b.time', 'a.time']);
    expect(() => parseRun(missed + part('a', atMost('a.time', 1, 's', 2)))).toThrow('has a twice');
    expect(() => parseRun(missed + part('b', peer, 'eight cores'))).toThrow('differ in their machine');
  });

  it('has a place for every table, and keeps the soak', () => {
    const real = PAGES.map((path) => readFileSync(join(root, path), 'utf8'));
    const names = Object.values(tables).flatMap((table) => Object.keys(table));
    const run: Run = { ...setup, results: names.map((benchmark) => ({ ...skipped(benchmark, 'test'), benchmark })) };
    expect(renderPages(real, tables, run).join('')).toContain(/## With nobody present.*/s.exec(real.join(''))?.[0]);
  });

  it('rewrites one table from a separate run, and names its machine', () => {
    const run = parseRun(JSON.stringify({ ...setup, results: [{ ...peer, benchmark: 'a' }] }));
    const text = 'Before\n\n<!-- generated: one -->\n\nold\n\n<!-- end -->\n';
    const [written] = renderSeparately([text], 'one', { a: [['Time', '{a.peer unit}', '']] }, run);
    expect(written).toMatch(/^Before.*separate run: two cores.*\| Time \| 1,400 s /s);
  });

  it('plots hosts on a logarithmic scale, and costs from zero', () => {
    const growth = { title: 'Cost', ids: /^a\.(\d+)$/ };
    const results = [figure('a.1000', 2, 'ms'), figure('a.10', 1, 'ms'), figure('a.100', 1, 'ms'), peer];
    expect(plotGrowth(growth, results)).toContain('points="90,155 335,155 580,70"');
    expect(() => plotGrowth(growth, results.slice(2))).toThrow('needs two results');
  });
});
