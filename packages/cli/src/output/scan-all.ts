/**
 * Formats `rollcall secret scan` for all secrets at once. In a scan, the agents search their hosts' files and processes
 * for copies of a secret. This view groups the copies by program, and suggests one `service connect` command for each
 * host, followed by the command that starts the rotations.
 */

import { type Fix, formatFix } from '@rollcall/core/internal/fixes';
import { findProfileNamed, type KindProfile } from '@rollcall/core/internal/kind-profiles';
import { countOf, printable } from '@rollcall/core/wording';
import type { PlanAnswer, ScanAnswer } from '@rollcall/protocol';
import { type Findings, type FoundProgram, groupFindings } from '../connect/find/group-findings.ts';
import { fixOf, nameOfTarget } from '../connect/find/target.ts';
import { DETACH } from './copy-fixes.ts';
import { formatUnsearchedLeaks } from './leaked-copies.ts';
import { firstOf, formatNames, indented, type View, wrap } from './page.ts';
import { describeMissedCallers, hasMissedCaller, isCompleteScan, isOpen } from './scan.ts';
import { formatTable } from './table.ts';

export interface HostFindings extends Findings {
  readonly host: string;
}

/**
 * Returns, sorted by host, the copies that still need action, grouped into programs, files without a known reader, and
 * others. Hosts without such copies are omitted.
 */
export function groupByHost(answers: readonly ScanAnswer[]): HostFindings[] {
  const found = answers.flatMap((answer) =>
    answer.hosts.flatMap(({ host, copies, hashes = [], suspects = [] }) =>
      [...copies, ...hashes, ...suspects]
        .filter((one) => isOpen(one, answer))
        .map((copy) => ({ ...copy, host, secret: answer.secret })),
    ),
  );
  return [...Map.groupBy(found, ({ host }) => host)]
    .sort(([a], [b]) => a.localeCompare(b, 'en'))
    .map(([host, copies]) => {
      // `service connect` cannot replace a leaked version, so these go under `others`. The scan of the single secret
      // shows their steps.
      const findings = groupFindings(copies.filter(({ isLeaked }) => !isLeaked));
      return { host, ...findings, others: [...copies.filter(({ isLeaked }) => isLeaked), ...findings.others] };
    });
}

/** The sources that can create a secret's next value without an operator. */
const AUTOMATIC: ReadonlySet<KindProfile['source'] | undefined> = new Set(['hub', 'issuer']);
const ISSUER_UNREADY: ReadonlySet<string> = new Set(['issuer_gone', 'issuer_silent', 'issuer_problem']);

/**
 * Returns whether to suggest starting the rotation. Other blockers are ignored, because connecting the programs clears
 * them. `likelyUse` marks a secret that looks like an undeclared key, which a rotation could break.
 */
function canStart({ refusal, likelyUse, blockers }: PlanAnswer): boolean {
  return refusal === undefined && likelyUse === undefined && !blockers.some(({ code }) => ISSUER_UNREADY.has(code));
}

/**
 * Returns the commands to suggest, by purpose:
 * - `connect` connects the programs on each host.
 * - `unread` connects each file without a known reader, for use if the operator knows that the file is read.
 * - `scan` shows the details of secrets with other copies or an incomplete search.
 * - `start` starts all rotations that are ready.
 * - `plan` shows why a secret is missing from `start`.
 */
export function listFixes(
  hosts: readonly HostFindings[],
  answers: readonly ScanAnswer[],
  plans: readonly PlanAnswer[],
): Record<'connect' | 'unread' | 'scan' | 'start' | 'plan', Fix[]> {
  const idle = plans.filter(
    ({ kind = 'shared_token', refusal }) =>
      AUTOMATIC.has(findProfileNamed(kind)?.source) && refusal?.code !== 'rotation_running',
  );
  const ready = idle.filter(canStart).map(({ secret }) => secret);
  const secrets = new Set([
    ...hosts.flatMap(({ others }) => others.map(({ secret }) => secret)),
    ...answers.filter((one) => !isCompleteScan(one)).map(({ secret }) => secret),
  ]);
  return {
    // Without arguments, the command is interactive and needs a terminal.
    connect: hosts.flatMap(({ host, programs }) =>
      programs.length > 0 ? { host, command: 'service connect', args: [], needsPerson: true } : [],
    ),
    unread: hosts.flatMap(({ host, unread }) => unread.map((file) => ({ host, ...fixOf(file) }))),
    scan: [...secrets].sort().map((secret) => ({ command: 'secret scan', args: [secret] })),
    start: ready.length > 0 ? [{ command: 'rotation start', args: [...ready, '--auto', 'all', '--ask'] }] : [],
    plan: idle.filter((one) => !canStart(one)).map(({ secret }) => ({ command: 'rotation plan', args: [secret] })),
  };
}

/** Returns the whole output: the findings as tables, followed by the next steps. */
export function formatScanOfAll(
  hosts: readonly HostFindings[],
  answers: readonly ScanAnswer[],
  plans: readonly PlanAnswer[],
  view: View,
): string[] {
  const { connect, unread, scan, start, plan } = listFixes(hosts, answers, plans);
  const incomplete = answers.filter((one) => !isCompleteScan(one)).map(({ secret }) => secret);
  const others = hosts.flatMap(({ host, others: copies }) =>
    copies.map(({ place, secret, isLeaked }) => ({
      host,
      name: isLeaked ? `${place} (leaked version)` : place,
      secrets: [secret],
    })),
  );
  const rowsOf = (pick: (findings: Findings) => readonly FoundProgram[]): Row[] =>
    hosts.flatMap((one) => pick(one).map((program) => ({ ...program, host: one.host, name: nameOfTarget(program) })));
  const searched = countOf(new Set(answers.flatMap((one) => one.hosts.map(({ host }) => host))).size, 'host');
  const mayHaveCopies = incomplete.length > 0 || answers.some(hasMissedCaller);
  const finding =
    hosts.length > 0 ? 'Found copies to fix.' : mayHaveCopies ? 'There may be copies.' : 'No copies to fix.';
  const paragraphs = [
    [view.style.bold(`Asked ${searched} to search for ${countOf(answers.length, 'secret')}. ${finding}`)],
    formatRows(
      'PROGRAM',
      rowsOf(({ programs }) => programs),
      view,
    ),
    formatAttached(
      rowsOf(({ programs }) => programs.filter(({ isAttached }) => isAttached)),
      view,
    ),
    formatByHost('Run as root', connect, view),
    formatRows(
      'FILE WITHOUT A KNOWN READER',
      rowsOf((one) => one.unread),
      view,
    ),
    unread.length > 0
      ? [
          'A scan can miss a program that opens its file only briefly.',
          ...formatByHost('For each of these files that is in use, run as root', unread, view),
          'Delete or dismiss the other files, such as backups.',
        ]
      : [],
    formatRows('OTHER COPY', others, view),
    ...answers.flatMap((one) => describeMissedCallers(one).map((text) => indented(`${one.secret}: ${text}`, view, 0))),
    incomplete.length > 0 ? indented(`The search is incomplete for ${formatNames(incomplete)}.`, view, 0) : [],
    answers.some(({ unassignedHosts }) => unassignedHosts)
      ? indented('Each host was searched only for the secrets that are assigned to it.', view, 0)
      : [],
    answers.flatMap((answer) => formatUnsearchedLeaks(answer, view)).slice(1),
    formatSteps('To see the next steps:', scan),
    formatSteps(connect.length + scan.length > 0 ? 'Then start the rotations:' : 'To start the rotations:', start),
    formatSteps('To see why a secret is not ready to rotate:', plan),
    indented(
      'If a program is missing from this list, connect it by name. You can also set the folders to search with `scan_paths` in /etc/rollcall/agent.yaml on its host, as root. That setting replaces the default folders, so list those too.',
      view,
      0,
    ),
  ];
  return paragraphs.filter(({ length }) => length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]));
}

function formatAttached(rows: readonly Row[], view: View): string[] {
  const listed = (names: readonly string[]): string => formatNames([...new Set(names)]);
  const services = listed(rows.map(({ name }) => name));
  const hosts = listed(rows.map(({ host }) => host));
  const text = `Rollcall cannot connect ${services} on ${hosts} yet, because \`docker compose up\` runs the project in the foreground.`;
  return rows.length > 0 ? indented(`${text} ${DETACH}`, view, 0) : [];
}

function formatSteps(lead: string, fixes: readonly Fix[]): string[] {
  return fixes.length > 0 ? [lead, ...firstOf(fixes, (fix) => [`  ${printable(formatFix(fix))}`])] : [];
}

interface Row {
  readonly host: string;
  readonly name: string;
  readonly secrets: readonly string[];
}

function formatRows(title: string, rows: readonly Row[], view: View): string[] {
  const cells = [...Map.groupBy(rows, ({ name }) => name)].flatMap(([name, same]) => {
    const [first = '', ...more] = wrap(
      formatNames([...new Set(same.flatMap(({ secrets }) => secrets))]),
      view.width / 2,
    );
    return [
      { cells: [name, first, formatNames([...new Set(same.map(({ host }) => host))])] },
      ...more.map((line) => ({ cells: ['', line, ''] })),
    ];
  });
  const columns = [{ title }, { title: 'SECRETS' }, { title: 'HOSTS', elastic: 20 }];
  return rows.length === 0 ? [] : formatTable(columns, cells, view.width);
}

/** Lists each command once, under the names of all hosts that need it. */
function formatByHost(lead: string, fixes: readonly Fix[], view: View): string[] {
  const commands = [...Map.groupBy(fixes, formatFix)].map(([line, same]) => ({
    line,
    hosts: formatNames(same.flatMap(({ host }) => host ?? [])),
  }));
  return [...Map.groupBy(commands, ({ hosts }) => hosts)].flatMap(([hosts, same]) => [
    ...indented(`${lead} on ${hosts}:`, view, 0),
    ...firstOf(same, ({ line }) => [`  ${printable(line)}`]),
  ]);
}
