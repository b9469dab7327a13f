/** Hosts that use an older version of a secret than they had. */
import { describeReverted, formatAge } from '@rollcall/core/wording';
import type { RevertedRow } from '@rollcall/protocol';
import { firstOf, indented, type View } from './page.ts';

export function formatReverted(reverted: readonly RevertedRow[] | undefined, view: View): string[] {
  if (reverted === undefined || reverted.length === 0) return [];
  const format = (row: RevertedRow) => {
    const { fact, fix } = describeReverted(row);
    return [...indented(`${fact} First seen ${formatAge(row.since, view.nowMs)}.`, view, 2), ...indented(fix, view, 4)];
  };
  return ['', view.style.warn('Reverted:'), ...firstOf(reverted, format)];
}
