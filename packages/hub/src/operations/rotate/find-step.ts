/**
 * Decides what the hub does next in a running rotation, without an operator. The rotation job calls `findStep`, which
 * only reads, and then runs the step that it returns. A rotator implements one kind of rotation, and its view is the
 * observed state of one rotation, including the blockers of the current phase.
 */
import { awaitsValue } from '@rollcall/core/internal/awaited-value';
import { mustSwitchNow } from '@rollcall/core/internal/turnover';
import {
  advanceNeedsRecord,
  type Batch,
  decideAdvance,
  isRehearsal,
  isRunning,
  judgePhase,
  type Phase,
  type Rotation,
} from '@rollcall/core/rotation';
import { type Actor, hubActor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import { findRehearsalStep } from '../../secrets/rehearsals/step-rehearsal.ts';
import type { ObservedRotation, Rotator, Step } from '../../secrets/rotation/rotator.ts';
import { disableAtOnce, recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import type { TokenView } from '../../secrets/shared-tokens/view-token.ts';
import { waitsAfterRestore } from './after-restore.ts';

interface DueStep {
  /** Performs the step, in the transaction that was passed to `findStep`. */
  readonly take: Step;
  /** Whether hosts with an outdated assignment must receive a new one before this step. */
  readonly followsReissue?: boolean;
  /** Whether the step requires the trust record to be writable. */
  readonly needsRecord?: boolean;
}

/**
 * Returns the step that is due, or `undefined` if the rotation must wait. The first of these that applies wins:
 * 1. Disable the old version at once, for example at the deadline.
 * 2. Take a step toward obtaining the new value from an issuer.
 * 3. Wait for hosts after a restore.
 * 4. Take a step that is specific to the rotator.
 * 5. Switch the next batch of participants, or pause the rotation.
 * 6. Take the next step of a rehearsal, or advance to the next phase if the rotation may continue by itself.
 * 7. Leave the accept phase despite its blockers, because the deadline is near.
 */
export async function findStep(
  hub: Using<'evidence' | 'wakeups'>,
  tx: Tx,
  rotator: Rotator,
  view: ObservedRotation,
): Promise<DueStep | undefined> {
  const { rotation } = view;
  const nowMs = hub.clock.now();
  const { heartbeatMs } = hub.settings;
  const enter = (after: Rotation, because: string): Promise<void> =>
    enterPhase(hub, tx, { rotator, view, after, actor: hubActor, because });

  const because = rotator.whyDisableNow(view, nowMs);
  if (because !== null) return { take: () => enter(disableAtOnce(rotation, nowMs), because) };
  const valueStep = awaitsValue(rotation) && (await rotator.awaitedValue?.findStep(hub, tx, view));
  if (valueStep) return { take: valueStep };
  if (waitsAfterRestore(view)) return undefined;
  const rotatorStep = await rotator.findOwnStep?.(hub, tx, view);
  if (rotatorStep) return { take: rotatorStep };
  const batch = rotator.planBatch(view, nowMs, heartbeatMs);
  if (batch.kind !== 'switch' || batch.participants.length > 0 || batch.canary !== rotation.canary)
    return { take: () => applyBatch(hub, tx, rotator, view, batch) };

  if (isRehearsal(rotation)) {
    // Safe cast: only shared tokens are rehearsed.
    const take = await findRehearsalStep(hub, tx, rotator, view as TokenView);
    return take && { take, followsReissue: true };
  }
  if (rotator.continuesAutomatically(view)) {
    const take: Step = () => advance(hub, tx, rotator, view, rotation.phase, hubActor);
    return { take, followsReissue: true, needsRecord: advanceNeedsRecord(rotation) };
  }
  if (!mustSwitchNow(view, nowMs, heartbeatMs)) return undefined;
  const take: Step = () => enter(decideAdvance(rotation, [], 'accept', hub.clock.now()), 'deadline_near');
  return { take, followsReissue: true };
}

/**
 * Moves the rotation to its next phase, and starts any follow-up rotation if this one is then finished. Throws if the
 * phase has blockers, `rotation_paused`, or `rotation_moved_on` or `phase_not_reached` if the rotation is not in the
 * phase `expected`.
 */
export async function advance(
  hub: Using<'evidence'>,
  tx: Tx,
  rotator: Rotator,
  view: ObservedRotation,
  expected: Phase,
  actor: Actor,
): Promise<void> {
  const after = decideAdvance(view.rotation, view.blockers, expected, hub.clock.now());
  const because = judgePhase(view).verdict === 'proven' ? 'no_blockers' : 'unverified';
  await enterPhase(hub, tx, { rotator, view, after, actor, because });
  if (!isRunning(after)) await rotator.startNext?.(hub, tx, view, after);
}

async function applyBatch(
  hub: Using<'evidence'>,
  tx: Tx,
  rotator: Rotator,
  view: ObservedRotation,
  batch: Batch,
): Promise<void> {
  const { rotation } = view;
  if (batch.kind !== 'switch') {
    const pausedBecause = batch.kind === 'paused' ? batch.because : null;
    await storeRotation(hub, tx, { ...rotation, pausedBecause }, rotation.phase);
    const details = batch.kind === 'paused' ? { ...batch.because } : { host: batch.host };
    await recordRotation(hub, tx, rotation, hubActor, `rotation.${batch.kind}`, details);
    return;
  }
  const { participants, canary } = batch;
  await storeRotation(hub, tx, { ...rotation, canary }, rotation.phase);
  await rotator.switchParticipants(hub, tx, view, participants);
  await recordRotation(hub, tx, rotation, hubActor, 'rotation.batch', { canary, participants });
}
