/**
 * `rollcall host import`: reads a list of hosts from a file, adds them to the hub's registry, and reports the outcome
 * of each row. The hub adds either all hosts or none. The parsers for the file formats are in `host-formats`.
 */

import { RollcallError } from '@rollcall/core/errors';
import { decodeLossyText, whyNotText } from '@rollcall/core/text';
import { countOf } from '@rollcall/core/wording';
import { type ImportHostsAnswer, routes } from '@rollcall/protocol';
import { readCsv } from '../../host-formats/csv.ts';
import { readJson, readYaml } from '../../host-formats/documents.ts';
import { type HostInFile, HostList, invalidHostFile } from '../../host-formats/host-list.ts';
import { readHostLines } from '../../host-formats/lines.ts';
import { readPlainFile } from '../../input/input-file.ts';
import { indented, type View, wrap } from '../../output/page.ts';
import { type Cell, formatTable } from '../../output/table.ts';
import { defineVerb } from '../../verb.ts';

const HOST_FILE_MAX_BYTES = 4_194_304; // 4 MiB

interface ImportOptions {
  readonly dryRun?: boolean;
  readonly existing?: boolean;
}

/** The hub's result for one host. `place` is the location of that host in the file, such as its line. */
type ReportedRow = ImportHostsAnswer['rows'][number] & { readonly place: string };

export const importHosts = defineVerb<ImportOptions>({
  usage: 'import <file>',
  summary: 'Add hosts from a list, CSV, JSON or an Ansible inventory',
  details: 'If any row is invalid, no host is added.',
  examples: [
    'rollcall host import fleet.csv --dry-run     (header: host,address)',
    'rollcall host import fleet.json --existing   ([{"host":"agent-1"}, …])',
    'rollcall host import inventory.ini',
    'rollcall host import - < fleet.txt           (one host on each line)',
  ],
  options: [
    { flags: '--dry-run', description: 'validate the file without adding hosts' },
    { flags: '--existing', description: 'the hosts already derive their keys from the master key' },
  ],
  run: async (context, [file = ''], { dryRun = false, existing = false }) => {
    const bytes = await readPlainFile(context, file, HOST_FILE_MAX_BYTES);
    const hosts = parseHostFile(bytes, (note) => context.progress(`note: ${note}`));
    const body = {
      dryRun,
      hosts: hosts.map(({ place: _place, ...host }) => ({ ...host, ...(existing ? { existing } : {}) })),
    };
    const answer = await context.hub().call(routes.importHosts, { body });
    const rows = withLocations(answer, hosts);
    const result = { json: { ...answer, rows }, text: formatImport({ ...answer, rows }, existing, context.view) };
    if (answer.refused === 0) return result;
    return { ...result, failure: new RollcallError('import_refused', { refused: answer.refused }) };
  },
});

/** Adds each host's location in the file to its result. The hub returns the rows in request order. */
function withLocations({ rows }: ImportHostsAnswer, hosts: readonly HostInFile[]): ReportedRow[] {
  return rows.map((row, at) => ({ ...row, place: hosts[at]?.place ?? '' }));
}

function formatImport(
  answer: Omit<ImportHostsAnswer, 'rows'> & { readonly rows: readonly ReportedRow[] },
  existing: boolean,
  view: View,
): string[] {
  const rows = answer.rows.map((row) => ({
    cells: [row.place, row.host, outcomeCell(row, view), row.code ?? ''],
    below: row.hint === undefined ? [] : indented(row.hint, view, 4).map(view.style.dim),
  }));
  const columns = [
    { title: 'ROW' },
    { title: 'HOST', elastic: 16 },
    { title: 'OUTCOME' },
    { title: 'REASON', elastic: 12 },
  ];
  return [...formatTable(columns, rows, view.width), '', ...formatConclusion(answer, existing, view)];
}

function outcomeCell({ outcome }: ReportedRow, { style }: View): Cell {
  if (outcome === 'refused') return { text: outcome, paint: style.bad };
  return { text: outcome.replace('_', ' '), paint: outcome === 'added' ? style.good : style.dim };
}

function formatConclusion(
  { added, refused, rows }: { readonly added: number; readonly refused: number; readonly rows: readonly unknown[] },
  existing: boolean,
  view: View,
): string[] {
  if (refused > 0) return [`${countOf(refused, 'row')} refused, so nothing was added.`];
  if (added === 0) return [`${countOf(rows.length, 'host')} would be added. Nothing was changed.`];
  const next = existing
    ? 'The hosts are active, but their keys are not pinned yet. Review the risk with `rollcall pin exposure`.'
    : 'Create one join token for them: `rollcall host join-token --hosts PATTERN`.';
  return [`${countOf(added, 'host')} added.`, ...wrap(next, view.width)];
}

/**
 * Parses a list of hosts, detecting its format from the content: JSON, YAML, CSV, or one host per line as in an INI
 * inventory. Calls `note` for the parts that it ignores. Throws `host_file_invalid` with all the errors in the file.
 */
export function parseHostFile(bytes: Uint8Array, note: (text: string) => void = () => undefined): HostInFile[] {
  // A list that was copied from a ticket may still have its Markdown fences.
  const text = decodeLossyText(bytes)?.replaceAll(/^```\w*$/gm, '');
  if (text === undefined) throw invalidHostFile([`the file: ${whyNotText(bytes)}`]);
  const list = new HostList();
  const firstLine = /^[ \t]*([^\s#;].*)/m.exec(text)?.[1] ?? '';
  if (/^(?:\{|\[\s*(?:["{[\]]|$))/.test(firstLine)) readJson(text, list);
  else if (/^(?:---|- |[\w.-]+:\s*(?:[#{[]|$))/.test(firstLine)) readYaml(text, list);
  else if (!readCsv(text, list)) readHostLines(text, list);
  return list.finish(note);
}
