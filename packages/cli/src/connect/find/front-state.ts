/** Asks a running front for its state, which is the answer to each order. */

import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { type FrontPlan, type FrontState, type Order, sendOrder } from '@rollcall/run/internal/fronts';
import type { Context } from '../../verb.ts';
import type { FrontChange } from '../records/front-files.ts';
import { formatPlan } from '../records/front-files.ts';

/** A front looks for direct connections once a second, and most callers close an idle one within five. */
const BYPASS = { pollMs: 1_500, looks: 4 } as const;

/** The orders of a command come before those of the agent. */
export function orderFront(front: string, step: Order['step'], invocation = ''): Promise<FrontState | undefined> {
  return sendOrder(front, { step, invocation, versions: {}, isFromCommand: true });
}

/** Whether the front already runs with this plan, or would on demand. `known` is what the agent has for the unit. */
export async function isInPlace({ from, to }: FrontChange, known: UnitConfig): Promise<boolean> {
  if (from === undefined || known.front === undefined || formatPlan(from) !== formatPlan(to)) return false;
  return to.isOnDemand ? known.onDemand === true : (await orderFront(to.front, 'serve')) !== undefined;
}

/** Whether callers keep connections from before the front. It cannot hold their requests, so a restart may cut one. */
export async function staysBypassed({ io }: Context, { front }: FrontPlan): Promise<boolean> {
  for (let look = 0; look < BYPASS.looks; look += 1) {
    await io.clock.sleep(BYPASS.pollMs);
    if ((await orderFront(front, 'serve'))?.hasBypass !== true) return false;
  }
  return true;
}
