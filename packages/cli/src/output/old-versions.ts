/** Warnings about versions that should no longer be in use. */
import { describeUnrevoked, type OldValue } from '@rollcall/core/internal/old-values';
import { describeEnding, describeReverted, describeUnconfirmed, formatAge, printable } from '@rollcall/core/wording';
import type { EndingRow, RevertedRow, UnconfirmedRow } from '@rollcall/protocol';
import { firstOf, formatNames, indented, type View, wrap } from './page.ts';

export function formatUnconfirmed(rows: readonly UnconfirmedRow[] | undefined, { style, width }: View): string[] {
  if (rows === undefined || rows.length === 0) return [];
  const facts = rows.map(({ secret, version, hosts }) => describeUnconfirmed(secret, version, formatNames(hosts)));
  return [
    '',
    ...facts.flatMap((fact) => wrap(printable(fact), width)).map(style.bad),
    'To see the cause: rollcall host show HOST',
  ];
}

/** Hosts that use an older version of a secret than they had. */
export function formatReverted(reverted: readonly RevertedRow[] | undefined, view: View): string[] {
  if (reverted === undefined || reverted.length === 0) return [];
  const format = (row: RevertedRow) => {
    const { fact, fix } = describeReverted(row);
    return [...indented(`${fact} First seen ${formatAge(row.since, view.nowMs)}.`, view, 2), ...indented(fix, view, 4)];
  };
  return ['', view.style.warn('Reverted to an older version:'), ...firstOf(reverted, format)];
}

/** Secrets whose current version ends, and what to do about each. */
export function formatEndings(endings: readonly EndingRow[] = [], view: View): string[] {
  return endings.flatMap((ending) => ['', ...wrap(printable(describeEnding(ending)), view.width).map(view.style.warn)]);
}

/** Reminds the operator of each old value that they must still revoke. */
export function formatUnrevoked(secret: string, values: readonly OldValue[] | undefined, view: View): string[] {
  return describeUnrevoked(secret, values).flatMap(({ text }) => ['', ...indented(text, view, 0).map(view.style.warn)]);
}
