/** Formats the copies that block a rotation: one line for each place, and each fix once. */
import { citeCommand } from '@rollcall/core/internal/fixes';
import { MAY_BE_INTRUDER } from '@rollcall/core/internal/leak-wording';
import { nameCopy } from '@rollcall/core/internal/units';
import { fixOfClusterCopy } from '@rollcall/core/internal/workloads';
import { firstOf, formatNames, indented, type View } from './page.ts';
import type { Problem } from './problems.ts';
import { isInStore } from './scan.ts';

export function formatCopies(groups: readonly Problem[], secret: string, view: View): string[] {
  if (groups.length === 0) return [];
  const copies = groups.map(({ place = '', isProcess = false, names }) => ({
    place: nameCopy(place, isProcess),
    names,
  }));
  const programs = copies.some(isInStore) ? 'the programs on hosts' : 'these programs';
  const fixes = copies.flatMap((copy) =>
    isInStore(copy)
      ? (fixOfClusterCopy(copy.place) ?? [])
      : `Connect ${programs}, and leave the token in the files that they read.`,
  );
  const again = `To search again, and to see the fix for each copy, run ${citeCommand('secret scan', secret)}.`;
  return [
    view.style.bold(`  Copies of version ${groups[0]?.version}`),
    ...firstOf(copies, ({ place, names }) => indented(`${place} on ${formatNames(names)}`, view, 4)),
    ...indented(
      [...(groups.some(({ isLeaked }) => isLeaked) ? [MAY_BE_INTRUDER] : []), ...new Set(fixes), again].join(' '),
      view,
      4,
    ),
  ];
}
