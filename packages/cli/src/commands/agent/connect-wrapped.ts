/** The part of `rollcall service connect` for a unit that starts through `rollcall run`. */
import { describeUnhonored, isJob, listUnhonored, needsRestart } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { wrap } from '../../output/page.ts';
import { type AgentSetup, choiceFlags } from '../../services/local-agent.ts';
import { connectUnit, isApplied } from '../../units/change-unit.ts';
import type { UnitSurvey } from '../../units/plan-files.ts';
import { findExposed } from '../../units/plan-ports.ts';
import { planUnit, type UnitPlan } from '../../units/plan-unit.ts';
import { hasPlaceholder } from '../../units/wrap-command.ts';
import type { Context, Shown } from '../../verb.ts';
import { alreadyConnected, formatUndo, jsonOf, type Options, type Restarting } from './connect-output.ts';
import { runVerb } from './run.ts';

const FROM_LOOPBACK =
  'Warning: the program will see every caller come from loopback. If it trusts local callers, as for a page such as /admin or a login without a password, it will trust everyone who passes Rollcall. Check its rules for addresses first.';

export async function prepareWrapper(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  reason: string,
  options: Options,
): Promise<Restarting> {
  const { id, properties, settings } = survey.unit;
  const plan = await planUnit(context, setup, survey, runVerb.options);
  const restarts = needsRestart(properties);
  const changed =
    plan.files.some(({ dropIns }) => dropIns.length > 0) || !(await isApplied(context, setup, plan, restarts));
  const json = jsonOf(plan, changed, changed && restarts);
  const unhonored = isJob(properties) ? [] : listUnhonored(settings);
  const limits =
    unhonored.length === 0
      ? []
      : wrap(`Warning: ${describeUnhonored(id, unhonored)}${choiceFlags(options)}`, context.view.width);
  if (!changed) return { ...alreadyConnected(id, json, limits), to: plan.to, restarts: false };
  const why = wrap(`${id} starts through a wrapper, because ${printable(reason)}`, context.view.width);
  const local = plan.to.ports.length === 0 ? [] : wrap(FROM_LOOPBACK, context.view.width);
  return {
    json,
    plan: [...why, ...formatWrappedPlan(plan), ...limits, ...local],
    question: `Connect ${restarts ? 'and restart ' : ''}${id}?`,
    apply: async () => ({ json, ...(await wrapUnit(context, setup, plan, restarts, options)) }),
    to: plan.to,
    restarts,
  };
}

async function wrapUnit(
  context: Context,
  setup: AgentSetup,
  plan: UnitPlan,
  restarts: boolean,
  options: Options,
): Promise<Shown> {
  const id = plan.to.unit;
  using _held = context.io.machine.holdInterrupts();
  await connectUnit(context, setup, plan, restarts);
  const outcome = restarts ? 'It has restarted, and stays up.' : 'The drop-in is untested until its next start.';
  const waits = !restarts && options.listen ? ['Rotations wait until it has started.'] : [];
  const exposed = (await findExposed(context, plan.to)).flatMap((port) =>
    wrap(
      `Warning: the program now listens at port ${port} on every address. Let it listen on 127.0.0.1, or close that port in your firewall${options.listen ? ' and accept backend_exposed when a rotation asks' : ''}.`,
      context.view.width,
    ),
  );
  return {
    notes: exposed,
    text: [
      `Connected ${id}. ${outcome}`,
      ...waits,
      'The drop-in has a copy of ExecStart. After a change there, repeat this command.',
      'Do so too after you edit a variable like $ARGS that has the port or a secret.',
      formatUndo(id, options),
    ],
  };
}

function formatWrappedPlan({ to, grant, files }: UnitPlan): string[] {
  const settings = to.text.split('\n').filter((line) => /^[^#]/.test(line));
  return [
    `Write ${to.path}:`,
    ...settings.map((line) => `  ${printable(line)}`),
    `Grant ${to.secrets.join(', ')} to ${grant.owner ?? 'root'}.`,
    ...files.flatMap(({ lines }) => lines),
    ...(settings.some(hasPlaceholder) ? ['Warning: other users of this host can see a secret in the arguments.'] : []),
  ];
}
