import type { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { choiceFlags } from '../../services/local-agent.ts';
import type { ManagedFilePlan } from '../../services/managed-files.ts';
import { type Connection, configOf } from '../../units/drop-in.ts';
import type { UnitRequest } from '../../units/plan-files.ts';
import type { PlainPlan } from '../../units/plan-plain.ts';
import type { UnitPlan } from '../../units/plan-unit.ts';
import type { Context, Result } from '../../verb.ts';

export type Options = UnitRequest['options'] & { readonly yes?: boolean; readonly dryRun?: boolean };

type FileJson = Pick<ManagedFilePlan, 'path' | 'secrets' | 'copies'>;

/** What connecting one program would do. Nothing has changed until `apply`. */
export interface Connecting {
  readonly json: {
    readonly changed: boolean;
    readonly secrets?: readonly string[];
    readonly files?: readonly FileJson[];
    readonly front?: string | null;
    readonly wrapped?: boolean;
  };
  readonly plan: readonly string[];
  /** Absent if nothing stops. */
  readonly question?: string | undefined;
  /** Thrown unless a person has seen the plan. */
  readonly risk?: RollcallError | undefined;
  /** The result leaves out the plan. */
  apply(): Promise<Result>;
}

/** The same for a unit. Its `apply` takes no turn. */
export interface Restarting extends Connecting {
  readonly to: Connection;
  /** `apply` may restart it. */
  readonly restarts: boolean;
  /** It calls `undoEdits` before it restarts a unit that has failed. */
  apply(undoEdits?: () => Promise<void>): Promise<Applied>;
}

export interface Applied extends Result {
  /** Asks a person something, so call it outside a turn. Its result replaces this one. */
  readonly followUp?: () => Promise<Result>;
}

export function alreadyConnected(id: string, json: Connecting['json'], notes: readonly string[] = []): Connecting {
  return { json, plan: [], apply: async () => ({ json, notes, text: [`${id} is already connected.`] }) };
}

/** Shows the plan, asks if necessary, and connects. */
export async function connectNow(context: Context, connecting: Connecting, options: Options): Promise<Result> {
  const { plan, question, risk } = connecting;
  if (plan.length > 0) showPlan(context, plan, options);
  if (risk !== undefined && !mayAsk(context, options)) throw risk;
  if (question !== undefined) await context.confirm(question, options);
  return connecting.apply();
}

export function mayAsk({ io }: Context, { yes }: Options): boolean {
  return !yes && io.stdin.isTerminal && io.stderr.isTerminal;
}

export function showPlan(context: Context, lines: readonly string[], { yes }: Options): void {
  if (!(yes && context.global.quiet)) context.io.stderr.write(`${lines.join('\n')}\n`);
}

export function jsonOf({ to, files }: PlainPlan | UnitPlan, changed: boolean, restarted: boolean): Connecting['json'] {
  const { unit, name, path: dropIn, secrets, isWrapped } = to;
  const json = {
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
  return json;
}

export function fileJson({ path, secrets, copies }: ManagedFilePlan): FileJson {
  return { path, secrets, copies };
}

export function formatUndo(target: string, options: Options): string {
  return `To undo that: rollcall service remove ${printable(shellWord(target))}${choiceFlags(options)}`;
}
