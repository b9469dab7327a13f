/** After connecting a server on a terminal: offers the restart that brings its callers' kept connections to the front. */

import { printable } from '@rollcall/core/wording';
import type { Connected } from '../../connect/connect.ts';
import { endBypass, reachServer } from '../../connect/prove/end-bypass.ts';
import { wrap } from '../../output/page.ts';
import { askYesOrNo, tell } from '../../questions/ask.ts';
import type { Context } from '../../verb.ts';

/** Resolves to the state of the unit afterward. Throws `unit_connected_down` if the unit does not come back. */
export async function offerRestart(
  context: Context,
  connected: Connected,
  reach: typeof reachServer = reachServer,
): Promise<Connected> {
  const { plan, isBypassed } = connected;
  if (plan.kind !== 'plain' || plan.front === undefined || !isBypassed) return connected;
  const ended = { ...connected, isBypassed: false };
  const server = reach(context, plan, plan.front.to);
  if (!(await server.staysBypassed())) return ended;
  const unit = printable(plan.to.unit);
  const reason = `Callers still have connections to ${unit} that were opened before its front started. These connections bypass the front, and a rotation waits until they close. A restart closes them, but can interrupt a request that is in progress on one of them.`;
  tell(context, wrap(reason, context.view.width));
  // The unit is connected, whatever the answer is.
  if (!(await askYesOrNo(context, `Restart ${unit} when it gets a restart slot?`).catch(() => false))) return connected;
  await endBypass(context, plan.to.unit, server);
  // Nobody has watched which files it opened.
  return { ...ended, plan: { ...plan, watched: [] }, hasRestarted: true, isSpared: false };
}
