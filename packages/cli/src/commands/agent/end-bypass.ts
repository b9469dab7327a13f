/** After connecting a server on a terminal: offers the restart that brings its callers' kept connections to the front. */
import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { staysBypassed } from '../../fronts/change-front.ts';
import { wrap } from '../../output/page.ts';
import { askYesOrNo, tell } from '../../questions/ask.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { inTurn } from '../../units/in-turn.ts';
import type { PlainPlan } from '../../units/plan-plain.ts';
import { prepareRestart } from '../../units/restart-plain.ts';
import type { Context } from '../../verb.ts';

/** Resolves to whether those connections have ended, and how. Throws `unit_down` if the unit does not come back. */
export async function offerRestart(
  context: Context,
  setup: AgentSetup,
  { to, options, startTimeoutMs }: PlainPlan,
  front: FrontPlan,
): Promise<'ended' | 'restarted' | 'declined'> {
  if (!(await staysBypassed(context, front))) return 'ended';
  const unit = printable(to.unit);
  const reason = `Callers keep connections to ${unit} from before its front, and a rotation waits for those. A restart ends them, and can cut a request that is under way on one.`;
  tell(context, wrap(reason, context.view.width));
  // The unit is connected, whatever the answer is.
  if (!(await askYesOrNo(context, `Restart ${unit} in its turn?`).catch(() => false))) return 'declined';
  await inTurn(context, setup, to, options.maxUnavailable, async () => {
    using _held = context.io.machine.holdInterrupts();
    const restartAndProve = await prepareRestart(context, to.unit, startTimeoutMs, front.front);
    context.progress(`Restarting ${unit}, and checking that it stays up.`);
    const cause = await restartAndProve();
    if (cause === undefined) return;
    context.progress(printable(`${cause} Restarting ${unit} once more.`));
    const now = await restartAndProve();
    if (now !== undefined)
      throw new RollcallError('unit_down', { cause, now, log: `journalctl -u ${shellWord(to.unit)}` });
  });
  return 'restarted';
}
