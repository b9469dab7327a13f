/**
 * The additional steps of `rollcall service connect --check`. A check is the operator's command that tests one value
 * against the server. A secondary is the file or setting from which the server reads a second accepted token.
 * 1. If the secondary is new, test it with a random trial token.
 * 2. Connect the program in the usual way.
 * 3. Add the check to the agent's configuration.
 */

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

/**
 * Calls `connectProgram` between the trial of a new secondary and the addition of the check, and returns its result.
 * Without a check, only calls `connectProgram`. After a trial, that function receives a new plan and the trial's
 * result. Throws like `proveSecondary` if the trial fails.
 */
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

/**
 * Tests the planned secondary, or returns `undefined` if no trial is needed. A unit that must restart to load the
 * secondary first waits for a restart slot from the hub.
 */
async function runTrial(context: Context, plan: Plan): Promise<TrialResult | undefined> {
  const { check, setup } = plan;
  const trial = check?.trial;
  if (check === undefined || trial === undefined) return undefined;
  const approval = plan.files.find(({ path }) => path === trial.path)?.approvals.get(trial.secret) as Approval;
  const prove = async (): Promise<TrialResult> => {
    using _interruptGuard = context.io.machine.holdInterrupts();
    const load = await (plan.kind === 'files'
      ? prepareReload(context, plan, trial)
      : prepareRestarts(context, plan as Plan<PlainPlan>));
    return await proveSecondary(context, { ...check, trial }, approval, load);
  };
  return plan.kind === 'files' ? prove() : inTurn(context, setup, plan.to, plan.options.maxUnavailable, prove);
}
