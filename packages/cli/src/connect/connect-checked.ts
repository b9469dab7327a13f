/** Connects a program that has `--check`: it proves a new secondary, connects the program, and then adds the check. */

import type { Approval } from '@rollcall/core/internal/managed-files';
import { reread } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { inTurn } from './change/in-turn.ts';
import { putCheck } from './change/put-check.ts';
import { planAgain } from './connect.ts';
import type { Plan } from './plan/plan.ts';
import type { PlainPlan } from './plan/plan-plain.ts';
import { prepareReload, prepareRestarts } from './prove/load-files.ts';
import { proveSecondary, type TrialResult } from './prove/prove-secondary.ts';
import { allowWrites } from './records/agent-sandbox.ts';

/** `connectProgram` gets the plan as it is after the proof, and the result of that proof if there was one. */
export async function connectChecked<Result>(
  context: Context,
  given: Plan,
  connectProgram: (plan: Plan, trial: TrialResult | undefined) => Promise<Result>,
): Promise<Result> {
  const { check, setup, request } = given;
  if (check === undefined) return connectProgram(given, undefined);
  const trial = await runTrial(context, given);
  const provenSecondary = trial && { isEmptyWhenIdle: trial.isEmptyWhenIdle };
  const plan = trial ? await planAgain(context, { ...given, request: { ...request, provenSecondary } }) : given;
  const secondary = check.secondary?.secondary;
  if (secondary?.kind === 'file') await allowWrites(context, setup, secondary.path);
  const result = await connectProgram(plan, trial);
  if (check.isChanged) await putCheck(context, await reread(context, setup), check.entry);
  return result;
}

async function runTrial(context: Context, plan: Plan): Promise<TrialResult | undefined> {
  const { check, setup } = plan;
  const trial = check?.trial;
  if (check === undefined || trial === undefined) return undefined;
  const approval = plan.files.find(({ path }) => path === trial.path)?.approvals.get(trial.secret) as Approval;
  const prove = async (): Promise<TrialResult> => {
    using _held = context.io.machine.holdInterrupts();
    const load = await (plan.kind === 'files'
      ? prepareReload(context, plan, trial)
      : prepareRestarts(context, plan as Plan<PlainPlan>));
    return await proveSecondary(context, { ...check, trial }, approval, load);
  };
  return plan.kind === 'files' ? prove() : inTurn(context, setup, plan.to, plan.options.maxUnavailable, prove);
}
