/** The part of `rollcall service connect` that has a unit: it shows the plan, asks, and says what has happened. */
import { RollcallError } from '@rollcall/core/errors';
import { isJob, needsRestart, startOf } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { type FrontChange, isInPlace } from '../../fronts/change-front.ts';
import { describeBypass, describeFront } from '../../fronts/describe-front.ts';
import { readFront } from '../../fronts/front-files.ts';
import { wrap } from '../../output/page.ts';
import { type AgentSetup, choiceFlags } from '../../services/local-agent.ts';
import { reread } from '../../services/managed-files.ts';
import type { Openers } from '../../setup/machine.ts';
import { chooseWrapper } from '../../units/choose-wrapper.ts';
import { type Connected, connectPlain } from '../../units/connect-plain.ts';
import { configOf, hasFront } from '../../units/drop-in.ts';
import { inTurn } from '../../units/in-turn.ts';
import { assertConnectable, findObstacle } from '../../units/judge-unit.ts';
import { type ListLine, planListLines, withListLines } from '../../units/list-lines.ts';
import { findLateKeys, moveOldData } from '../../units/move-old-data.ts';
import { surveyUnit, type UnitSurvey } from '../../units/plan-files.ts';
import { planFront } from '../../units/plan-front.ts';
import { type PlainPlan, planPlain } from '../../units/plan-plain.ts';
import { readProperties, readUnit, type Unit } from '../../units/read-unit.ts';
import type { Context, Result } from '../../verb.ts';
import {
  type Applied,
  alreadyConnected,
  type Connecting,
  formatUndo,
  jsonOf,
  mayAsk,
  type Options,
  type Restarting,
} from './connect-output.ts';
import { prepareWrapper } from './connect-wrapped.ts';
import { offerRestart } from './end-bypass.ts';

const REPEAT = 'Repeat the command.';

type Survey = UnitSurvey & Pick<Way, 'lines'>;

interface Way extends Restarting {
  readonly survey: UnitSurvey;
  readonly lines: readonly ListLine[];
}

/** `ifWrapped` makes it refuse a wrapper, with this hint. */
export async function prepareUnit(
  context: Context,
  setup: AgentSetup,
  name: string,
  paths: readonly string[],
  options: Options,
  ifWrapped?: string,
): Promise<Connecting> {
  const { survey, lines, to, restarts, ...connecting } = await planWay(context, setup, name, paths, options, ifWrapped);
  // A unit that is connected already has its old key only until its turn in a rotation.
  const late = survey.from === undefined ? await findLateKeys(context, survey) : [];
  // The wait for a turn can be long, and someone may stop or edit the unit meanwhile.
  const planAgain = async (): Promise<Way> =>
    planWay(context, await reread(context, setup), name, paths, options, to.isWrapped ? undefined : REPEAT);
  const change = async (): Promise<Applied> =>
    withListLines(context, lines.length > 0 ? (await planAgain()).lines : [], async (undo) =>
      (await planAgain()).apply(undo),
    );
  return {
    ...connecting,
    async apply() {
      const { followUp, ...applied } = await (restarts
        ? inTurn(context, setup, to, survey.options.maxUnavailable, change)
        : lines.length > 0
          ? change()
          : connecting.apply());
      const warnings: string[] = [];
      for (const key of late)
        warnings.push(...wrap((await moveOldData(context, survey, key)) ?? '', context.view.width));
      const result = (await followUp?.()) ?? applied;
      return { ...result, notes: [...(result.notes ?? []), ...warnings.filter(Boolean)] };
    },
  };
}

async function planWay(
  context: Context,
  setup: AgentSetup,
  name: string,
  paths: readonly string[],
  options: Options,
  ifWrapped: string | undefined,
): Promise<Way> {
  const unit = await readUnit(context, name);
  assertConnectable(unit);
  const survey = await surveyUnit(context, setup, { unit, paths, options });
  const lines = await planListLines(context, survey);
  const { reason, front } = await chooseWay(context, setup, { ...survey, lines });
  if (reason === undefined)
    return { survey, lines, ...(await preparePlain(context, setup, { ...survey, lines }, front, options)) };
  if (ifWrapped !== undefined)
    throw new RollcallError('unit_needs_wrapper', { reason: reason.replace(/\.$/, ''), hint: ifWrapped });
  return { survey, lines: [], ...(await prepareWrapper(context, setup, survey, reason, options)) };
}

/** `reason` says why the unit needs a wrapper. */
async function chooseWay(
  context: Context,
  setup: AgentSetup,
  survey: Survey,
): Promise<{ readonly reason?: string | undefined; readonly front?: FrontChange }> {
  const { unit, options } = survey;
  const need = chooseWrapper(survey);
  const front =
    need === undefined && (options.listen ?? options.hold) ? await planFront(context, setup, survey) : undefined;
  if (typeof front === 'object') return { front };
  const reason = need ?? (front && `${front}.`);
  const [, unwrappable] = findObstacle(unit) ?? [];
  if (front !== undefined && unwrappable !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `it can have no front, because ${front}, and no wrapper, because ${unwrappable}`,
    });
  if (reason !== undefined && options.unwrap)
    throw new RollcallError('unit_needs_wrapper', { reason: reason.replace(/\.$/, '') });
  if (reason !== undefined && (await readFront(context, setup, unit.id)) !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `it has a front, and would need a wrapper instead, because ${reason}`,
      hint: `Remove the front first: \`rollcall service remove ${shellWord(unit.id)}${choiceFlags(options)}\`.`,
    });
  return { reason };
}

async function preparePlain(
  context: Context,
  setup: AgentSetup,
  survey: Survey,
  wanted: FrontChange | undefined,
  options: Options,
): Promise<Restarting> {
  const { unit, files, from, lines } = survey;
  const paths = files.map(({ path }) => path);
  const edited = [...(await listChangedSinceStart(context, unit, paths)), ...lines.map(({ path }) => path)];
  const planned = planPlain(setup, survey, edited, wanted);
  const isKept = wanted !== undefined && from?.isWrapped === false && (await isInPlace(wanted, configOf(from).front));
  const plan = isKept ? { ...planned, front: undefined } : planned;
  const { front, restart, to } = plan;
  const changed = files.some(({ dropIns }) => dropIns.length > 0) || from?.text !== to.text || front !== undefined;
  if (!changed && lines.length === 0)
    return { ...alreadyConnected(unit.id, jsonOf(plan, false, false)), to, restarts: false };
  const aboutFront = front ? describeFront(front).flatMap((line) => wrap(line, context.view.width)) : [];
  const restarts = restart !== undefined && !plan.mayProbe;
  return {
    json: jsonOf(plan, true, restarts),
    plan: [...aboutFront, ...lines.map(describeListLine), ...formatPlainPlan(plan)],
    question: (restart ?? front) && `Connect ${restarts ? 'and restart ' : ''}${unit.id}?`,
    apply: (undoEdits) => applyPlain(context, setup, plan, options, undoEdits),
    to,
    restarts: restart !== undefined,
  };
}

async function applyPlain(
  context: Context,
  setup: AgentSetup,
  plan: PlainPlan,
  options: Options,
  undoEdits?: () => Promise<void>,
): Promise<Applied> {
  using _held = context.io.machine.holdInterrupts();
  const connected = await connectPlain(context, setup, plan, undoEdits);
  const result = await describeConnected(context, plan, connected, options);
  const [{ front }, { front: started }] = [plan, connected];
  if (front === undefined || !started?.isBypassed || !mayAsk(context, options)) return result;
  const followUp = async (): Promise<Result> => {
    const outcome = await offerRestart(context, setup, plan, front.to);
    if (outcome === 'declined') return result;
    const now = { ...connected, front: { ...started, isBypassed: false } };
    return outcome === 'ended'
      ? describeConnected(context, plan, now, options)
      : describeConnected(context, { ...plan, watched: [] }, { ...now, hasRestarted: true, isSpared: false }, options);
  };
  return { ...result, followUp };
}

async function describeConnected(
  context: Context,
  plan: PlainPlan,
  { hasRestarted, isSpared, openers, front: started }: Connected,
  options: Options,
): Promise<Result> {
  const { unit, front } = plan;
  const outcome = isJob(unit.properties)
    ? 'Each run reads the current version.'
    : !needsRestart(await readProperties(context, unit.id))
      ? 'It is not running, and stays stopped.'
      : hasRestarted
        ? 'It has restarted, and stays up.'
        : 'It already has the current version.';
  const { seen, warnings } = describeOpeners(hasRestarted ? plan : { ...plan, watched: [] }, openers, options);
  if (isSpared)
    warnings.push(
      `Warning: Rollcall has not seen ${unit.id} read ${printable(plan.watched.join(' and '))}. It left out the restart, which could have cut a request on a connection from before the front.`,
    );
  return {
    json: jsonOf(plan, true, hasRestarted),
    notes: [...warnings, ...(front && started ? describeBypass(front.to, started) : [])].flatMap((line) =>
      wrap(line, context.view.width),
    ),
    text: [`Connected ${unit.id}. ${outcome}`, ...seen, formatUndo(unit.id, options)],
  };
}

async function listChangedSinceStart({ io }: Context, unit: Unit, paths: readonly string[]): Promise<string[]> {
  const { systemd } = await import('@rollcall/agent/internal/units');
  const startedAtMs = startOf(unit.properties, io.clock.now(), systemd.uptimeMs());
  const times = await Promise.all(paths.map((path) => systemd.modifiedAtMs(path)));
  return paths.filter((_, at) => (times[at] ?? startedAtMs) >= startedAtMs);
}

function describeListLine({ path, variable, secret }: ListLine): string {
  return printable(`Add ${variable} to ${path}, for the other version of ${secret}.`);
}

function formatPlainPlan({ unit, from, to, files, restart, mayProbe, options }: PlainPlan): string[] {
  const mayReload = !hasFront(to) && unit.properties['CanReload'] === 'yes' && files.every(({ isLoaded }) => !isLoaded);
  const paths = files.map(({ path }) => shellWord(path)).join(' ');
  const reload = `rollcall service connect ${paths} --reload-unit ${shellWord(unit.id)}${choiceFlags(options)}`;
  const ports = from?.ports.join(' and ');
  return [
    ...files.flatMap(({ lines }) => lines),
    ...(from?.isWrapped ? [`Delete ${from.path}. The program then has only the variables of its unit.`] : []),
    ...(ports ? [`Rollcall then no longer holds port ${ports}, and checks no tokens there.`] : []),
    ...(isJob(unit.properties)
      ? []
      : [
          `At each rotation, systemd restarts ${unit.id} in its turn${options.listen && unit.properties['CanReload'] === 'yes' ? ', unless a probe proves that a reload is enough' : ''}.`,
        ]),
    ...(restart === undefined
      ? []
      : [
          `${mayProbe ? 'Unless a probe shows that it has the token, it' : 'It'} also restarts once now, ${printable(restart)}.`,
        ]),
    ...(mayReload ? [`If you know that a reload loads the secret, choose that with: ${printable(reload)}`] : []),
  ];
}

function describeOpeners(
  { unit: { id }, watched, restart }: PlainPlan,
  openers: Openers | undefined,
  options: Options,
): { readonly seen: string[]; readonly warnings: string[] } {
  const { seen = [], unseen = [] } = Object.groupBy(restart === undefined ? [] : watched, (path) =>
    openers?.get(path)?.has(id) ? 'seen' : 'unseen',
  );
  const warn = (path: string): string => {
    const found = [...(openers?.get(path) ?? [undefined])].filter((unit) => unit !== 'rollcall-agent.service');
    const [other] = found.filter((unit) => unit !== undefined);
    if (other !== undefined)
      return `Warning: ${other} opened ${path}, and ${id} did not. If that is its daemon, connect it instead: rollcall service connect ${shellWord(other)} ${shellWord(path)}${choiceFlags(options)}`;
    return found.length > 0
      ? `Warning: Rollcall could not see whether ${id} opened ${path}.`
      : `Warning: ${id} did not open ${path} when it started. Unless it does so later, another program reads that file.`;
  };
  return { seen: seen.map((path) => `It opened ${printable(path)}.`), warnings: unseen.map(warn).map(printable) };
}
