/** Connects several programs: it shows all plans, asks once, and goes through them one after another. */
import { RollcallError } from '@rollcall/core/errors';
import { formatFix } from '@rollcall/core/internal/fixes';
import { countOf, printable } from '@rollcall/core/wording';
import { describeFailure } from '../../failure.ts';
import { fixOf, nameOfTarget, type Target } from '../../programs/target.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { reread } from '../../services/managed-files.ts';
import type { Context, Result } from '../../verb.ts';
import { attempt, joinOutcomes, type Outcome } from '../each-in-turn.ts';
import { type Connecting, mayAsk, type Options, showPlan } from './connect-output.ts';
import { type Prepared, prepare } from './connect-target.ts';

/** `refused` are the programs that stay as they are. After a failure, the remaining ones do too. */
export async function connectSeveral(
  context: Context,
  setup: AgentSetup,
  all: readonly Prepared[],
  refused: readonly Outcome[],
  options: Options,
): Promise<Result> {
  const isAllowed = ({ connecting }: Prepared): boolean =>
    !connecting.risk || options.dryRun || mayAsk(context, options);
  const [prepared, risky] = [all.filter(isAllowed), all.filter((one) => !isAllowed(one))];
  const left = [
    ...refused,
    ...risky.flatMap(({ target, connecting: { risk } }) => (risk ? refuse(target, risk, options) : [])),
  ];
  const changing = prepared.filter(({ connecting }) => connecting.json.changed);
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
    const name = nameOfTarget(one.target);
    const text = plans[changing.indexOf(one)] ?? [`${printable(name)} is already connected.`];
    const outcome: Outcome = options.dryRun
      ? { name, result: { json: one.connecting.json, text } }
      : await attempt(name, () => apply(context, setup, one, options));
    const json = { ...(outcome.result?.json as object | undefined), fix: fixOf(one.target, options) };
    outcomes.push({
      ...(outcome.failure ? refuse(one.target, outcome.failure, options) : { name }),
      result: { text: [], ...outcome.result, json },
    });
    if (outcome.failure !== undefined) break;
  }
  const joined = joinOutcomes(context, 'program', [...outcomes, ...left]);
  const untried = prepared.slice(outcomes.length).map(({ target }) => nameOfTarget(target));
  const changed = outcomes.some(({ result }) => (result?.json as Partial<Connecting['json']> | undefined)?.changed);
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
export function refuse(target: Target, error: RollcallError, options: Options): Outcome & { failure: RollcallError } {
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
function formatPlan({ view }: Context, { target, connecting }: Prepared, options: Options): string[] {
  return [view.style.bold(printable(formatFix(fixOf(target, options)))), ...connecting.plan];
}

/** An earlier program may have connected a file of this one, so its plan is made again. */
async function apply(
  context: Context,
  setup: AgentSetup,
  { target, connecting }: Prepared,
  options: Options,
): Promise<Result> {
  const now = await prepare(
    context,
    await reread(context, setup),
    target,
    options,
    connecting.json.wrapped ? undefined : 'Repeat the command.',
  );
  if (now.risk !== undefined && connecting.risk === undefined) throw now.risk;
  return now.apply();
}
