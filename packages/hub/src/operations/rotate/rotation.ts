/**
 * The rotation engine, which starts, advances and rolls back rotations of any kind. Operator routes and the hub's
 * background jobs call it. The work that depends on what is rotated is delegated to a `Rotator`.
 *
 * Each change is one transaction that includes its audit record, and all functions are safe to repeat. Some changes
 * first require that the trust record is writable. That is a file outside the database, without which a restore from a
 * backup could undo the change unnoticed.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import {
  advanceNeedsRecord,
  decideRollback,
  isRunning,
  type Phase,
  type Rotation,
  startNeedsRecord,
} from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import { alignDeadline, assertNoLostLeak } from '../../continuity/lost-changes/lost-rotations.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { hasSkippedJwtWait } from '../../legacy/jwt-wait.ts';
import { assertSupported } from '../../secrets/kinds/read-kind.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { ObservedRotation, Rotator, StartInput } from '../../secrets/rotation/rotator.ts';
import { recordRotation } from '../../secrets/rotation/write.ts';
import { commitChange, refresh } from '../../transactions/refresh.ts';
import { storeDeclaration } from '../manage-secrets/declare-secret.ts';
import { changeDueVersions } from '../manage-secrets/disabled-versions.ts';
import { advance } from './find-step.ts';
import { forEachSecret, pollRunning } from './poll-running.ts';
import { reopenRotation } from './reopen-rotation.ts';
import { NAMED_ROTATIONS, rotatorOf } from './rotator-of.ts';
import { storeStep } from './store-step.ts';

type Deps = Using<'evidence' | 'replicas' | 'wakeups'>;

interface Started extends Rotation {
  /** The id of the rotation that this one replaced. */
  readonly supersedes: string | null;
}

/** Starts a rotation, wakes the rotation job, and returns the new rotation. Throws the errors of `storeStart`. */
export async function startRotation(
  hub: Using<'evidence' | 'keys'>,
  input: StartInput,
  actor: Actor,
): Promise<Started> {
  if (startNeedsRecord(input.reason)) await hub.trust.testWrite();
  const started = await commitChange(hub, (tx) => storeStart(hub, tx, input, actor));
  hub.nudgeRotation();
  return started;
}

/**
 * Stores a new rotation and its audit record in `tx`, and returns the rotation. Call `trust.testWrite` before the
 * transaction. Throws the errors of `checkAnyStart`, and those of the rotator's `start`.
 */
export async function storeStart(
  hub: Using<'evidence' | 'keys'>,
  tx: Tx,
  input: StartInput,
  actor: Actor,
): Promise<Started> {
  const latest = await checkAnyStart(hub, tx, input);
  const rotator = rotatorOf(input.secret);
  const { rotation: begun, details, supersedes = null } = await rotator.start(hub, tx, latest, input);
  if (input.expires !== undefined) await storeDeclaration(hub, tx, input.secret, { expires: input.expires }, actor);
  if (begun.lacksValue) await rotator.awaitedValue?.request(hub, tx, input, actor);
  const rotation = begun.lacksValue ? begun : await alignDeadline(hub, tx, begun, input.deadlineMs);
  const { deadlineMs } = rotation.terms;
  const moved = deadlineMs !== begun.terms.deadlineMs && { recordedDeadline: toTimeOrNull(deadlineMs) };
  await hub.clock.save(tx);
  const audited = { reason: rotation.reason, excluded: rotation.excluded, ...details, ...moved };
  await recordRotation(hub, tx, rotation, actor, 'rotation.started', audited);
  return { ...rotation, supersedes };
}

/**
 * Returns the rotation that would start, or throws the error with which `storeStart` would refuse it. Changes nothing,
 * and does not validate the contents of `value` or `chain`.
 */
export async function checkStart(hub: Using<'evidence'>, input: StartInput): Promise<Rotation> {
  return rotatorOf(input.secret).check(hub, hub.db, await checkAnyStart(hub, hub.db, input), input);
}

/**
 * Runs the checks that all rotators share, and returns the secret's newest rotation, or `null` if it has none. Throws
 * `trust_record_unwritable`, `issuer_value_refused` if the rotator accepts no supplied value, `version_leaked` if a
 * restore lost a rotation after a leak, or the kind's error if it does not support this type of rotation.
 */
async function checkAnyStart(hub: Using<'evidence'>, db: Db, input: StartInput): Promise<Rotation | null> {
  const { secret, reason, value } = input;
  assertRecordWritable(hub, reason);
  if (value !== undefined && !rotatorOf(secret).takesValue) throw new RollcallError('issuer_value_refused');
  await assertSupported(hub, db, secret, capabilityFor[reason]);
  const latest = (await findRotation(db, hub.vault, secret)) ?? null;
  await assertNoLostLeak(hub, input);
  return latest;
}

const capabilityFor = { planned: 'rotate', leak: 'leak', rehearsal: 'rehearse' } as const;

/** Throws `trust_record_unwritable` if the last write to the trust record failed, unless the reason is a leak. */
export function assertRecordWritable({ trust }: Basics, reason: Rotation['reason']): void {
  if (trust.writeFailure !== null && startNeedsRecord(reason))
    throw new RollcallError('trust_record_unwritable', { system: trust.writeFailure });
}

/**
 * Runs one round of the rotation job. For each secret, it disables or destroys the versions that are due for that, or
 * else performs the next step of its running rotation that needs no operator. Returns whether anything changed. A
 * failure for one secret does not stop the others: the first error is thrown at the end.
 *
 * `fence` aborts a transaction if this replica is no longer the leader. With `skipsResting`, a rotation is skipped
 * while it rests, which it does for a while after a round found nothing to do.
 */
export async function stepRotations(hub: Deps, fence?: Fence, { skipsResting = false } = {}): Promise<boolean> {
  const { secrets, running } = await pollRunning(hub);
  hub.samples.forget((secret) => !running.has(secret));
  hub.waitTimes.forget((secret) => !running.has(secret));
  return forEachSecret([...secrets, ...NAMED_ROTATIONS], async (secret) => {
    if (await changeDueVersions(hub, secret, fence)) return true;
    const rotation = running.get(secret);
    const isResting = skipsResting && typeof rotation === 'object' && hub.samples.isResting(rotation);
    return rotation !== undefined && !isResting && stepRotation(hub, secret, fence);
  });
}

/**
 * Performs at most one action for the secret's running rotation, such as enforcing the deadline, switching the next
 * batch, reissuing assignments, or finishing the phase. Returns whether anything changed.
 */
export async function stepRotation(hub: Deps, secret: string, fence?: Fence): Promise<boolean> {
  let changed = await storeStep(hub, secret, fence, false);
  if (changed === 'needs_record') {
    await hub.trust.testWrite();
    changed = await storeStep(hub, secret, fence, true);
  }
  if (changed !== true) return false;
  await refresh(hub);
  if (awaitsValue(hub.secrets.rotation(secret))) await rotatorOf(secret).awaitedValue?.remind(hub, secret);
  return true;
}

/**
 * Implements `rotation advance`: starts the next phase if nothing blocks the current one. `expected` is the phase that
 * the operator saw, and defaults to the current phase. Throws `rotation_unknown`, `rotation_paused`, `phase_blocked`,
 * and `rotation_moved_on` or `phase_not_reached` if the rotation has finished or is not in the expected phase.
 */
export async function advanceRotation(hub: Deps, id: string, expected: Phase | undefined, actor: Actor): Promise<void> {
  if (advanceNeedsRecord(await readRotation(hub, hub.db, id))) await hub.trust.testWrite();
  try {
    await commitDecision(hub, id, async (tx, rotation) => {
      const [rotator, view] = await viewRunning(hub, tx, rotation);
      await advance(hub, tx, rotator, view, expected ?? view.rotation.phase, actor);
    });
  } catch (error) {
    // An authority rotation may have left the accept phase by itself, because it did not need to wait for readers of
    // its JWT keys. An operator's command to leave that phase then succeeds without a change.
    const isLate = expected === 'accept' && isRollcallError(error, 'rotation_moved_on');
    if (!isLate || !(await hasSkippedJwtWait(hub, await readRotation(hub, hub.db, id)))) throw error;
  }
}

/**
 * Implements `rotation rollback`. Callers return to the old version first, and verifiers accept both versions until
 * then. If the rotation is already done, verifiers must accept the old version again before callers return (see
 * `reopenRotation`). Throws `rotation_unknown`, `rotation_moved_on` if the rotation is already rolled back, and
 * `no_rollback` if its phase allows no rollback. For `overwrite`, see `RollbackInput`.
 */
export async function rollBackRotation(
  hub: Deps,
  id: string,
  reason: string,
  actor: Actor,
  { overwrite = false } = {},
): Promise<void> {
  await commitDecision(hub, id, async (tx, rotation) => {
    const input = { because: reason, actor, overwrite };
    if (rotation.phase === 'done') return reopenRotation(hub, tx, rotation, input);
    const [rotator, view] = await viewRunning(hub, tx, rotation);
    if (rotator.rollBack !== undefined) return rotator.rollBack(hub, tx, view, input);
    const after = decideRollback(view.rotation, hub.clock.now());
    await enterPhase(hub, tx, { rotator, view, after, actor, because: reason, action: 'rotation.rolled_back' });
  });
}

/** Reads the rotation and runs `decide` in one transaction, and then wakes the rotation job. */
async function commitDecision(
  hub: Deps,
  id: string,
  decide: (tx: Tx, rotation: Rotation) => Promise<void>,
): Promise<void> {
  await commitChange(hub, async (tx) => decide(tx, await readRotation(hub, tx, id)));
  hub.nudgeRotation();
}

/** Returns the rotation's rotator and its current view. Throws `rotation_moved_on` if the rotation has finished. */
async function viewRunning(hub: Deps, tx: Tx, rotation: Rotation): Promise<readonly [Rotator, ObservedRotation]> {
  if (!isRunning(rotation)) throw new RollcallError('rotation_moved_on', { phase: rotation.phase });
  const rotator = rotatorOf(rotation.secret);
  return [rotator, await rotator.view(hub, tx, rotation)];
}
