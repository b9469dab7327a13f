/** Restarts a connected server, so that the connections from before its front end. */

import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { Context } from '../../verb.ts';
import { inTurn } from '../change/in-turn.ts';
import { staysBypassed } from '../find/front-state.ts';
import type { Plan } from '../plan/plan.ts';
import type { PlainPlan } from '../plan/plan-plain.ts';
import { configOf } from '../records/connection.ts';
import { announceRestart, logOf } from './recover.ts';
import { prepareRestart } from './restart-plain.ts';

/** A server with a front, which callers may still pass by. */
export interface BypassedServer {
  staysBypassed(): Promise<boolean>;
  inTurn(change: () => Promise<void>): Promise<void>;
  /** Each call of the result restarts it, and resolves to the problem, if there is one. */
  prepareRestart(): Promise<() => Promise<string | undefined>>;
}

export function reachServer(context: Context, plan: Plan<PlainPlan>, front: FrontPlan): BypassedServer {
  const { setup, to, options, startTimeoutMs } = plan;
  return {
    staysBypassed: () => staysBypassed(context, front),
    inTurn: (change) => inTurn(context, setup, to, options.maxUnavailable, change),
    prepareRestart: () => prepareRestart(context, setup, { ...configOf(to), startTimeoutMs, front: front.front }),
  };
}

/**
 * Restarts the unit in its turn, and once more if it does not come back. Throws `unit_connected_down` after that.
 * The unit stays connected, because its front has already passed its proof.
 */
export async function endBypass(context: Context, unit: string, server: BypassedServer): Promise<void> {
  await server.inTurn(async () => {
    using _held = context.io.machine.holdInterrupts();
    const restartAndEvaluate = await server.prepareRestart();
    announceRestart(context, printable(unit));
    const cause = await restartAndEvaluate();
    if (cause === undefined) return;
    context.progress(printable(`${cause} Restarting ${unit} once more.`));
    const now = await restartAndEvaluate();
    if (now !== undefined) throw new RollcallError('unit_connected_down', { cause, now, log: logOf(unit) });
  });
}
