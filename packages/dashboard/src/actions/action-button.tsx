import type { Name } from '../api/routes.ts';
import { useServices } from '../app/services.ts';
import { Icon } from '../ui/icon.tsx';
import type { Action } from './action.ts';
import { mayAct } from './action-dialog.tsx';
import { usePropose } from './action-host.tsx';

interface Props<N extends Name> {
  readonly action: Action<N>;
  readonly isPrimary?: boolean;
  /** The button keeps the focus while it is disabled. The text next to it must give the reason. */
  readonly isDisabled?: boolean;
}

/** Viewers can open the dialog too. It shows them the effects, and why they cannot confirm. */
export function ActionButton<N extends Name>({ action, isPrimary = false, isDisabled = false }: Props<N>) {
  const propose = usePropose<N>();
  const isAllowed = mayAct(useServices().session);
  return (
    <button
      type="button"
      class={isPrimary && isAllowed && !isDisabled ? 'button primary' : 'button'}
      title={isAllowed ? undefined : 'Needs the operator role'}
      aria-haspopup="dialog"
      aria-disabled={isDisabled}
      onClick={() => isDisabled || propose(action)}
    >
      {!isAllowed && <Icon name="lock" />}
      {action.label}…
    </button>
  );
}
