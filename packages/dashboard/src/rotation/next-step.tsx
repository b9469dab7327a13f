import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import { describeVerdict, formatClock } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { isRunning, nextStepOf, type Step } from './describe-rotation.ts';
import { advance, pause, resume, rollBack } from './rotation-actions.tsx';

/** Says whether the phase can end, next to the button that ends it. */
export function NextStep({ status }: { readonly status: RotationStatus }) {
  const { rotation, actions } = status;
  const next = nextStepOf(rotation) ?? lastStepOf(status);
  const sooner = describeEarlierDeadline(rotation);
  return (
    <div class="next-step">
      <p role="status">
        <Untrusted text={describe(status)} /> {sooner !== undefined && <Prose text={sooner} />}
      </p>
      {rotation.pausedBecause === null ? (
        next !== undefined && <ActionButton action={advance(status, next)} isPrimary isDisabled={!actions?.advance} />
      ) : (
        <ActionButton action={resume(rotation)} isPrimary />
      )}
    </div>
  );
}

function describe(status: RotationStatus): string {
  const { rotation, outlook } = status;
  const { phase, pausedBecause: because } = rotation;
  if (because !== null) {
    return `Paused: ${'reason' in because ? because.reason : `${because.host} rejected its delivery (${because.problem}).`}`;
  }
  if (outlook === 'blocked') return `The ${phase} phase cannot finish until you resolve its blockers.`;
  const heldUntil = status.policy?.heldUntil;
  if (heldUntil !== undefined) return `The hub waits for the allowed hours, until ${formatClock(heldUntil)}.`;
  if (outlook === 'waiting') return `The ${phase} phase is waiting. Its blockers normally clear by themselves.`;
  if (outlook === 'awaiting') return `The ${phase} phase is waiting for callers. No action is needed.`;
  if (outlook === 'automatic') return 'The hub continues by itself.';
  return `The ${phase} phase ${describeVerdict(status)}.`;
}

/** The hub ends the last phase by itself, unless something is unverified. */
function lastStepOf(status: RotationStatus): Step | undefined {
  if (status.outlook !== 'unverified') return undefined;
  const phase = status.rotation.phase === 'disable' ? 'done' : 'rolled_back';
  return { phase, name: 'Final', meaning: 'The rotation finishes.' };
}

/** The buttons that stop a rotation. */
export function Interventions({ status }: { readonly status: RotationStatus }) {
  const { rotation, actions } = status;
  return (
    <>
      {actions?.pause && <ActionButton action={pause(rotation)} />}
      {actions?.rollBack && <ActionButton action={rollBack(status)} />}
    </>
  );
}

export function ReportHint({ rotation }: { readonly rotation: RotationRow }) {
  if (isRunning(rotation) || rotation.reason === 'rehearsal') return null;
  return (
    <p class="card-foot muted">
      <Prose text={`For an auditor: \`rollcall rotation report ${rotation.id} > report.html\``} />
    </p>
  );
}
