/**
 * Formats the plan and the result of `rollcall service connect` for one program, as text and as JSON. Connecting lets
 * the agent replace the secret in the program's own files ("managed files") and reload or restart the program.
 * A plan has one of four kinds: `files` (managed files only), `plain` (a systemd unit), `wrapper` (a unit that runs
 * under `rollcall run`) and `compose` (a Docker Compose service). Neighboring files provide the text for each kind.
 */

import { formatSecondary } from '@rollcall/core/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import type { Connected } from '../../connect/connect.ts';
import type { CheckPlan } from '../../connect/plan/plan.ts';
import { changesAnything, changesProgram, type Plan, restartOf } from '../../connect/plan/plan.ts';
import type { FilesPlan } from '../../connect/plan/plan-files.ts';
import { configOf } from '../../connect/records/connection.ts';
import { unitIdOf } from '../../connect/records/unit-names.ts';
import { type AgentChoice, choiceFlags } from '../../services/local-agent.ts';
import type { Result } from '../../verb.ts';
import type { View } from '../page.ts';
import { withCheck } from './check.ts';
import { describeComposeOutcome, describeComposePlan } from './compose.ts';
import { describeManagedFile } from './managed-file.ts';
import { type Description, wrapAll } from './parts.ts';
import { describePlainOutcome, describePlainPlan } from './plain.ts';
import { describeLimits, describeMovesBack, describeWrapperOutcome, describeWrapperPlan } from './wrapper.ts';

/** Returns the lines that describe the planned changes, and the question to confirm them, if one is needed. */
export function describePlan(plan: Plan, view: View): Description {
  const { lines, question } = describeProgram(plan, view);
  const program = { lines: [...lines, ...describeLeftOut(plan, view)], question };
  return plan.check !== undefined && changesAnything(plan) ? withCheck(plan, plan.check, program, view) : program;
}

function describeProgram(plan: Plan, view: View): Description {
  if (plan.kind === 'files') return { lines: plan.files.flatMap(describeManagedFile) };
  if (!changesProgram(plan)) return { lines: [] };
  if (plan.kind === 'wrapper') return describeWrapperPlan(plan, view);
  return plan.kind === 'compose' ? describeComposePlan(plan, view) : describePlainPlan(plan, view);
}

/**
 * Explains each file that contains a secret but is not connected because it may be data, and how to connect it anyway.
 */
function describeLeftOut(plan: Plan, view: View): string[] {
  if (plan.kind === 'files') return [];
  return (plan.leftOut ?? []).flatMap((path) => [
    ...wrapAll(
      [
        `${printable(path)} also contains a secret, but may be data, so Rollcall does not change it. If the file is data, dismiss that copy when a rotation reports it. If the program reads its settings from the file, connect the file too:`,
      ],
      view,
    ),
    printable(`  rollcall service connect ${shellWord(plan.unit.id)} ${shellWord(path)}${choiceFlags(plan.options)}`),
  ]);
}

/**
 * Returns the `--json` form of a plan or its result. Without `hasRestarted`, `restarted` reports what the plan expects.
 */
export function planJson(plan: Plan, hasRestarted?: boolean): object {
  const changed = changesAnything(plan);
  const files = plan.files.map(({ path, secrets, copies }) => ({ path, secrets, copies }));
  const check = plan.check && { check: checkJson(plan.check) };
  if (plan.kind === 'files') return { changed, files, ...check };
  const { unit, name, path: dropIn, secrets, isWrapped } = plan.to;
  const json = {
    unit,
    name,
    changed,
    restarted: hasRestarted ?? restartOf(plan) === 'yes',
    wrapped: isWrapped,
    front: isWrapped ? null : (configOf(plan.to).front ?? null),
    dropIn,
    secrets,
    files,
    ...(plan.leftOut?.length && { leftOut: plan.leftOut }),
    ...check,
  };
  return json;
}

function checkJson({ entry: { config }, secondary }: CheckPlan): object {
  return {
    name: config.name,
    secret: config.secret,
    verifiesVersions: config.healthOnly !== true,
    hasSetCommand: config.setCommand !== undefined,
    secondary: secondary ? formatSecondary(secondary.secondary) : null,
    usageMetric: config.usageMetric ?? null,
  };
}

/** Returns the command's result after a unit was connected: its state, any warnings, and the command that undoes it. */
export function describeConnected(connected: Connected, view: View): Result {
  const { plan, hasRestarted } = connected;
  const { id } = plan.unit;
  const json = planJson(plan, hasRestarted);
  const notesWith = (warnings: readonly string[]): string[] => wrapAll([...warnings, ...connected.warnings], view);
  if (!changesAnything(plan))
    return {
      json,
      notes: notesWith(plan.kind === 'wrapper' ? describeLimits(plan) : []),
      text: [`${id} is already connected.`],
    };
  const { state, details, warnings } =
    plan.kind === 'wrapper'
      ? describeWrapperOutcome(plan, connected)
      : plan.kind === 'compose'
        ? describeComposeOutcome(plan, connected)
        : describePlainOutcome(plan, connected);
  const beforeUndo = plan.kind === 'wrapper' ? wrapAll(describeMovesBack(plan), view) : [];
  return {
    json,
    notes: notesWith(warnings),
    text: [`Connected ${id}. ${state}`, ...details, ...beforeUndo, formatUndo(id, plan.options)],
  };
}

/** Returns the result lines for a `files` plan, with the command that undoes it for the unit or for each file. */
export function describeConnectedFiles({ files, request }: Plan<FilesPlan>): string[] {
  const { unit } = request.target;
  if (unit !== undefined)
    return [`Connected ${printable(unitIdOf(unit))}.`, formatUndo(unitIdOf(unit), request.options)];
  return files.flatMap(({ path }) => [`Connected ${printable(path)}.`, formatUndo(path, request.options)]);
}

/**
 * Returns the advice to also connect a program that uses a managed file. `fact` says how the program uses the file, and
 * `args` are the arguments for the suggested `service connect` command.
 */
export function adviseConnecting(fact: string, args: readonly string[], choice: AgentChoice): string[] {
  return [
    printable(`${fact}, and would keep the old version. Connect it too:`),
    printable(`  rollcall service connect ${args.map(shellWord).join(' ')}${choiceFlags(choice)}`),
  ];
}

function formatUndo(target: string, options: AgentChoice): string {
  return `To undo that: rollcall service remove ${printable(shellWord(target))}${choiceFlags(options)}`;
}
