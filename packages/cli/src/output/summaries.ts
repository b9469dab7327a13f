/**
 * Formats `rollcall secret list`, which summarizes each secret: its kind, owner and age, its next rotation, and whether
 * it could rotate now. A terminal shows one row per secret, and a pipe receives one line per version.
 */
import { citeCommand } from '@rollcall/core/internal/fixes';
import {
  countUnplanned,
  describeObstacle,
  describeSummary,
  summarizeDeclaration,
} from '@rollcall/core/internal/summary';
import { countOf, printable } from '@rollcall/core/wording';
import type { SecretRow } from '@rollcall/protocol';
import type { SecretSummary } from '@rollcall/protocol/internal/summaries';
import { indented, type View, wrap } from './page.ts';
import { versionCells, versionColumns } from './secrets.ts';
import { type Cell, type Column, formatTable } from './table.ts';

const columns: readonly Column[] = [
  { title: 'KIND' },
  { title: 'OWNER', elastic: 6 },
  { title: 'AGE' },
  { title: 'NEXT ROTATION' },
];
const WIDE_COLUMNS = 120;
const READINESS: Column = { title: 'ROTATION NOW' };

/**
 * Returns the table for a terminal, with warnings below each row. In a narrow terminal, the last column also moves
 * below its row.
 */
export function formatSummaries(summaries: readonly SecretSummary[], view: View): string[] {
  const isWide = view.width >= WIDE_COLUMNS;
  const rows = summaries.map((summary) => {
    const { readiness } = describeSummary(summary, view.nowMs);
    const declared = summarizeDeclaration(summary);
    return {
      cells: [summary.name, ...cellsOf(summary, view), readiness],
      below: [
        ...(declared === '' ? [] : indented(declared, view, 2)),
        ...(isWide ? [] : [`  rotation now: ${readiness}`]),
        ...(summary.verification?.verified ? ['  last rotation: verified'] : []),
        ...[...describeUnverified(summary), ...warningsOf(summary)]
          .flatMap((text) => indented(text, view, 2))
          .map(view.style.warn),
      ],
    };
  });
  const first = [{ title: 'SECRET', elastic: 12 }, ...columns];
  const table = formatTable(isWide ? [...first, READINESS] : first, rows, view.width);
  const hint =
    'The hub has not checked every secret yet. Run this command again, or check one secret with `rollcall rotation plan SECRET`.';
  return [...table, ...(countUnplanned(summaries) > 0 ? wrap(hint, view.width) : [])];
}

/**
 * Returns the table for a pipe. Scripts expect exactly one line for each version, so the summary is appended to the
 * line of the current version.
 */
export function formatExtendedVersions(
  secrets: readonly SecretRow[],
  summaries: readonly SecretSummary[],
  view: View,
): string[] {
  const byName = new Map(summaries.map((summary) => [summary.name, summary]));
  const hasDeclared = summaries.some((summary) => summarizeDeclaration(summary) !== '');
  const hasResult = summaries.some(({ verification }) => verification !== undefined);
  const extend = (summary: SecretSummary): Cell[] => [
    ...cellsOf(summary, view),
    describeSummary(summary, view.nowMs).readiness,
    formatAttention(summary),
    ...(hasDeclared ? [summarizeDeclaration(summary) || '-'] : []),
    ...(hasResult ? [formatResult(summary)] : []),
  ];
  const rows = secrets.flatMap(({ name, versions }) =>
    versions.map((version) => {
      const summary = version.state === 'current' ? byName.get(name) : undefined;
      return { cells: [...versionCells(name, version, view), ...(summary === undefined ? [] : extend(summary))] };
    }),
  );
  return formatTable(
    [
      ...versionColumns,
      ...columns,
      READINESS,
      { title: 'ATTENTION' },
      ...(hasDeclared ? [{ title: 'DECLARED' }] : []),
      ...(hasResult ? [{ title: 'LAST ROTATION' }] : []),
    ],
    rows,
    Infinity,
  );
}

function cellsOf(summary: SecretSummary, view: View): Cell[] {
  const { kind, age, limit, next } = describeSummary(summary, view.nowMs);
  return [kind, summary.owner ?? '-', age + limit, next];
}

/**
 * Returns a warning if the last rotation was not verified. It gives only the first reason, and refers to
 * `rotation status` for the others and the next steps.
 */
function describeUnverified({ verification }: SecretSummary): string[] {
  if (verification === undefined || verification.verified) return [];
  const { reasons, rotation } = verification;
  const reason = printable(reasons[0]?.text ?? '');
  return [`last rotation: not verified. ${reason} See ${citeCommand('rotation status', rotation)}.`];
}

function formatResult({ verification }: SecretSummary): string {
  if (verification === undefined) return '-';
  const codes = new Set(verification.reasons.map(({ code }) => code));
  return verification.verified ? 'verified' : `not verified (${[...codes].join(', ')})`;
}

function warningsOf(summary: SecretSummary): string[] {
  const { name, overdue, needs } = summary;
  const obstacle = describeObstacle(summary);
  return [
    ...(obstacle ? [`Reason: ${obstacle}. See ${citeCommand('rotation plan', name)}.`] : []),
    ...(overdue ? ['Overdue.'] : []),
    ...needs.map(({ text }) => text),
  ];
}

/** Returns the ATTENTION cell. A line in a pipe cannot wrap, so the cell only says where to find the details. */
function formatAttention(summary: SecretSummary): string {
  const { overdue, needs } = summary;
  const obstacle = describeObstacle(summary);
  const parts = [
    overdue && 'overdue',
    needs.length > 0
      ? `${countOf(needs.length, 'notice')} (see \`needs\` in --json)`
      : obstacle && `${obstacle} (see rotation plan)`,
  ];
  return parts.filter(Boolean).join(', ') || '-';
}
