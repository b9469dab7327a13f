import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import { describeVerdict, formatClock, judgePhase } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { isRunning, nextStepOf, type Step } from './describe-rotation.ts';
import { advance, pause, resume, rollBack } from './rotation-actions.tsx';

/** Says whether the phase can end, next to the button that ends it. */
export function NextStep({ status }: { readonly status: RotationStatus }) {
  const { rotation, blockers } = status;
  const next = nextStepOf(rotation) ?? lastStepOf(status);
  const sooner = describeEarlierDeadline(rotation);
  return (
    <div class="next-step">
      <p role="status">
        <Untrusted text={describe(status)} /> {sooner !== undefined && <Prose text={sooner} />}
      </p>
      {rotation.pausedBecause === null ? (
        next !== undefined && <ActionButton action={advance(status, next)} isPrimary isDisabled={blockers.length > 0} />
      ) : (
        <ActionButton action={resume(rotation)} isPrimary />
      )}
    </div>
  );
}

function describe(status: RotationStatus): string {
  const { rotation } = status;
  const { phase, pausedBecause: because } = rotation;
  if (because !== null) {
    return `Paused: ${'reason' in because ? because.reason : `${because.host} rejected its delivery (${because.problem}).`}`;
  }
  const { verdict } = judgePhase(status);
  if (verdict === 'blocked') return `The ${phase} phase cannot end until you resolve its blockers.`;
  const heldUntil = status.policy?.heldUntil;
  if (heldUntil !== undefined) return `The hub waits for the allowed hours, until ${formatClock(heldUntil)}.`;
  if (verdict === 'waiting') return `The ${phase} phase is waiting. Its blockers normally clear by themselves.`;
  if (status.advancesAutomatically === true || rotation.reason === 'rehearsal') return 'The hub continues by itself.';
  return `The ${phase} phase ${describeVerdict(status)}.`;
}

/** The hub ends the last phase by itself, unless something is unverified. */
function lastStepOf(status: RotationStatus): Step | undefined {
  if (status.rotation.reason === 'rehearsal' || judgePhase(status).unverified.length === 0) return undefined;
  const phase = status.rotation.phase === 'disable' ? 'done' : 'rolled_back';
  return { phase, name: 'Final', meaning: 'The rotation ends.' };
}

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
