/**
 * Connects one program, in five steps. Each has a folder, which calls only the steps before it, and `records`.
 *
 * 1. find: the unit, its secrets, and the files that have them.
 * 2. plan: the places in those files, and whether the unit needs a front or a wrapper.
 * 3. change: the settings of the agent, and the front.
 * 4. prove: the unit restarts if it must, and stays up.
 * 5. undo: after a failure, the host is as before. After a success, what the unit no longer needs ends.
 *
 * Between `planConnection` and `connectUnit` or `connectFiles`, the command shows the plan and asks.
 */

import { isComposeUnit, needsRestart } from '@rollcall/core/internal/units';
import { findTiedUnits } from '@rollcall/restarts/internal/units';
import { assertNotPaused } from '../pause/read-pauses.ts';
import { type AgentSetup, reread, tokenFilesOf } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { withListLines } from './change/add-lines.ts';
import { assertOwnVariables, grantSecrets } from './change/grant-secrets.ts';
import { inTurn } from './change/in-turn.ts';
import { type AddedFiles, manageFile, manageFiles } from './change/manage-file.ts';
import { moveOldData } from './change/move-old-data.ts';
import { putConnection } from './change/put-connection.ts';
import { startFront } from './change/start-front.ts';
import { findService } from './find/compose/find-service.ts';
import { findUnit } from './find/find-unit.ts';
import { findLateKeys } from './find/late-keys.ts';
import { assertConnectable, listChangedSinceStart, readUnit } from './find/read-unit.ts';
import { readProperties } from './find/unit-properties.ts';
import { assertUserFiles } from './find/user-files.ts';
import { chooseWay } from './plan/choose-way.ts';
import { assertOnDemand } from './plan/evaluate-on-demand.ts';
import { guardPlainKeys } from './plan/guard-keys.ts';
import { assertNotRotating } from './plan/guard-removal.ts';
import { assertNoTlsBehindFront, assertNoTlsServer } from './plan/guard-tls.ts';
import { assertNothingAdded, assertUserUnitFlags } from './plan/guard-user-unit.ts';
import { planListLines } from './plan/list-lines.ts';
import {
  changesProgram,
  linesOf,
  optionsOf,
  type Plan,
  type Request,
  restartOf,
  type UnitPlan,
  unitOf,
} from './plan/plan.ts';
import { planChecked } from './plan/plan-check.ts';
import { type ComposePlan, planCompose } from './plan/plan-compose.ts';
import { type FilesPlan, planFiles } from './plan/plan-files.ts';
import { withoutRunningFront } from './plan/plan-front.ts';
import { planPlaces } from './plan/plan-places.ts';
import { type PlainPlan, planPlain } from './plan/plan-plain.ts';
import { assertNoFrontWithSetCommand } from './plan/plan-set-command.ts';
import { planWrapper, type WrapperPlan } from './plan/wrapper/plan-wrapper.ts';
import { proveFiles, watchHashedFiles } from './prove/prove-files.ts';
import { type Proven, provePlain } from './prove/prove-plain.ts';
import { type Baseline, findExposed, proveWrapper, readBaseline } from './prove/prove-wrapper.ts';
import { tryReload } from './prove/try-reload.ts';
import { primaryFileOf } from './records/managed-entries.ts';
import { detachFile, releaseUnneeded, replacePlain } from './undo/release.ts';
import { releaseFormerFront } from './undo/remove-front.ts';
import { undoChange, undoFiles } from './undo/undo-change.ts';

export interface Connected extends Proven {
  /** The plan that was carried out. It is newer than the given one if the unit has waited for its turn. */
  readonly plan: Plan<UnitPlan>;
  readonly isRunning: boolean;
  /** The ports at which a wrapped program can be reached without its wrapper. */
  readonly exposed: readonly number[];
  /** About data that still needs an old key. */
  readonly warnings: readonly string[];
}

/** Finds and plans. Changes nothing, and throws if the program cannot be connected. */
export async function planConnection(context: Context, setup: AgentSetup, request: Request): Promise<Plan> {
  const { paths } = request.target;
  const options = optionsOf(request);
  const unit = unitOf(request);
  const { reloadUnit, restartUnit } = request.options;
  await assertNotPaused(context, setup, [request.target.unit ?? [], paths, reloadUnit ?? [], restartUnit ?? []].flat());
  if (unit !== undefined) assertUserUnitFlags(unit, paths, options);
  await assertUserFiles(unit, paths, paths);
  const plan = await (options.check === undefined
    ? planProgram(context, setup, request)
    : planChecked(context, setup, request, (withoutCheck) => planProgram(context, setup, withoutCheck)));
  assertNoFrontWithSetCommand(plan);
  const planned = plan.files.map(({ path }) => path);
  // The plan may have found a file that belongs to a paused program.
  await assertNotPaused(context, setup, planned);
  // A link may have changed since the files were found. The agent follows none in these paths.
  await assertUserFiles(unit, planned, [...paths, ...tokenFilesOf(setup).map(({ path }) => path)]);
  return plan;
}

async function planProgram(context: Context, setup: AgentSetup, request: Request): Promise<Plan> {
  const { unit, paths } = request.target;
  if (unit !== undefined) return planUnit(context, setup, unit, request);
  const primaries = [...new Set(paths.map((path) => primaryFileOf(setup, path)))];
  return { ...(await planFiles(context, setup, primaries, optionsOf(request))), request, setup };
}

async function planUnit(context: Context, setup: AgentSetup, id: string, request: Request): Promise<Plan> {
  const wanted = { paths: request.target.paths, options: optionsOf(request) };
  assertOnDemand(wanted.options);
  if (isComposeUnit(id)) {
    const service = await findService(context, setup, { id, ...wanted });
    await assertNoTlsServer(context.io.machine, service, wanted.paths);
    await assertNoTlsBehindFront(context, setup, service);
    return { ...(await withoutRunningFront(await planCompose(context, setup, service))), request, setup };
  }
  const unit = await readUnit(context, id);
  assertConnectable(unit);
  const found = await findUnit(context, setup, { unit, ...wanted });
  await assertNoTlsServer(context.io.machine, found, wanted.paths);
  await assertNoTlsBehindFront(context, setup, found);
  const { sources, reloadedFiles = [], isOnlyChecked } = found;
  // The unit gets all its secrets by a reload or a set command, so there is nothing to restart it for.
  if (sources.length === 0 && (reloadedFiles.length > 0 || isOnlyChecked))
    return { ...(await planFiles(context, setup, reloadedFiles, {})), request, setup };

  const survey = await planPlaces(context, setup, found);
  const lines = await planListLines(context, survey);
  const way = await chooseWay(context, setup, { ...survey, lines }, request.ifWrapped);
  // A unit that is connected already has its old key only until its turn in a rotation.
  const lateKeys = survey.from === undefined ? await findLateKeys(context, survey) : [];
  if (way.kind === 'wrapper')
    return { ...(await planWrapper(context, setup, survey, way.reason, request.runFlags)), lateKeys, request, setup };
  const paths = survey.files.map(({ path }) => path);
  const edited = await listChangedSinceStart(context, unit, paths);
  const plain = planPlain(setup, survey, { edited, lines, front: way.front });
  const { listKilledChildren } = await import('@rollcall/agent/internal/units');
  const killedChildren = await listKilledChildren(unit.properties);
  const tied = await findTiedUnits(await context.io.machine.loadSystemd(), unit.id, unit.properties);
  const tiedUnits = [...(tied?.keys() ?? [])];
  return { ...(await withoutRunningFront(plain)), killedChildren, tiedUnits, lateKeys, request, setup };
}

/** Plans the same request for the host as it is now. It refuses a wrapper that the first plan did not have. */
export async function planAgain(context: Context, plan: Plan<UnitPlan>): Promise<Plan<UnitPlan>>;
export async function planAgain(context: Context, plan: Plan): Promise<Plan>;
export async function planAgain(context: Context, { kind, request, setup, files }: Plan): Promise<Plan> {
  const ifWrapped = kind === 'wrapper' ? undefined : 'Repeat the command.';
  const plan = await planConnection(context, await reread(context, setup), { ...request, ifWrapped });
  assertNothingAdded(unitOf(request), files, plan.files);
  return plan;
}

/** Connects a unit or a Compose service. A restart waits for its turn among the hosts of the service. */
export async function connectUnit(context: Context, plan: Plan<UnitPlan>): Promise<Connected> {
  const addsLines = linesOf(plan).length > 0;
  // The wait for a turn can be long, and someone may stop or edit the unit meanwhile. An added line is a new place.
  const changeAsItIsNow = async (): Promise<Connected> =>
    withListLines(context, addsLines ? linesOf(await planAgain(context, plan)) : [], async (undoLines) =>
      changeUnit(context, await planAgain(context, plan), undoLines),
    );
  const connected = await (restartOf(plan) !== 'no'
    ? inTurn(context, plan.setup, plan.to, plan.options.maxUnavailable, changeAsItIsNow)
    : addsLines
      ? changeAsItIsNow()
      : changeUnit(context, plan));
  const warnings: string[] = [];
  for (const key of plan.lateKeys ?? []) warnings.push((await moveOldData(context, plan, key)) ?? '');
  return { ...connected, warnings: warnings.filter(Boolean) };
}

/** Changes, proves, and undoes after a failure. Throws `unit_down` if the unit does not work even then. */
async function changeUnit(context: Context, plan: Plan<UnitPlan>, undoLines?: () => Promise<void>): Promise<Connected> {
  const { setup, unit, from, to } = plan;
  const unchanged = { plan, hasRestarted: false, isRunning: needsRestart(unit.properties), exposed: [], warnings: [] };
  if (!changesProgram(plan)) return unchanged;
  using _held = context.io.machine.holdInterrupts();
  if (plan.kind !== 'wrapper') {
    // --drop-token-check only says that the program checks the token itself.
    if (from?.isWrapped && plan.restart !== undefined) await assertNotRotating(context, setup, from);
    await guardPlainKeys(context, setup, plan);
  }

  const added: AddedFiles = new Map();
  const changeAndProve =
    plan.kind === 'wrapper'
      ? changeAndProveWrapper.bind(undefined, context, plan, added, await readBaseline(context, plan))
      : changeAndProvePlain.bind(undefined, context, plan, added, undoLines);
  let proven: Proven;
  try {
    proven = await changeAndProve();
  } catch (error) {
    await undoChange(context, setup, plan, added);
    throw error;
  }

  if (plan.kind !== 'wrapper' && plan.front !== undefined) await releaseFormerFront(context, setup, plan.front);
  if (from !== undefined) await releaseUnneeded(context, await reread(context, setup), from);
  if (plan.kind === 'wrapper') return { ...unchanged, ...proven, exposed: await findExposed(context, to) };
  if (plan.kind === 'compose') return { ...unchanged, ...proven };
  return { ...unchanged, ...proven, isRunning: needsRestart(await readProperties(context, unit.id)) };
}

async function changeAndProvePlain(
  context: Context,
  plan: Plan<PlainPlan | ComposePlan>,
  added: AddedFiles,
  undoLines: (() => Promise<void>) | undefined,
): Promise<Proven> {
  const { setup, to, files, front } = plan;
  await manageFiles(context, setup, files, added);
  if (front !== undefined) await startFront(context, setup, front);
  const assertNoHashRewritten = await watchHashedFiles(context, plan.unit.id, files);
  const proven = await provePlain(context, setup, plan, async () => {
    await undoFiles(context, setup, plan, added);
    await undoLines?.();
  });
  // A unit that has just lost its wrapper cannot get it back here.
  if (proven.hasRestarted && !plan.from?.isWrapped) {
    await proveFiles(context, setup, plan.unit.id, [...added.keys()]);
    await assertNoHashRewritten();
  }
  // Only a proven unit may take part in a rotation.
  await putConnection(context, setup, to);
  return proven;
}

async function changeAndProveWrapper(
  context: Context,
  plan: Plan<WrapperPlan>,
  added: AddedFiles,
  baseline: Baseline,
): Promise<Proven> {
  const { setup, from, files } = plan;
  await grantSecrets(context, setup, plan);
  await manageFiles(context, setup, files, added);
  await assertOwnVariables(context, setup, plan);
  // The wrapper restarts the program from now on.
  if (from?.isWrapped === false) await replacePlain(context, setup, from, undefined);
  return proveWrapper(context, setup, plan, baseline);
}

/**
 * Connects files without a unit, and resolves to warnings about their reload. Nothing stops, so the reload is the only
 * proof, and it comes first. A file that fails undoes itself, and those before it stay connected.
 */
export async function connectFiles(context: Context, plan: Plan<FilesPlan>): Promise<string[]> {
  const { setup, files, to, replaced } = plan;
  const isReloadProven = plan.request.provenSecondary !== undefined;
  const warnings = isReloadProven ? [] : await tryReload(context, setup, plan.settings, plan.reconfigured);
  using _held = context.io.machine.holdInterrupts();
  for (const file of files) {
    await manageFile(context, setup, file);
    await detachFile(context, setup, file.path, ({ unit }) => replaced.includes(unit));
  }
  if (to !== undefined) await putConnection(context, setup, to);
  return warnings;
}
