/** Formats why the callers of the old version still block a rotation. */
import { explainSettlingRule } from '@rollcall/core/internal/settling-rules';
import type { RotationStatus } from '@rollcall/protocol';
import { formatNames, indented, type View } from './page.ts';

/**
 * Returns one entry for each rule, with its callers. The result is empty in the phases that do not wait for callers, and
 * for a hub that reports no rules.
 */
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
  if (entries.length === 0) return [];
  // The rules are worded for a rotation, and a rollback moves callers in the other direction.
  const direction = `In this rollback, "old" means version ${rotation.to}, and "new" means version ${rotation.from}.`;
  return [
    'Programs that block the rotation, by rule (docs/concepts/callers.md):',
    ...(rotation.phase === 'reverting' ? indented(direction, view, 2) : []),
    ...entries,
  ];
}
