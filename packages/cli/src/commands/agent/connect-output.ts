import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { choiceFlags } from '../../services/local-agent.ts';
import type { ManagedFilePlan } from '../../services/managed-files.ts';
import { configOf } from '../../units/drop-in.ts';
import type { UnitRequest } from '../../units/plan-files.ts';
import type { PlainPlan } from '../../units/plan-plain.ts';
import type { UnitPlan } from '../../units/plan-unit.ts';
import type { Context } from '../../verb.ts';

export type Options = UnitRequest['options'] & { readonly yes?: boolean };

export function showPlan(context: Context, lines: readonly string[], { yes }: Options): void {
  if (!(yes && context.global.quiet)) context.io.stderr.write(`${lines.join('\n')}\n`);
}

export function jsonOf({ to, files }: PlainPlan | UnitPlan, changed: boolean, restarted: boolean): object {
  const { unit, name, path: dropIn, secrets, isWrapped } = to;
  return {
    unit,
    name,
    changed,
    restarted,
    wrapped: isWrapped,
    front: isWrapped ? null : (configOf(to).front ?? null),
    dropIn,
    secrets,
    files: files.map(fileJson),
  };
}

export function fileJson({ path, secrets, copies }: ManagedFilePlan): object {
  return { path, secrets, copies };
}

export function formatUndo(target: string, options: Options): string {
  return `To undo that: rollcall service remove ${printable(shellWord(target))}${choiceFlags(options)}`;
}
