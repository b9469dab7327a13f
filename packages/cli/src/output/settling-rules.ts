/** Formats why the callers of the old version still hold a rotation. */
import { explainSettlingRule } from '@rollcall/core/internal/settling-rules';
import type { RotationStatus } from '@rollcall/protocol';
import { formatNames, indented, type View } from './page.ts';

/** One entry for each rule, with its callers. Empty in the phases that do not wait for callers, and for a hub that names no rules. */
export function formatSettlingRules({ rotation, callersBehind }: RotationStatus, view: View): string[] {
  if (rotation.phase !== 'observe' && rotation.phase !== 'reverting') return [];
  const entries = [...Map.groupBy(callersBehind, ({ rule }) => rule)].flatMap(([rule, callers]) => {
    if (rule === undefined) return [];
    const names = callers.map(({ userAgent, address }) => `${userAgent || 'a program'} at ${address}`);
    const explanation = explainSettlingRule(rule);
    return [
      ...indented(`${rule}: ${formatNames(names)}`, view, 2),
      ...(explanation === undefined ? [] : indented(explanation, view, 4)),
    ];
  });
  return entries.length === 0
    ? []
    : ['Programs that block the rotation, by rule (docs/concepts/callers.md):', ...entries];
}
