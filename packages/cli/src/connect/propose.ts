/** Plans a program for which the command has no flags, and finds out itself whether it needs a front or a check. */

import { formatFix } from '@rollcall/core/internal/fixes';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { planConnection } from './connect.ts';
import { type AskForSecondary, type Proposal, proposeFront } from './find/checks/propose-front.ts';
import { proposeRedisCheck } from './find/checks/redis-check.ts';
import { type Flags, fixOf } from './find/target.ts';
import { offerHttpsFront } from './offer-https-front.ts';
import type { Plan, Request } from './plan/plan.ts';
import { readCheckEntries } from './records/check-entries.ts';
import { hasFront } from './records/connection.ts';

/** Never proposes a wrapper, because that changes how the program runs. */
export async function proposeConnection(
  context: Context,
  setup: AgentSetup,
  request: Request,
  ask: AskForSecondary | undefined,
): Promise<Plan> {
  return withFrontIfChecking(context, await planConnection(context, setup, refusingWrapper(request)), ask);
}

/** Plans again with a front or a check if the program turns out to check a token. Throws `unit_check_unclear`. */
export async function withFrontIfChecking(
  context: Context,
  plan: Plan,
  ask: AskForSecondary | undefined,
): Promise<Plan> {
  if (plan.kind === 'files' || plan.kind === 'wrapper' || hasFront(plan.to)) return plan;
  const { setup, request, to, files } = plan;
  if (readCheckEntries(setup).some(({ config }) => config.unit === to.unit)) return plan;
  const held = plan.all.filter(({ secret }) => to.secrets.includes(secret));
  const copies = files.flatMap((file) => file.copies);
  const paths = files.map(({ path }) => path);
  const proposal: Proposal | undefined =
    (plan.kind === 'compose' && (await proposeRedisCheck(context, request.target, plan.containers, { held, paths }))) ||
    (await proposeFront(context, request.target, { held, copies }, request.options, ask));
  if (proposal === undefined) return plan;
  const { httpsFront, triedCheck } = proposal;
  const planWith = (flags: Flags | undefined): Promise<Plan> =>
    planConnection(context, setup, refusingWrapper({ ...request, target: { ...request.target, flags, triedCheck } }));
  const withFront = httpsFront && plan.kind === 'plain' && (await offerHttpsFront(context, plan, httpsFront, planWith));
  return withFront || planWith(proposal.flags);
}

function refusingWrapper(request: Request): Request {
  const command = formatFix(fixOf(request.target, request.options));
  return { ...request, ifWrapped: `To see what a wrapper would change, run \`${command}\`.` };
}
