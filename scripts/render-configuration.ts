/** Generates the configuration reference from the tables that read configuration files. */
import { type ConfigKey, type ConfigTable, flagName } from '@rollcall/protocol';

export function renderConfiguration(hub: ConfigTable, agent: ConfigTable): string {
  return `${[
    '# Configuration',
    '<!-- Written by `npm run docs` from packages/protocol/src/config. Change those files, not this one. -->',
    [
      'The hub (the Rollcall server) and the agent (the daemon on each host) each read one YAML file, given with',
      '`--config`. Unknown keys are errors. A change requires a restart, unless the description of the key says',
      '"Reloaded on SIGHUP". The [glossary](../concepts/glossary.md) defines the terms on this page.',
      '',
      'A flag overrides an environment variable, which overrides the file. The name of the variable is `ROLLCALL_`',
      'followed by the key in uppercase, with underscores in place of dots. For example, the variable for',
      '`first_use.min_age` is `ROLLCALL_FIRST_USE_MIN_AGE`. The variable',
      '[`ROLLCALL_POD_VOLUMES`](kubernetes.md#volumes) is the only setting that has no key or flag.',
    ].join('\n'),
    ...renderProgram('Hub', hub),
    ...renderProgram('Agent', agent),
  ].join('\n\n')}\n`;
}

function renderProgram(title: string, table: ConfigTable): readonly string[] {
  const file = `${title.toLowerCase()}.example.yaml`;
  const rows = Object.values(table);
  const settings = rows
    .filter(({ kind }) => !('items' in kind))
    .map((row) => renderRow(`\`${row.key}\`<br>\`--${flagName(row)}\``, describe(row), row.example));
  return [
    `## ${title}`,
    `[${file}](../../deploy/${file}) is an example file with all keys.`,
    renderTable('key and flag', settings),
    ...rows.flatMap(renderList),
  ];
}

function renderList(row: ConfigKey): readonly string[] {
  if (!('items' in row.kind)) return [];
  const items = Object.values(row.kind.items).map(({ key, about, example, isRequired }) =>
    renderRow(`\`${key}\``, isRequired === true ? `${about} Required.` : about, example),
  );
  return [
    `### ${row.key}`,
    `${describe(row)} This list has no flag or environment variable. Each item has these keys:`,
    renderTable('key', items),
  ];
}

function describe({ about, isLive }: ConfigKey): string {
  return isLive ? `${about} Reloaded on SIGHUP.` : about;
}

function renderTable(heading: string, rows: readonly string[]): string {
  return [`| ${heading} | meaning |`, '|---|---|', ...rows].join('\n');
}

function renderRow(name: string, about: string, example: string): string {
  return `| ${name} | ${about}<br>Example: \`${example}\` |`;
}
