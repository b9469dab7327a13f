/**
 * The steps of `rollcall service connect` for one program. Connecting makes the agent replace the secrets in the
 * program's files, and restart or reload the program in each rotation. A unit may also get a front (a proxy beside it
 * that holds requests during a restart, and can check their tokens) or a wrapper (`rollcall run`, which starts it).
 *
 * Each step has a folder, which calls only the steps before it and `records`, the formats of the files on disk:
 * 1. find: reads the unit, its secrets, and the files that contain them.
 * 2. plan: selects the settings to update in those files, and decides whether the unit needs a front or a wrapper.
 * 3. change: writes the agent's configuration, and starts the front.
 * 4. prove: restarts the unit if necessary, and verifies that it stays up.
 * 5. undo: after a failure, restores the host. After a success, removes what the unit no longer needs.
 *
 * The command calls `planConnection`, shows the plan, asks for confirmation, and then calls `connectUnit` or
 * `connectFiles`.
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
  /** The plan that was carried out. It is newer than the given plan if the unit was planned again before the change. */
  readonly plan: Plan<UnitPlan>;
  readonly isRunning: boolean;
  /** The ports at which a wrapped program can be reached without its wrapper. */
  readonly exposed: readonly number[];
  /** Warnings about data that still needs an old encryption key. */
  readonly warnings: readonly string[];
}

/**
 * Finds the program and returns the plan for connecting it. Changes no files or settings, but runs a `--check` command
 * to test it. Throws an error that says why if the program is paused or cannot be connected.
 */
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
  // For a user unit, validate the paths again, because a symbolic link may have changed since the files were found. The
  // agent follows no links in these paths.
  await assertUserFiles(unit, planned, [...paths, ...tokenFilesOf(setup).map(({ path }) => path)]);
  return plan;
}

/** Plans a unit or a set of files, without regard to `--check`. */
async function planProgram(context: Context, setup: AgentSetup, request: Request): Promise<Plan> {
  const { unit, paths } = request.target;
  if (unit !== undefined) return planUnit(context, setup, unit, request);
  const primaries = [...new Set(paths.map((path) => primaryFileOf(setup, path)))];
  return { ...(await planFiles(context, setup, primaries, optionsOf(request))), request, setup };
}

/** Plans a systemd unit or a Compose service. */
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
  // The unit receives all its secrets through a reload or a set command, so it never needs a restart.
  const needsNoRestart = sources.length === 0 && (reloadedFiles.length > 0 || isOnlyChecked);
  if (needsNoRestart) return { ...(await planFiles(context, setup, reloadedFiles, {})), request, setup };

  const survey = await planPlaces(context, setup, found);
  const lines = await planListLines(context, survey);
  const way = await chooseWay(context, setup, { ...survey, lines }, request.ifWrapped);
  // Look for old keys only in a unit that is not connected yet. A connected unit keeps its old key only until its
  // restart slot in the rotation.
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

/**
 * Plans the same request again, for the current state of the host. Throws like `planConnection`, and also if the unit
 * now needs a wrapper that the first plan did not have, or if a user unit has gained a file or secret.
 */
export async function planAgain(context: Context, plan: Plan<UnitPlan>): Promise<Plan<UnitPlan>>;
export async function planAgain(context: Context, plan: Plan): Promise<Plan>;
export async function planAgain(context: Context, { kind, request, setup, files }: Plan): Promise<Plan> {
  const ifWrapped = kind === 'wrapper' ? undefined : 'Repeat the command.';
  const plan = await planConnection(context, await reread(context, setup), { ...request, ifWrapped });
  assertNothingAdded(unitOf(request), files, plan.files);
  return plan;
}

/**
 * Carries out the plan for a unit or Compose service, and returns the outcome. If the unit may restart, first waits for
 * a restart slot, the hub's permission to restart one instance of the service. Throws `unit_turn_held` if that wait
 * times out. After a failed change, undoes it and throws, with `unit_down` if the unit then still fails.
 */
export async function connectUnit(context: Context, plan: Plan<UnitPlan>): Promise<Connected> {
  const addsLines = linesOf(plan).length > 0;
  // Plan again just before the change, because someone may stop or edit the unit during a long wait for the slot. Plan
  // once more after adding lines to its files, because each added line is a new setting to manage.
  const replanAndChange = async (): Promise<Connected> =>
    withListLines(context, addsLines ? linesOf(await planAgain(context, plan)) : [], async (undoLines) =>
      changeUnit(context, await planAgain(context, plan), undoLines),
    );
  const connected = await (restartOf(plan) !== 'no'
    ? inTurn(context, plan.setup, plan.to, plan.options.maxUnavailable, replanAndChange)
    : addsLines
      ? replanAndChange()
      : changeUnit(context, plan));
  const warnings: string[] = [];
  for (const key of plan.lateKeys ?? []) warnings.push((await moveOldData(context, plan, key)) ?? '');
  return { ...connected, warnings: warnings.filter(Boolean) };
}

/**
 * Makes the planned changes and verifies them. After a failure, undoes them and rethrows. Throws `unit_down` if the
 * unit does not work even after that. `undoLines` removes the lines that were added to its environment files.
 */
async function changeUnit(context: Context, plan: Plan<UnitPlan>, undoLines?: () => Promise<void>): Promise<Connected> {
  const { setup, unit, from, to } = plan;
  const unchanged = { plan, hasRestarted: false, isRunning: needsRestart(unit.properties), exposed: [], warnings: [] };
  if (!changesProgram(plan)) return unchanged;
  using _interruptGuard = context.io.machine.holdInterrupts();
  if (plan.kind !== 'wrapper') {
    // --drop-token-check only says that the program checks the token itself, not that it accepts two versions. So the
    // wrapper still cannot be removed during a rotation.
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

/** Connects a unit without a wrapper: hands its files to the agent, starts its front, and verifies the unit. */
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
  // Skip these tests for a unit whose wrapper was just removed, because a failure here could not restore the wrapper.
  if (proven.hasRestarted && !plan.from?.isWrapped) {
    await proveFiles(context, setup, plan.unit.id, [...added.keys()]);
    await assertNoHashRewritten();
  }
  // Register the unit with the agent last, because only a verified unit may take part in a rotation.
  await putConnection(context, setup, to);
  return proven;
}

/** Connects a unit with a wrapper: grants it its secrets, hands its files to the agent, and restarts it wrapped. */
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
  // The wrapper restarts the program from now on, so the agent must no longer do that.
  if (from?.isWrapped === false) await replacePlain(context, setup, from, undefined);
  return proveWrapper(context, setup, plan, baseline);
}

/**
 * Hands the planned files to the agent, and returns warnings about their reload. Nothing is restarted, so running the
 * reload is the only test, and it happens before any change. If a file fails, its own change is undone and the error is
 * thrown, but the files before it stay connected.
 */
export async function connectFiles(context: Context, plan: Plan<FilesPlan>): Promise<string[]> {
  const { setup, files, to, replaced } = plan;
  const isReloadProven = plan.request.provenSecondary !== undefined;
  const warnings = isReloadProven ? [] : await tryReload(context, setup, plan.settings, plan.reconfigured);
  using _interruptGuard = context.io.machine.holdInterrupts();
  for (const file of files) {
    await manageFile(context, setup, file);
    await detachFile(context, setup, file.path, ({ unit }) => replaced.includes(unit));
  }
  if (to !== undefined) await putConnection(context, setup, to);
  return warnings;
}
