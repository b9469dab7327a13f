/** The difference between a fleet file and the hub. */

import { groupDependents } from '@rollcall/core/internal/faults';
import { formatCommand } from '@rollcall/core/internal/fixes';
import { countOf, printable } from '@rollcall/core/wording';
import type { SetupPlan } from '@rollcall/protocol/internal/fleet-file';
import { nameWithSecret } from './dependents.ts';
import { firstOf, indented, type View } from './page.ts';

type Shown = Pick<SetupPlan, 'changes' | 'kept' | 'dependents'>;
type Change = SetupPlan['changes'][number];

/** Lists every change, because a reviewer approves all of them. */
export function formatPlan({ changes, kept, dependents }: Shown, view: View): string[] {
  const { good, warn, bad } = view.style;
  const signs = { add: good('+'), change: warn('~'), remove: bad('-') };
  const lines = changes.flatMap((change) => [
    `${signs[change.action]} ${describe(change)}`,
    ...(change.note === undefined ? [] : indented(change.note, view, 4)),
  ]);
  const keptWhole = new Set(kept.map(({ path }) => path.join(' ')));
  const outermost = kept.filter(({ path }) => path.length === 2 || !keptWhole.has(path.slice(0, 2).join(' ')));
  return [
    ...lines,
    ...section('These lose access:', groupDependents(dependents, () => null).map(nameWithSecret), view),
    ...section('Not in the file, and kept without --prune:', outermost.map(describe), view),
  ];
}

export function formatDryRun(
  plan: Shown & Record<'needsValue' | 'obstacles', readonly string[]>,
  view: View,
): string[] {
  const { changes, needsValue, obstacles } = plan;
  return withSummary(
    [
      ...formatPlan(plan, view),
      ...section(
        'New secrets that need a value:',
        needsValue.map((name) => `--import ${name}=FILE`),
        view,
      ),
      ...section('Cannot be applied yet:', obstacles, view),
    ],
    changes.length === 0
      ? `No changes${plan.kept.length > 0 ? ' without --prune' : ''}.`
      : `Dry run: ${countOf(changes.length, 'change')} to make.`,
  );
}

export function formatApplied(applied: Shown, view: View): string[] {
  const { changes } = applied;
  const waiting = changes.filter(({ isWaiting }) => isWaiting).length;
  const later = waiting === 0 ? '' : ` ${waiting} must wait for hosts: repeat the command later.`;
  const tokens = changes.flatMap(tokenCommand);
  return [
    ...withSummary(formatPlan(applied, view), `Made ${countOf(changes.length - waiting, 'change')}.${later}`),
    ...(tokens.length === 0
      ? []
      : ['', 'Create the tokens that you need:', ...firstOf(tokens, (line) => [`  ${printable(line)}`])]),
  ];
}

function tokenCommand({ action, path, revokesToken }: Change): string[] {
  const [kind, name = ''] = path;
  if (path.length !== 2 || !(action === 'add' || (action === 'change' && revokesToken))) return [];
  if (kind === 'hosts') return [formatCommand('host join-token', '--hosts', name)];
  if (kind === 'pools') return [formatCommand('pool token', name)];
  return kind === 'operators' ? [formatCommand('operator rotate-token', name)] : [];
}

function describe({ path, before, after }: Change): string {
  const values = [before, after].filter((value) => value !== undefined);
  // Without a value, the last part is a name in a section or an item of a list.
  const [keys, shown] = values.length === 0 ? [path.slice(0, -1), path.slice(-1)] : [path, values];
  return printable(`${keys.join('.')}: ${shown.join(' -> ')}`);
}

function section(title: string, rows: readonly string[], view: View): string[] {
  return rows.length === 0 ? [] : ['', view.style.warn(title), ...firstOf(rows, (row) => indented(row, view, 2))];
}

function withSummary(lines: readonly string[], summary: string): string[] {
  const all = [...lines, '', summary];
  return all[0] === '' ? all.slice(1) : all;
}
