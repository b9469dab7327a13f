/** Finds the step that the hub would take by itself, without taking it. */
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
  readonly take: Step;
  /** Hosts with an outdated assignment must get a new one first. */
  readonly followsReissue?: boolean;
  /** The trust record must be writable. */
  readonly needsRecord?: boolean;
}

/** In this order: enforces the deadline, takes a step of the rotator, switches the next batch, or ends the phase. */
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
  const forValue = awaitsValue(rotation) && (await rotator.awaitedValue?.findStep(hub, tx, view));
  if (forValue) return { take: forValue };
  if (waitsAfterRestore(view)) return undefined;
  const own = await rotator.findOwnStep?.(hub, tx, view);
  if (own) return { take: own };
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
