import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { isRunning } from './describe-rotation.ts';
import { pause, rollBack } from './rotation-actions.tsx';

/** The buttons that stop a rotation. */
export function Interventions({ status }: { readonly status: RotationStatus }) {
  const { rotation } = status;
  return (
    <>
      {canPause(rotation) && <ActionButton action={pause(rotation)} />}
      {canRollBack(rotation) && <ActionButton action={rollBack(status)} />}
    </>
  );
}

function canPause(rotation: RotationRow): boolean {
  return isRunning(rotation) && rotation.pausedBecause === null && rotation.reason !== 'rehearsal';
}

function canRollBack({ terms, phase }: RotationRow): boolean {
  return terms?.deadline === null && ['accept', 'switch', 'observe'].includes(phase);
}
