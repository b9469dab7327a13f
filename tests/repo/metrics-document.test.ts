import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { agentMetricTable, type MetricRow, metricTable } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { renderMetrics } from '../../scripts/render-metrics.ts';
import { root } from './source-tree.ts';

const table = { ...metricTable, ...agentMetricTable };
const rows: readonly (readonly [string, MetricRow])[] = Object.entries(table);

it('docs/reference/metrics.md is up to date (fix: npm run docs)', () => {
  expect(readFileSync(join(root, 'docs/reference/metrics.md'), 'utf8')).toBe(renderMetrics(table));
});

it('detects an added, removed or changed row', () => {
  const row: MetricRow = { type: 'gauge', help: 'a | b', labels: { job: ['x', 'a code'] } };
  const page = renderMetrics({ rollcall_x: row });
  expect(page).toContain('| `rollcall_x` | gauge | `job`: `x`, a code | a \\| b |');
  expect(renderMetrics({ rollcall_x: { ...row, type: 'counter' } })).not.toBe(page);
  expect(renderMetrics({})).not.toBe(page);
});

/** Checks the conventions of prometheus.io/docs/practices/naming without needing promtool. */
function faults(name: string, { type, help, labels }: MetricRow): readonly string[] {
  return [
    ...(/^rollcall_[a-z_]+$/.test(name) ? [] : ['name']),
    ...((type === 'counter') === name.endsWith('_total') ? [] : ['total']),
    ...(type === 'histogram' && !name.endsWith('_seconds') ? ['unit'] : []),
    ...(/_(?:ms|millis\w*|minutes|hours|days|kb|count|sum|bucket)$/.test(name) ? ['unit'] : []),
    ...(help.length > 10 && help.endsWith('.') ? [] : ['help']),
    ...(Object.keys(labels).some((label) => !/^[a-z]+(?:_[a-z]+)*$/.test(label) || label === 'le') ? ['label'] : []),
    ...(Object.keys(labels).some((label) => /host|token|fingerprint|address|tenant|instance/.test(label))
      ? ['secret']
      : []),
    ...(Object.values(labels).some((words) => words.length === 0 || words.length > 20) ? ['words'] : []),
  ];
}

describe('every metric', () => {
  it.each(rows)('%s follows the Prometheus naming rules and has no per-host label', (name, row) => {
    expect(faults(name, row)).toEqual([]);
  });

  it.each<readonly [string, Partial<MetricRow>, string]>([
    ['rollcall_x', { type: 'counter' }, 'total'],
    ['rollcall_x_total', { type: 'gauge' }, 'total'],
    ['x', {}, 'name'],
    ['rollcall_x_ms', {}, 'unit'],
    ['rollcall_x', { type: 'histogram' }, 'unit'],
    ['rollcall_x', { help: 'X' }, 'help'],
    ['rollcall_x', { labels: { host: ['a'] } }, 'secret'],
    ['rollcall_x', { labels: { job: [] } }, 'words'],
  ])('detects: %s %j', (name, change, fault) => {
    expect(faults(name, { type: 'gauge', help: 'What it counts.', labels: {}, ...change })).toContain(fault);
  });
});
