/** Describes a cutover for the plan and the status of a rotation. */
import {
  describeCutoverFailure,
  findObstacles,
  findSlowestRestartMs,
  listSetters,
} from '@rollcall/core/internal/cutover';
import type { Blocker, Participant, Rotation } from '@rollcall/core/rotation';
import type { PlanAnswer, RotationStatus } from '@rollcall/protocol';
import type { Basics } from '../../hub.ts';
import { findCutover } from '../../secrets/cutovers/cutover-record.ts';

type Restarts = NonNullable<PlanAnswer['restarts']>;

/** The time that the hub and the agents need to pass on one order. */
const ORDER_MS = 1_000;

/**
 * Returns what a plan says about the cutover of the imagined `rotation`. `orderDelayMs` is how long the last host may
 * take to hear of the switch.
 */
export function planCutover(
  rotation: Rotation,
  participants: readonly Participant[],
  restarts: Restarts,
  orderDelayMs: number,
): { readonly cutover: NonNullable<PlanAnswer['cutover']>; readonly restarts: Restarts; readonly blockers: Blocker[] } {
  const setCommands = listSetters(rotation, participants).map(({ id }) => id);
  const orders = setCommands.length > 0 ? 2 : 1;
  return {
    cutover: {
      interruptionMs: orders * (ORDER_MS + orderDelayMs) + findSlowestRestartMs(rotation, participants),
      isTimed: restarts.every(({ restartMs }) => restartMs !== undefined),
      trials: restarts.filter(({ instances }) => instances > 1).map(({ service }) => service),
      setCommands,
    },
    restarts: restarts.map((one) => (one.times === 1 ? { ...one, atOnce: one.instances } : one)),
    // The plan lists absent hosts anyway.
    blockers: findObstacles(rotation, participants).filter(({ code }) => code.startsWith('cutover_')),
  };
}

/** Returns the state of the rotation's cutover, if it is the newest cutover of its secret. */
export async function showCutover({ db, vault }: Basics, rotation: Rotation): Promise<Pick<RotationStatus, 'cutover'>> {
  const cutover = await findCutover(db, vault, rotation);
  if (cutover === undefined) return {};
  const { step, interruptionMs, failure } = cutover;
  return {
    cutover: {
      step: step.name,
      ...(interruptionMs !== undefined && failure === undefined && { interruptionMs }),
      ...(failure && { failure: describeCutoverFailure(failure) }),
    },
  };
}
