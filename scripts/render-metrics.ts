/** Generates the metrics reference from the table of metrics. */

interface MetricRow {
  readonly type: string;
  readonly help: string;
  readonly labels: Readonly<Record<string, readonly string[]>>;
}

export function renderMetrics(table: Readonly<Record<string, MetricRow>>): string {
  const rows = Object.entries(table).map(
    ([name, { type, help, labels }]) => `| \`${name}\` | ${type} | ${renderLabels(labels)} | ${cell(help)} |`,
  );
  return [
    '# Metrics',
    '',
    '<!-- Written by `npm run docs` from packages/protocol/src/monitoring/metrics.ts. Change that file, not this one. -->',
    '',
    'The hub serves Prometheus metrics at `GET /metrics`, over plain HTTP. By default it listens on 127.0.0.1, and the',
    'port is the port for hosts plus one. `--metrics HOST:PORT` changes the address, and `rollcall hub status` shows it.',
    'Restrict access to the metrics: an attacker who can read them and also send requests could tell from the counters',
    'whether a token is about to be disabled.',
    '',
    '```yaml',
    'scrape_configs:',
    '  - job_name: rollcall',
    '    static_configs: [{ targets: ["127.0.0.1:7444"] }]',
    'rule_files: [rollcall.rules.yaml]',
    '```',
    '',
    '[`deploy/prometheus/rollcall.rules.yaml`](../../deploy/prometheus/rollcall.rules.yaml) contains alert rules. Each alert says what to do.',
    '',
    'Metric names, types and labels stay the same in later versions. Labels have only the values that are listed below,',
    'and never contain a host, fingerprint, address or token. Counters start at zero when the hub starts. If the hub',
    'cannot read its database, the metrics about registered hosts are missing, and `rollcall_check_ok` is 0.',
    '',
    'The hub does not serve the metrics named `rollcall_agent_…`. Run `rollcall agent metrics` on each host to print them.',
    'The [glossary](../concepts/glossary.md) defines the terms in the descriptions.',
    '',
    '| metric | type | labels | what |',
    '|---|---|---|---|',
    ...rows,
    '',
  ].join('\n');
}

function renderLabels(labels: MetricRow['labels']): string {
  return Object.entries(labels)
    .map(
      ([label, words]) =>
        `\`${label}\`: ${words.map((word) => (word.includes(' ') ? word : `\`${word}\``)).join(', ')}`,
    )
    .join('<br>');
}

/** A vertical bar would end the cell. */
function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}
