/** The part of `rollcall service connect` that has a Compose service: it shows the plan, asks, and says what has happened. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { needsRestart } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { type ComposePlan, planCompose } from '../../compose/plan-compose.ts';
import { isInPlace } from '../../fronts/change-front.ts';
import { describeBypass, describeFront } from '../../fronts/describe-front.ts';
import { wrap } from '../../output/page.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { connectPlain } from '../../units/connect-plain.ts';
import { configOf } from '../../units/drop-in.ts';
import type { Context, Result } from '../../verb.ts';
import { alreadyConnected, type Connecting, formatUndo, jsonOf, type Options } from './connect-output.ts';

export async function prepareCompose(
  context: Context,
  setup: AgentSetup,
  id: string,
  paths: readonly string[],
  options: Options,
): Promise<Connecting> {
  const planned = await planCompose(context, setup, id, { paths, options }).catch(async (error: unknown) => {
    if (!isRollcallError(error, 'managed_file_tracked')) throw error;
    // Its hint leads to --force, which also consents to the loss of data.
    const { losses } = await planCompose(context, setup, id, { paths, options: { ...options, force: true } });
    const hint = `Take the file out of git, or repeat the command with --force. That also lets rotations discard the container's data in ${losses.join(', ')}.`;
    throw losses.length > 0 ? new RollcallError(error.code, { ...error.details, hint }) : error;
  });
  const { from, to, files, losses } = planned;
  const isKept = planned.front && from && (await isInPlace(planned.front, configOf(from).front));
  const plan = isKept ? { ...planned, front: undefined } : planned;
  const { front } = plan;
  const changed = files.some(({ dropIns }) => dropIns.length > 0) || from?.text !== to.text || front !== undefined;
  if (!changed) return alreadyConnected(id, jsonOf(plan, false, false));
  return {
    json: jsonOf(plan, true, false),
    plan: [
      ...wrapAll(context, front ? describeFront(front) : []),
      ...files.flatMap(({ lines }) => lines),
      ...wrapAll(context, describeRotation(plan)),
    ],
    ...(losses.length > 0 && !options.force ? askForLoss(plan) : { question: front && `Connect ${id}?` }),
    apply: () => applyCompose(context, setup, plan, options),
  };
}

function wrapAll({ view }: Context, lines: readonly string[]): string[] {
  return lines.flatMap((line) => wrap(line, view.width));
}

async function applyCompose(context: Context, setup: AgentSetup, plan: ComposePlan, options: Options): Promise<Result> {
  const { unit, front, isBehind } = plan;
  const { id } = unit;
  using _held = context.io.machine.holdInterrupts();
  const { front: started } = await connectPlain(context, setup, plan);
  const outcome = !needsRestart(unit.properties)
    ? 'It is not running, and stays stopped.'
    : isBehind
      ? 'It gets the current version in its turn.'
      : 'It keeps running.';
  return {
    json: jsonOf(plan, true, false),
    notes: wrapAll(context, front && started ? describeBypass(front.to, started) : []),
    text: [`Connected ${id}. ${outcome}`, formatUndo(id, options)],
  };
}

function describeRotation({ unit: { id }, isRecreated, losses }: ComposePlan): string[] {
  return [
    `At each rotation, ${isRecreated ? `Compose creates ${id} again` : `Docker restarts ${id}`} in its turn. It takes no requests meanwhile.`,
    ...(losses.length > 0
      ? [`Warning: that discards its data in ${printable(losses.join(', '))}, which no volume has.`]
      : []),
  ];
}

/** A script with --yes has not seen the paths. */
function askForLoss({ unit: { id }, losses }: ComposePlan): Pick<Connecting, 'question' | 'risk'> {
  return {
    question: `Connect ${shellWord(id)}, and let rotations discard that data?`,
    risk: new RollcallError('compose_data_at_risk', {
      cause: `it has ${losses.join(', ')}`,
      hint: 'Move the data to a volume. If it may be lost, repeat the command with --force.',
    }),
  };
}
