import type { RotationRow } from '@rollcall/protocol';
import { Icon } from '../ui/icon.tsx';
import { isRunning, stepsOf } from './describe-rotation.ts';

export function Timeline({
  rotation,
  isBrief = false,
}: {
  readonly rotation: RotationRow;
  readonly isBrief?: boolean;
}) {
  const steps = stepsOf(rotation);
  const current = isRunning(rotation) ? steps.findIndex(({ phase }) => phase === rotation.phase) : steps.length;
  return (
    <ol class={isBrief ? 'timeline brief' : 'timeline'} aria-label="Phases">
      {steps.map(({ phase, name, meaning }, at) => (
        <li key={phase} class={at < current ? 'passed' : ''} aria-current={at === current && 'step'}>
          <span class="marker" aria-hidden="true">
            {at < current ? <Icon name="check" /> : at + 1}
          </span>
          <strong>{name}</strong>
          {at < current && <span class="visually-hidden">, done</span>}
          {!isBrief && <p class="muted">{meaning}</p>}
        </li>
      ))}
    </ol>
  );
}
