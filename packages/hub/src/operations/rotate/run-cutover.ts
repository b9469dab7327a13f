/**
 * Runs the switch and the rollback of a secret with the policy `--switch together`. In such a cutover, all hosts change
 * to the new version at the same moment, because the server accepts only one value. Callers are briefly interrupted.
 *
 * The decisions are made in `core/rotation/cutover`. `secretRotator` calls this file to add them to its view of the
 * rotation, and to store each step together with its assignments and its audit record.
 */
import {
  awaitsReturn,
  beginCutover,
  type Cutover,
  type CutoverDecision,
  cutoverActivities,
  decideCutover,
  describeCutoverFailure,
  findObstacles,
  isPreparation,
} from '@rollcall/core/internal/cutover';
import { type Blocker, decideRollback, type Phase, type Rotation } from '@rollcall/core/rotation';
import { hubActor } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { findCutover, storeCutover } from '../../secrets/cutovers/cutover-record.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import type { Rotator, Step } from '../../secrets/rotation/rotator.ts';
import { recordRotation } from '../../secrets/rotation/write.ts';
import { assignableHostsOf } from '../../secrets/shared-tokens/check-token-start.ts';
import { switchesTogether } from '../../secrets/shared-tokens/switches-together.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';
import type { PolicyView } from './apply-policy.ts';

type BaseView = TokenView & PolicyView;

export interface CutoverView extends BaseView {
  /**
   * The stored state of the cutover and its next decision. Set only in `switch`, `observe` and `reverting`, until the
   * checks or the rollback have nothing left to coordinate.
   */
  readonly cutover?: { readonly state: Cutover; readonly decision: CutoverDecision };
}

const COORDINATED_PHASES: ReadonlySet<Phase> = new Set(['switch', 'observe', 'reverting']);

/**
 * Returns the view with the state of the cutover and its next decision. While the cutover controls the phase, its
 * blockers replace those of an ordinary switch. In the accept phase, adds only what would obstruct the cutover.
 */
export async function addCutover(hub: Using<'evidence'>, db: Db, view: BaseView): Promise<CutoverView> {
  const { rotation } = view;
  if (rotation.phase === 'accept') return withObstacles(hub, view);
  const isCoordinated = COORDINATED_PHASES.has(rotation.phase) && !view.isReenabling;
  const state = isCoordinated ? await findCutover(db, hub.vault, rotation) : undefined;
  return state === undefined ? view : withDecision(hub, view, state);
}

/** Returns the next step of the cutover, or its rollback after a failure. Returns `undefined` while it waits. */
export function findCutoverStep(
  hub: Using<'evidence'>,
  tx: Tx,
  rotator: Rotator<CutoverView>,
  view: CutoverView,
): Step | undefined {
  if (view.cutover === undefined) return undefined;
  const { state, decision } = view.cutover;
  if (decision.is === 'waiting') return undefined;
  if (decision.is === 'next') return () => takeStep(hub, tx, view, state, decision);
  return async () => {
    await storeCutover(tx, hub.vault, view.rotation.secret, { ...state, failure: decision.failure });
    const after = decideRollback(view.rotation, hub.clock.now());
    const because = describeCutoverFailure(decision.failure);
    await enterPhase(hub, tx, { rotator, view, after, actor: hubActor, because, action: 'rotation.rolled_back' });
  };
}

/** Stores a new cutover if `after` is the switch phase of a secret whose hosts switch together. */
export async function beginCutoverIfDue(hub: Using<'evidence'>, tx: Tx, after: Rotation): Promise<void> {
  if (after.phase === 'switch' && switchesTogether(hub, after.secret, after))
    await storeCutover(tx, hub.vault, after.secret, beginCutover(after, hub.clock.now()));
}

/**
 * Adds the problems that the cutover would wait for to the blockers of the accept phase, so that they show early. Adds
 * none to a rotation with a deadline: that rotation waits in the cutover instead, which limits the waiting time.
 */
function withObstacles(hub: Using<'evidence'>, view: BaseView): BaseView {
  const { rotation, participants, blockers } = view;
  if (!switchesTogether(hub, rotation.secret, rotation) || rotation.terms.deadlineMs !== null) return view;
  const { heldUntilMs: _heldUntilMs, ...unheld } = view;
  const obstacles = findObstacles(rotation, participants);
  return obstacles.length === 0 ? view : { ...unheld, blockers: distinct([...blockers, ...obstacles]) };
}

/** Adds the cutover's next decision to the view, and replaces the blockers while the cutover controls the phase. */
function withDecision(hub: Using<'evidence'>, view: BaseView, state: Cutover): CutoverView {
  const { rotation, participants, opensMs } = view;
  const decision = decideCutover(state, {
    rotation,
    participants,
    nowMs: hub.clock.now(),
    heartbeatMs: hub.settings.heartbeatMs,
    hubUptimeMs: hub.clock.monotonic() - hub.clock.startedMonotonic,
    isOutsideHours: opensMs !== undefined,
    isOldRevoked: hub.secrets.refused(rotation.secret).includes(rotation.from),
  });
  const cutover = { state, decision };
  const isInCharge = rotation.phase === 'switch' ? state.step.name !== 'verified' : awaitsReturn(rotation, state);
  if (!isInCharge) return { ...view, cutover };
  const awaited = decision.is === 'waiting' ? decision.blockers : decision.is === 'failed' ? [decision.failure] : [];
  const isReturning = rotation.phase === 'reverting' && state.step.name !== 'testing';
  const place = isReturning
    ? 'runs the set command, if any, and then switches all hosts back'
    : cutoverActivities[state.step.name];
  // This blocker prevents the phase from finishing, so the blockers of an ordinary switch can be omitted.
  const pending: Blocker = { who: rotation.secret, code: 'cutover_pending', place, sinceMs: state.sinceMs };
  const afterRestore = view.blockers.filter(({ code }) => code === 'host_ahead' || code === 'report_missing');
  const { heldUntilMs: _heldUntilMs, ...unheld } = view;
  const waitsForAllowedHours = isPreparation(state.step) && opensMs !== undefined;
  return {
    ...unheld,
    ...(waitsForAllowedHours && { heldUntilMs: opensMs }),
    cutover,
    blockers: distinct([...afterRestore, ...awaited, pending]),
  };
}

function distinct(blockers: readonly Blocker[]): Blocker[] {
  return [...new Map(blockers.map((one) => [`${one.who} ${one.code} ${one.place}`, one])).values()];
}

/**
 * Stores the cutover's next state, and issues assignments to the hosts that it moves or asks. Writes an audit record if
 * the step's name changes, or if any host is moved or asked to test.
 */
async function takeStep(
  hub: Using<'evidence'>,
  tx: Tx,
  { rotation, participants }: TokenView,
  before: Cutover,
  { cutover, moves = [], asksAll }: Extract<CutoverDecision, { readonly is: 'next' }>,
): Promise<void> {
  const { secret, phase } = rotation;
  await storeCutover(tx, hub.vault, secret, cutover);
  const hosts = asksAll ? assignableHostsOf(participants) : moves;
  const options = phase === 'reverting' ? { returns: moves } : { switches: moves };
  if (hosts.length > 0) await issueAssignments(hub, tx, secret, hosts, { ...options, always: asksAll === true });
  await hub.clock.save(tx);
  const { step, interruptionMs } = cutover;
  const trials = step.name === 'testing' ? step.trials.map(({ host }) => host) : [];
  if (step.name === before.step.name && moves.length + trials.length === 0) return;
  await recordRotation(hub, tx, rotation, hubActor, 'rotation.cutover', {
    step: step.name,
    ...(moves.length + trials.length > 0 && { hosts: [...moves, ...trials] }),
    ...(step.name === 'verified' && interruptionMs !== undefined && { interruptionMs }),
  });
}
