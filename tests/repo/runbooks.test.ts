/** Alerts, runbooks and their index stay in step. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { root } from './source-tree.ts';

interface Rule {
  readonly alert: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook?: string };
}

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const { groups } = parse(read('deploy/prometheus/rollcall.rules.yaml')) as { groups: { rules: Rule[] }[] };
const rules = groups.flatMap((group) => group.rules);

it.each(rules)('$alert links to a complete runbook with the same severity', ({ alert, labels, annotations }) => {
  const path = `docs/runbooks/${alert}.md`;
  expect(annotations.runbook).toBe(path);
  expect(read(path).match(/^#+ .+/gm)).toEqual([`# ${alert}`, '## Risk', '## Check', '## Fix', '## Verify']);
  expect(read(path)).toContain(`Severity: **${labels.severity}**.`);
});

it('has no runbook without an alert', () => {
  const expected = ['README.md', ...rules.map(({ alert }) => `${alert}.md`)];
  expect(readdirSync(join(root, 'docs/runbooks')).sort()).toEqual(expected.sort());
});

it('lists every alert in the index', () => {
  expect(read('docs/runbooks/README.md').match(/^\| \[.+? \| \w+ \|/gm)).toEqual(
    rules.map(({ alert, labels }) => `| [${alert}](${alert}.md) | ${labels.severity} |`),
  );
});
