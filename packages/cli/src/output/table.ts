/** Formats tables to fit a width by truncating elastic columns in the middle. */
import { printable } from '@rollcall/core/wording';
import type { Paint } from './style.ts';

export type Cell = string | { readonly text: string; readonly paint: Paint };

export interface Column {
  readonly title: string;
  readonly align?: 'left' | 'right';
  /** The minimum width to which the column can shrink. Without it, the column is never truncated. */
  readonly elastic?: number;
}

export interface Row {
  readonly cells: readonly Cell[];
  /** Lines below the row, already formatted. */
  readonly below?: readonly string[];
}

const GAP = '  ';

/** Returns the header and rows. Lines exceed `width` only if the columns cannot shrink enough. */
export function formatTable(columns: readonly Column[], rows: readonly Row[], width: number): string[] {
  const widths = fitWidths(columns, rows, width);
  const head = formatRow(
    columns,
    columns.map((column) => column.title),
    widths,
  );
  return [head, ...rows.flatMap((row) => [formatRow(columns, row.cells, widths), ...(row.below ?? [])])];
}

/** Keeps both ends of the text, because host ids often differ only in their suffix. */
export function truncateMiddle(text: string, width: number): string {
  const characters = [...text];
  if (characters.length <= width) return text;
  const tail = Math.floor((width - 1) / 2);
  return [...characters.slice(0, width - 1 - tail), '…', ...characters.slice(characters.length - tail)].join('');
}

function fitWidths(columns: readonly Column[], rows: readonly Row[], width: number): number[] {
  const widths = columns.map((column, at) =>
    Math.max(column.title.length, ...rows.map((row) => lengthOf(textOf(row.cells[at])))),
  );
  let excess = widths.reduce((sum, each) => sum + each, GAP.length * (columns.length - 1)) - width;
  // Shrink the column with the most slack first, so that short columns stay readable.
  while (excess > 0) {
    const widest = columns
      .map((column, at) => ({ at, slack: column.elastic === undefined ? 0 : (widths[at] ?? 0) - column.elastic }))
      .reduce((best, each) => (each.slack > best.slack ? each : best));
    if (widest.slack <= 0) break;
    widths[widest.at] = (widths[widest.at] ?? 0) - 1;
    excess -= 1;
  }
  return widths;
}

function formatRow(columns: readonly Column[], cells: readonly Cell[], widths: readonly number[]): string {
  const parts = columns.map((column, at) => {
    const cell = cells[at];
    const text = truncateMiddle(textOf(cell), widths[at] ?? 0);
    const space = ' '.repeat((widths[at] ?? 0) - lengthOf(text));
    const painted = typeof cell === 'object' ? cell.paint(text) : text;
    if (column.align === 'right') return space + painted;
    return at === columns.length - 1 ? painted : painted + space;
  });
  return parts.join(GAP).trimEnd();
}

function textOf(cell: Cell | undefined): string {
  return printable(typeof cell === 'object' ? cell.text : (cell ?? ''));
}

function lengthOf(text: string): number {
  return [...text].length;
}
