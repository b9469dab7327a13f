/** What `service connect` and `service remove` say about a set command, and about the cutover of a server with one value. */

import { formatFix } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import type { CheckPlan, Plan } from '../../connect/plan/plan.ts';
import type { RemovedSetCommand } from '../../connect/undo/stored-values.ts';
import type { Result } from '../../verb.ts';
import type { View } from '../page.ts';
import { wrapAll } from './parts.ts';

/** Returns the sentences of the plan about the set command, if the check has one. */
export function describeSetCommand({ entry, subject }: CheckPlan): string[] {
  const { secret, setCommand, tokenFiles } = entry.config;
  if (setCommand === undefined) return [];
  return [
    ...(tokenFiles.length === 0
      ? [
          `No file of ${subject.unitId} contains ${secret}, so Rollcall connects only the check, and never restarts the unit.`,
        ]
      : []),
    'When this host switches, the set command gives the server the new version, and the check must then succeed with it.',
    'Connecting does not run the set command, so the first rotation tests it.',
  ];
}

/** Proposes the policy that keeps the interruption short, if the check has verified a server that accepts one value. */
export function proposeCutover({ check }: Plan, view: View): string[] {
  if (!check?.acceptsOneValue) return [];
  const command = formatFix({ command: 'secret policy', args: [check.entry.config.secret, '--switch', 'together'] });
  const lead =
    'The server accepts one value at a time. To keep the interruption short, let all hosts switch at the same moment. Run this where you run operator commands, such as on the hub:';
  return [...wrapAll([lead], view), printable(`  ${command}`)];
}

/** Adds the removed set commands to the result of `service remove`. */
export function withRemovedSetCommands(result: Result, removed: readonly RemovedSetCommand[], view: View): Result {
  if (removed.length === 0) return result;
  const lines = removed.map(({ secret }) => `Rotations of ${secret} no longer change the value on the server.`);
  const keptFiles = removed.flatMap(({ keptPath }) => keptPath ?? []);
  const warnings = keptFiles.map(
    (path) =>
      `Warning: the server may accept a value other than the current version. The possible values are kept in ${path}. Delete that file after you have set the server's value yourself.`,
  );
  return {
    ...result,
    json: { ...(result.json as object), keptFiles },
    text: [...result.text, ...wrapAll(lines.map(printable), view)],
    notes: [...(result.notes ?? []), ...wrapAll(warnings.map(printable), view)],
  };
}
