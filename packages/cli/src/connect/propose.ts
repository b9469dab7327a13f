/**
 * Plans the connection of a program for which the operator gave no flags, and detects what it needs. A server that
 * checks a token gets a front (a proxy that accepts both versions for it during a rotation) or a check (a command that
 * tests one value against it).
 */

import { formatFix } from '@rollcall/core/internal/fixes';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { planConnection } from './connect.ts';
import { type AskForSecondary, type Proposal, proposeFront } from './find/checks/propose-front.ts';
import { proposeRedisCheck } from './find/checks/redis-check.ts';
import { type Flags, fixOf } from './find/target.ts';
import { offerHttpsFront } from './offer-https-front.ts';
import type { Plan, Request, UnitPlan } from './plan/plan.ts';
import { readCheckEntries } from './records/check-entries.ts';
import { hasFront } from './records/connection.ts';
import { readFront } from './records/front-files.ts';

/**
 * Returns the plan for the program, with a front or a check if it needs one. `ask` puts questions to the operator, and
 * is `undefined` if that is not possible. Throws `unit_needs_wrapper` instead of proposing a wrapper, because a wrapper
 * changes how the program runs. Also throws like `withFrontIfChecking`.
 */
export async function proposeConnection(
  context: Context,
  setup: AgentSetup,
  request: Request,
  ask: AskForSecondary | undefined,
): Promise<Plan> {
  return withFrontIfChecking(context, await planConnection(context, setup, refusingWrapper(request)), ask);
}

/**
 * Returns a new plan with a front or a check if the program turns out to check a token, and otherwise `plan` itself.
 * Throws `unit_check_unclear` if it cannot determine how the program checks the token.
 */
export async function withFrontIfChecking(
  context: Context,
  plan: Plan,
  ask: AskForSecondary | undefined,
): Promise<Plan> {
  if (plan.kind === 'files' || plan.kind === 'wrapper') return plan;
  const { setup, request, to, files } = plan;
  const tested = await listTestedSecrets(context, plan);
  if (tested !== undefined && ask === undefined) return plan;
  const held = plan.all.filter(({ secret }) => to.secrets.includes(secret));
  const copies = files.flatMap((file) => file.copies);
  const paths = files.map(({ path }) => path);
  const proposal: Proposal | undefined =
    (plan.kind === 'compose' &&
      tested === undefined &&
      (await proposeRedisCheck(context, request.target, plan.containers, { held, paths }))) ||
    (await proposeFront(context, request.target, { held, copies, tested }, request.options, ask));
  if (proposal === undefined) return plan;
  const { httpsFront, triedCheck } = proposal;
  const planWith = (flags: Flags | undefined): Promise<Plan> =>
    planConnection(context, setup, refusingWrapper({ ...request, target: { ...request.target, flags, triedCheck } }));
  const withFront = httpsFront && plan.kind === 'plain' && (await offerHttpsFront(context, plan, httpsFront, planWith));
  return withFront || planWith(proposal.flags);
}

/** Returns the secrets that the unit's front and checks already test, or `undefined` if it has neither. */
async function listTestedSecrets(context: Context, { setup, to }: Plan<UnitPlan>): Promise<string[] | undefined> {
  const checked = readCheckEntries(setup).flatMap(({ config }) => (config.unit === to.unit ? config.secret : []));
  if (!hasFront(to)) return checked.length > 0 ? checked : undefined;
  const atFront = (await readFront(context, setup, to.unit))?.check?.secret;
  // A front that checks no token comes from --hold, with which the operator said that the program only sends its
  // secrets.
  return atFront === undefined ? [...to.secrets] : [...checked, atFront];
}

/** Returns the request, changed so that planning fails if the unit needs a wrapper. */
function refusingWrapper(request: Request): Request {
  const command = formatFix(fixOf(request.target, request.options));
  return { ...request, ifWrapped: `To see what a wrapper would change, run \`${command}\`.` };
}
