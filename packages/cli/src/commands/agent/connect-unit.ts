/** The part of `rollcall service connect` that has a unit: it shows the plan, asks, and says what has happened. */
import { describeUnhonored, isJob, listUnhonored, needsRestart, startOf } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { wrap } from '../../output/page.ts';
import { type AgentSetup, choiceFlags } from '../../services/local-agent.ts';
import type { ManagedFilePlan } from '../../services/managed-files.ts';
import type { Openers } from '../../setup/machine.ts';
import { connectUnit, isApplied } from '../../units/change-unit.ts';
import { chooseWrapper } from '../../units/choose-wrapper.ts';
import { connectPlain } from '../../units/connect-plain.ts';
import { assertConnectable } from '../../units/judge-unit.ts';
import { findLateKeys, moveOldData } from '../../units/move-old-data.ts';
import { surveyUnit, type UnitRequest, type UnitSurvey } from '../../units/plan-files.ts';
import { type PlainPlan, planPlain } from '../../units/plan-plain.ts';
import { findExposed } from '../../units/plan-ports.ts';
import { planUnit, type UnitPlan } from '../../units/plan-unit.ts';
import { readProperties, readUnit, type Unit } from '../../units/read-unit.ts';
import { hasPlaceholder } from '../../units/wrap-command.ts';
import type { Context, Result } from '../../verb.ts';
import { runVerb } from './run.ts';

type Options = UnitRequest['options'] & { readonly yes?: boolean };

export async function withUnit(
  context: Context,
  setup: AgentSetup,
  name: string,
  paths: readonly string[],
  options: Options,
): Promise<Result> {
  const unit = await readUnit(context, name);
  assertConnectable(unit);
  const survey = await surveyUnit(context, setup, { unit, paths, options });
  const reason = chooseWrapper(survey);
  // A unit that is connected already has its old key only until its turn in a rotation.
  const late = survey.from === undefined ? await findLateKeys(context, survey) : [];
  const result = await (reason === undefined
    ? withoutWrapper(context, setup, survey, options)
    : withWrapper(context, setup, survey, reason, options));
  const warnings: string[] = [];
  for (const key of late) warnings.push(...wrap((await moveOldData(context, survey, key)) ?? '', context.view.width));
  return { ...result, notes: [...(result.notes ?? []), ...warnings.filter(Boolean)] };
}

async function withoutWrapper(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  options: Options,
): Promise<Result> {
  const { unit, files, from } = survey;
  const paths = files.map(({ path }) => path);
  const plan = planPlain(setup, survey, await listChangedSinceStart(context, unit, paths));
  const changed = files.some(({ dropIns }) => dropIns.length > 0) || from?.text !== plan.to.text;
  const json = jsonOf(plan, changed, changed && plan.restart !== undefined);
  if (!changed) return { json, text: [`${unit.id} is already connected.`] };
  showPlan(context, formatPlainPlan(plan), options);
  if (plan.restart !== undefined) await context.confirm(`Connect and restart ${unit.id}?`, options);
  using _held = context.io.machine.holdInterrupts();
  const openers = await connectPlain(context, setup, plan);
  const outcome = isJob(unit.properties)
    ? 'Each run reads the current version.'
    : !needsRestart(await readProperties(context, unit.id))
      ? 'It is not running, and stays stopped.'
      : plan.restart !== undefined
        ? 'It has restarted, and stays up.'
        : 'It already has the current version.';
  const { seen, warnings } = describeOpeners(plan, openers, options);
  return {
    json,
    notes: warnings.flatMap((line) => wrap(line, context.view.width)),
    text: [`Connected ${unit.id}. ${outcome}`, ...seen, formatUndo(unit.id, options)],
  };
}

async function listChangedSinceStart({ io }: Context, unit: Unit, paths: readonly string[]): Promise<string[]> {
  const { systemd } = await import('@rollcall/agent/internal/units');
  const startedAtMs = startOf(unit.properties, io.clock.now(), systemd.uptimeMs());
  const times = await Promise.all(paths.map((path) => systemd.modifiedAtMs(path)));
  return paths.filter((_, at) => (times[at] ?? startedAtMs) >= startedAtMs);
}

function formatPlainPlan({ unit, from, files, restart, options }: PlainPlan): string[] {
  const mayReload = unit.properties['CanReload'] === 'yes' && files.every(({ isLoaded }) => !isLoaded);
  const paths = files.map(({ path }) => shellWord(path)).join(' ');
  const reload = `rollcall service connect ${paths} --reload-unit ${shellWord(unit.id)}${choiceFlags(options)}`;
  const ports = from?.ports.join(' and ');
  return [
    ...files.flatMap(({ lines }) => lines),
    ...(from?.isWrapped ? [`Delete ${from.path}. The program then has only the variables of its unit.`] : []),
    ...(ports ? [`Rollcall then no longer holds port ${ports}, and checks no tokens there.`] : []),
    ...(isJob(unit.properties) ? [] : [`At each rotation, systemd restarts ${unit.id} in its turn.`]),
    ...(restart === undefined ? [] : [`It also restarts once now, ${printable(restart)}.`]),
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

async function withWrapper(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  reason: string,
  options: Options,
): Promise<Result> {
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
  if (!changed) return { json, notes: limits, text: [`${id} is already connected.`] };
  const why = wrap(`${id} starts through a wrapper, because ${printable(reason)}`, context.view.width);
  showPlan(context, [...why, ...formatWrappedPlan(plan), ...limits], options);
  await context.confirm(`Connect ${restarts ? 'and restart ' : ''}${id}?`, options);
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
    json,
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

function showPlan(context: Context, lines: readonly string[], { yes }: Options): void {
  if (!(yes && context.global.quiet)) context.io.stderr.write(`${lines.join('\n')}\n`);
}

function jsonOf({ to, files }: PlainPlan | UnitPlan, changed: boolean, restarted: boolean): object {
  const { unit, name, path: dropIn, secrets, isWrapped } = to;
  return { unit, name, changed, restarted, wrapped: isWrapped, dropIn, secrets, files: files.map(fileJson) };
}

export function fileJson({ path, secrets, copies }: ManagedFilePlan): object {
  return { path, secrets, copies };
}

export function formatUndo(target: string, options: Options): string {
  return `To undo that: rollcall service remove ${printable(shellWord(target))}${choiceFlags(options)}`;
}
