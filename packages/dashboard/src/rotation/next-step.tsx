import type { RotationStatus } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { counted } from '../ui/format.ts';
import { Untrusted } from '../ui/prose.tsx';
import { nextStepOf } from './describe-rotation.ts';
import { needsOperator } from './group-blockers.ts';
import { advance, resume } from './rotation-actions.tsx';

/** Says whether the phase can end, next to the button that ends it. */
export function NextStep({ status }: { readonly status: RotationStatus }) {
  const { rotation, blockers } = status;
  const next = nextStepOf(rotation);
  return (
    <div class="next-step">
      <p role="status">
        <Untrusted text={describe(status)} />
      </p>
      {rotation.pausedBecause === null ? (
        next !== undefined && <ActionButton action={advance(status, next)} isPrimary isDisabled={blockers.length > 0} />
      ) : (
        <ActionButton action={resume(rotation)} isPrimary />
      )}
    </div>
  );
}

function describe({ rotation, blockers, callersBehind }: RotationStatus): string {
  const { phase, pausedBecause: because } = rotation;
  if (because !== null) {
    return `Paused: ${'reason' in because ? because.reason : `${because.host} rejected its delivery (${because.problem}).`}`;
  }
  if (blockers.some(needsOperator)) return `The ${phase} phase cannot end until you resolve its blockers.`;
  if (blockers.length > 0) return `The ${phase} phase is waiting. Its blockers normally clear by themselves.`;
  if (nextStepOf(rotation) === undefined) return 'The hub continues by itself.';
  if (phase !== 'observe' || callersBehind.length === 0) return `The ${phase} phase has no blockers.`;
  return `The observe phase has no blockers, but ${counted(callersBehind.length, 'caller')} did not switch.`;
}
