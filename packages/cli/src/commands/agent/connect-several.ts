/** Connects several programs: it shows all plans, asks once, and goes through them one after another. */

import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { countOf, printable } from '@rollcall/core/wording';
import { planAgain } from '../../connect/connect.ts';
import { fixOf, nameOfTarget, type Target } from '../../connect/find/target.ts';
import { changesAnything, type Plan, riskOf } from '../../connect/plan/plan.ts';
import { describeFailure } from '../../failure.ts';
import { describePlan, planJson } from '../../output/connect/connection.ts';
import type { Context, Result } from '../../verb.ts';
import { attempt, joinOutcomes, type Outcome } from '../each-in-turn.ts';
import { type ConnectOptions, carryOut, mayAsk, showPlan } from './connect-one.ts';

/** `refused` are the programs that stay as they are. After a failure, the remaining ones do too. */
export async function connectSeveral(
  context: Context,
  all: readonly Plan[],
  refused: readonly Outcome[],
  options: ConnectOptions,
): Promise<Result> {
  const isAllowed = (plan: Plan): boolean => !riskOf(plan) || options.dryRun || mayAsk(context, options);
  const prepared = all.filter(isAllowed);
  const risky = all.filter((one) => !isAllowed(one));
  const left = [
    ...refused,
    ...risky.flatMap((plan) => {
      const risk = riskOf(plan);
      return risk ? refuse(plan.request.target, risk, options) : [];
    }),
  ];
  const changing = prepared.filter(changesAnything);
  const plans = changing.map((one) => formatPlan(context, one, options));
  const outcomes: Outcome[] = [];
  if (!options.dryRun && changing.length > 0) {
    showPlan(
      context,
      plans.flatMap((lines) => [...lines, '']),
      options,
    );
    await context.confirm(`Connect ${countOf(changing.length, 'program')}?`, options);
  }
  for (const one of prepared) {
    const { target } = one.request;
    const name = nameOfTarget(target);
    const text = plans[changing.indexOf(one)] ?? [`${printable(name)} is already connected.`];
    const outcome: Outcome = options.dryRun
      ? { name, result: { json: planJson(one), text } }
      : await attempt(name, () => carryOutAgain(context, one, options));
    const json = { ...(outcome.result?.json as object | undefined), fix: fixOf(target, options) };
    outcomes.push({
      ...(outcome.failure ? refuse(target, outcome.failure, options) : { name }),
      result: { text: [], ...outcome.result, json },
    });
    if (outcome.failure !== undefined) break;
  }
  const joined = joinOutcomes(context, 'program', [...outcomes, ...left]);
  const untried = prepared.slice(outcomes.length).map(({ request }) => nameOfTarget(request.target));
  const changed = outcomes.some(({ result }) => (result?.json as { changed?: boolean } | undefined)?.changed);
  return {
    ...joined,
    json: { changed, ...joined.json, ...(untried.length > 0 && { untried }) },
    text: [
      ...joined.text,
      ...(untried.length > 0 ? ['', `Not tried after that failure: ${printable(untried.join(', '))}`] : []),
      ...(options.dryRun ? ['', 'Nothing was changed.'] : []),
    ],
  };
}

/** A hint that adds a flag needs the command for this one program. */
export function refuse(
  target: Target,
  error: RollcallError,
  options: ConnectOptions,
): Outcome & { failure: RollcallError } {
  const command = formatFix(fixOf(target, options));
  const hint = describeFailure(error).hint.replaceAll(
    /\b([Rr])epeat the command\b/g,
    (_all, r: string) => `${r}un \`${command}\``,
  );
  return {
    name: nameOfTarget(target),
    failure: new RollcallError(error.code, { ...error.details, hint }, { cause: error.cause }),
  };
}

/** The command is what a script would name. */
function formatPlan({ view }: Context, plan: Plan, options: ConnectOptions): string[] {
  const command = formatFix(fixOf(plan.request.target, options));
  return [view.style.bold(printable(command)), ...describePlan(plan, view).lines];
}

/** An earlier program may have connected a file of this one, so its plan is made again. */
async function carryOutAgain(context: Context, shown: Plan, options: ConnectOptions): Promise<Result> {
  const plan = await planAgain(context, shown);
  const risk = riskOf(plan);
  if (risk !== undefined && riskOf(shown) === undefined) throw risk;
  return carryOut(context, plan, options);
}
