import { findProfileNamed } from '@rollcall/core/internal/kind-profiles';
import { sessionMayManage } from '@rollcall/core/internal/session-changes';
import type { PlanAnswer } from '@rollcall/protocol';
import { useRef, useState } from 'preact/hooks';
import type { Action } from '../actions/action.ts';
import { mayAct } from '../actions/action-dialog.tsx';
import { usePropose } from '../actions/action-host.tsx';
import { type HubError, toHubError } from '../api/hub-error.ts';
import type { Name } from '../api/routes.ts';
import { useServices } from '../app/services.ts';
import { isRunning } from '../rotation/describe-rotation.ts';
import { Interventions } from '../rotation/next-step.tsx';
import { ErrorNotice } from '../ui/notice.tsx';
import { useNewestRotation } from './current-rotation.tsx';
import { rehearse, start } from './start-actions.tsx';

/** The buttons in the head of a secret's page. */
export function SecretActions({ name, kind }: { readonly name: string; readonly kind?: string | null | undefined }) {
  const { session } = useServices();
  const { data: status } = useNewestRotation(name);
  if (status === undefined || kind === 'fixed') return null;
  if (status !== null && isRunning(status.rotation)) return <Interventions status={status} />;
  if (!mayAct(session) || !sessionMayManage(name)) return <PlanButton name={name} label="Plan" actionOf={start} />;
  return (
    <>
      {!findProfileNamed(kind)?.unsupported.rehearse && <PlanButton name={name} label="Rehearse" actionOf={rehearse} />}
      <PlanButton name={name} label="Plan and start" actionOf={start} isPrimary />
    </>
  );
}

interface Props<N extends Name> {
  readonly name: string;
  readonly label: string;
  readonly actionOf: (plan: PlanAnswer) => Action<N>;
  readonly isPrimary?: boolean;
}

/** Fetches the plan only on request, because a plan visits every host and makes the issuer run its checks. */
function PlanButton<N extends Name>({ name, label, actionOf, isPrimary = false }: Props<N>) {
  const { hub } = useServices();
  const propose = usePropose<N>();
  const [isPlanning, setIsPlanning] = useState(false);
  const [error, setError] = useState<HubError | null>(null);
  const button = useRef<HTMLButtonElement>(null);
  const open = async (): Promise<void> => {
    setError(null);
    setIsPlanning(true);
    try {
      const plan = await hub.call('planRotation', { params: { name } });
      // The operator may have left the page meanwhile.
      if (button.current !== null) propose(actionOf(plan));
    } catch (failure) {
      setError(toHubError(failure));
    }
    setIsPlanning(false);
  };
  return (
    <>
      <button
        ref={button}
        type="button"
        class={isPrimary ? 'button primary' : 'button'}
        aria-haspopup="dialog"
        aria-disabled={isPlanning}
        onClick={() => isPlanning || void open()}
      >
        {isPlanning ? 'Planning' : label}…
      </button>
      {error !== null && <ErrorNotice error={error} />}
    </>
  );
}
