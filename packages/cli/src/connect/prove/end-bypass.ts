/** Restarts a connected server, so that the connections from before its front end. */

import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { Context } from '../../verb.ts';
import { inTurn } from '../change/in-turn.ts';
import type { Plan } from '../plan/plan.ts';
import type { PlainPlan } from '../plan/plan-plain.ts';
import { announceRestart, logOf } from './recover.ts';
import { prepareRestart } from './restart-plain.ts';

/**
 * `restartAndJudge` resolves to the problem, if there is one. Throws `unit_down` after two failures.
 * The unit stays connected, because its front has already passed its proof.
 */
export async function restartTwiceAtMost(
  context: Context,
  unit: string,
  restartAndJudge: () => Promise<string | undefined>,
): Promise<void> {
  announceRestart(context, printable(unit));
  const cause = await restartAndJudge();
  if (cause === undefined) return;
  context.progress(printable(`${cause} Restarting ${unit} once more.`));
  const now = await restartAndJudge();
  if (now !== undefined) throw new RollcallError('unit_down', { cause, now, log: logOf(unit) });
}

/** Takes the unit's turn for that. */
export async function endBypass(context: Context, plan: Plan<PlainPlan>, { front }: FrontPlan): Promise<void> {
  const { setup, to, options, startTimeoutMs } = plan;
  await inTurn(context, setup, to, options.maxUnavailable, async () => {
    using _held = context.io.machine.holdInterrupts();
    await restartTwiceAtMost(context, to.unit, await prepareRestart(context, to.unit, startTimeoutMs, front));
  });
}
