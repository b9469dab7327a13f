/** The dialog of `rollcall service connect` for one program: it shows the plan, asks, and says what has happened. */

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

/** The result leaves out the plan. */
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

/** After a reload has not loaded the secondary of a unit: shows the plan with restarts, and asks. Throws any other error. */
async function offerRestartInstead(
  context: Context,
  plan: Plan,
  error: unknown,
  options: ConnectOptions,
): Promise<Result> {
  const { request, setup } = plan;
  const isOfReload =
    isRollcallError(error, 'secondary_unproven') &&
    [TRIAL_REJECTED, RELOAD_TERMINATES].includes(String(error.details['cause']));
  const { reloadUnit, reloadPidFile, reloadCommand } = request.options;
  const hasChosenReload = (reloadUnit ?? reloadPidFile ?? reloadCommand) !== undefined;
  if (!isOfReload || plan.kind !== 'files' || request.target.unit === undefined || hasChosenReload) throw error;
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

async function carryOutFiles(context: Context, plan: Plan<FilesPlan>, options: ConnectOptions): Promise<Result> {
  const notes = wrapAll(await connectFiles(context, plan), context.view);
  const text = describeConnectedFiles(plan);
  for (const file of plan.files) text.push(...(await connectMounting(context, plan, file, options)));
  const paths = plan.files.map(({ path }) => path);
  for (const { unit, path } of await listUnconnectedUnits(context, plan.setup, paths))
    text.push(...adviseConnecting(`${unit} probably reads ${path}`, [unit, path], options));
  return { json: planJson(plan), notes, text };
}

/** Without --yes, it only prints the commands, because rotations would then restart what nobody has named. */
async function connectMounting(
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

export function mayAsk({ io }: Context, { yes }: ConnectOptions): boolean {
  return !yes && io.stdin.isTerminal && io.stderr.isTerminal;
}

export function showPlan(context: Context, lines: readonly string[], { yes }: ConnectOptions): void {
  if (!(yes && context.global.quiet)) context.io.stderr.write(`${lines.join('\n')}\n`);
}
