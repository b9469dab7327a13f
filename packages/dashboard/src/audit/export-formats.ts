import { printable } from '@rollcall/core/wording';
import type { AuditRecord } from '@rollcall/protocol';

/** For programs: the records as the hub sent them. */
export function toJsonLines(records: readonly AuditRecord[]): string {
  return records.map((record) => `${JSON.stringify(record)}\n`).join('');
}

/** For spreadsheets. */
export function toCsv(records: readonly AuditRecord[]): string {
  const rows = records.map(({ seq, at, actor, action, target, outcome, details }) =>
    [String(seq), at, actor.id, String(actor.verified), action, target, outcome, JSON.stringify(details)].map(toCell),
  );
  return ['seq,at,actor,verified,action,target,outcome,details', ...rows.map((row) => row.join(',')), ''].join('\r\n');
}

/**
 * A spreadsheet runs a cell that begins with `=`, `+`, `-` or `@` as a formula, unless an apostrophe comes first. In
 * some languages, it also begins a cell after each semicolon.
 */
function toCell(text: string): string {
  const harmless = printable(text).replaceAll(/(^|;)(?=[\s"]*[=+\-@])/g, "$1'");
  return `"${harmless.replaceAll('"', '""')}"`;
}
