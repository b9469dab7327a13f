/**
 * The dialog of `rollcall service connect` for one program: it shows the plan, asks for confirmation, applies the plan,
 * and describes the result. To connect a program is to make the agent update the secret in its files and restart or
 * reload it in each rotation. The plan, made in `../../connect`, lists the changes that this needs, either for a unit
 * or for files without a unit.
 */

import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { connectFiles, connectUnit, planConnection } from '../../connect/connect.ts';
import { connectChecked } from '../../connect/connect-checked.ts';
import type { Options } from '../../connect/find/find-unit.ts';
import { listUnconnectedServices, listUnconnectedUnits } from '../../connect/find/other-readers.ts';
import type { ManagedFilePlan } from '../../connect/plan/managed-file.ts';
import { changesAnything, type Plan, riskOf, type UnitPlan } from '../../connect/plan/plan.ts';
import type { FilesPlan } from '../../connect/plan/plan-files.ts';
import { RELOAD_TERMINATES } from '../../connect/prove/load-files.ts';
import { TRIAL_REJECTED, type TrialResult } from '../../connect/prove/prove-secondary.ts';
import { describeCheckOutcome, describeScriptCommand } from '../../output/connect/check.ts';
import {
  adviseConnecting,
  describeConnected,
  describeConnectedFiles,
  describePlan,
  planJson,
} from '../../output/connect/connection.ts';
import { wrapAll } from '../../output/connect/parts.ts';
import { proposeCutover } from '../../output/connect/set-command.ts';
import { tell } from '../../questions/ask.ts';
import { reread } from '../../services/local-agent.ts';
import type { Context, Result } from '../../verb.ts';
import { attempt } from '../each-in-turn.ts';
import { offerRestart } from './end-bypass.ts';

export type ConnectOptions = Options & { readonly yes?: boolean; readonly dryRun?: boolean };

/**
 * Shows the plan, asks for confirmation if the plan needs it, and applies it. With `--dry-run`, only returns the plan.
 * Throws if the user does not confirm. With `--yes` or without a terminal, throws `compose_data_at_risk` if rotations
 * would discard a container's data and `--discard-container-data` is absent.
 */
export async function connectOne(context: Context, plan: Plan, options: ConnectOptions): Promise<Result> {
  const { lines, question } = describePlan(plan, context.view);
  if (options.dryRun) {
    const text = changesAnything(plan) ? lines : ['It is already connected.'];
    return { json: planJson(plan), text: [...text, 'Nothing was changed.'] };
  }
  if (plan.kind === 'files' && question === undefined) {
    const result = await carryOut(context, plan, options);
    return { ...result, text: [...lines, ...result.text] };
  }
  if (lines.length > 0) showPlan(context, lines, options);
  const risk = riskOf(plan);
  if (risk !== undefined && !mayAsk(context, options)) throw risk;
  if (question !== undefined) await context.confirm(question, options);
  return carryOut(context, plan, options);
}

/**
 * Applies a confirmed plan, and returns a description of the outcome that does not repeat the plan. If a reload turns
 * out not to work for the server, this may offer a new plan with restarts. Other errors are rethrown.
 */
export async function carryOut(context: Context, given: Plan, options: ConnectOptions): Promise<Result> {
  try {
    return await connectChecked(context, given, async (plan, trial) => {
      const result = await (plan.kind === 'files'
        ? carryOutFiles(context, plan, options)
        : carryOutUnit(context, plan, options, trial));
      const { details, warnings } = describeCheckOutcome(plan, trial);
      const notes = [...(result.notes ?? []), ...wrapAll(warnings, context.view)];
      return {
        ...result,
        notes,
        text: [
          ...wrapAll(details, context.view),
          ...result.text,
          ...describeScriptCommand(plan),
          ...proposeCutover(plan, context.view),
        ],
      };
    });
  } catch (error) {
    return offerRestartInstead(context, given, error, options);
  }
}

async function carryOutUnit(
  context: Context,
  plan: Plan<UnitPlan>,
  options: ConnectOptions,
  trial: TrialResult | undefined,
): Promise<Result> {
  const result = await connectUnit(context, plan);
  const connected = { ...result, hasRestarted: result.hasRestarted || trial !== undefined };
  return describeConnected(mayAsk(context, options) ? await offerRestart(context, connected) : connected, context.view);
}

/**
 * Handles the error that a unit's reload did not load its secondary, the setting from which a server reads a second
 * accepted token. Shows a plan that uses restarts instead, and asks for confirmation. If it cannot ask, it throws
 * `secondary_unproven` with advice. Rethrows any other error, and also this one if the user chose the reload with a
 * flag.
 */
async function offerRestartInstead(
  context: Context,
  plan: Plan,
  error: unknown,
  options: ConnectOptions,
): Promise<Result> {
  const { request, setup } = plan;
  const isReloadFailure =
    isRollcallError(error, 'secondary_unproven') &&
    [TRIAL_REJECTED, RELOAD_TERMINATES].includes(String(error.details['cause']));
  const { reloadUnit, reloadPidFile, reloadCommand } = request.options;
  const hasChosenReload = (reloadUnit ?? reloadPidFile ?? reloadCommand) !== undefined;
  const canRestartInstead = plan.kind === 'files' && request.target.unit !== undefined && !hasChosenReload;
  if (!isReloadFailure || !canRestartInstead) throw error;
  const advice = 'If the server reloads on a signal or through a command, pass --reload-pid-file or --reload-command.';
  if (!mayAsk(context, options)) {
    const hint = `${errorTable.secondary_unproven.hint} ${advice} If it reads its tokens only at startup, repeat the command with --restart.`;
    throw new RollcallError('secondary_unproven', { ...error.details, hint });
  }
  const reason = `Without a restart, ${String(error.details['cause'])}. Its files have been restored. ${advice} Otherwise, rotations must restart the server, with this plan:`;
  tell(context, ['', ...wrapAll([reason], context.view)]);
  const target = { ...request.target, flags: { ...request.target.flags, restart: true as const } };
  return connectOne(
    context,
    await planConnection(context, await reread(context, setup), { ...request, target }),
    options,
  );
}

/** Connects the files, and then advises on the units and Compose services that use them but are not connected. */
async function carryOutFiles(context: Context, plan: Plan<FilesPlan>, options: ConnectOptions): Promise<Result> {
  const notes = wrapAll(await connectFiles(context, plan), context.view);
  const text = describeConnectedFiles(plan);
  for (const file of plan.files) text.push(...(await connectMountingServices(context, plan, file, options)));
  const paths = plan.files.map(({ path }) => path);
  for (const { unit, path } of await listUnconnectedUnits(context, plan.setup, paths))
    text.push(...adviseConnecting(`${unit} probably reads ${path}`, [unit, path], options));
  return { json: planJson(plan), notes, text };
}

/**
 * Handles the unconnected Compose services that mount the file, and returns the lines to print. With `--yes`, it tries
 * to connect them. Otherwise it only prints the commands, because rotations would then restart services that the user
 * has not specified.
 */
async function connectMountingServices(
  context: Context,
  { setup, request }: Plan,
  file: ManagedFilePlan,
  { state, config, yes = false }: ConnectOptions,
): Promise<string[]> {
  const choice = { ...(state && { state }), ...(config && { config }) };
  const text: string[] = [];
  for (const { unit, secrets } of await listUnconnectedServices(context, setup, file)) {
    const own = { ...request, target: { unit, paths: [file.path] }, options: { ...choice, secret: secrets } };
    const connect = async (): Promise<Result> =>
      connectOne(context, await planConnection(context, await reread(context, setup), own), { yes });
    const { result } = yes ? await attempt(unit, connect) : {};
    text.push(...(result?.text ?? adviseConnecting(`${unit} mounts ${file.path}`, [unit], choice)));
  }
  return text;
}

/**
 * Returns whether the command is interactive: `--yes` is absent, and standard input and standard error are terminals.
 */
export function mayAsk({ io }: Context, { yes }: ConnectOptions): boolean {
  return !yes && io.stdin.isTerminal && io.stderr.isTerminal;
}

/** Prints the plan to standard error, unless both `--yes` and `--quiet` are given. */
export function showPlan(context: Context, lines: readonly string[], { yes }: ConnectOptions): void {
  if (!(yes && context.global.quiet)) context.io.stderr.write(`${lines.join('\n')}\n`);
}
