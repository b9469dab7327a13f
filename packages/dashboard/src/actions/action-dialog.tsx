/**
 * The confirmation dialog for every change that an operator makes in the dashboard. An `Action` describes one such
 * change: the question, its effects, any input, and the hub route to call.
 */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { HubError, toHubError } from '../api/hub-error.ts';
import { type Session, useServices } from '../app/services.ts';
import { ErrorNotice, Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';
import type { Action, Field } from './action.ts';

interface Props {
  readonly action: Action;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

const outdated = new HubError({
  code: 'dialog_outdated',
  title: 'The situation has changed since you opened this dialog.',
  hint: 'Nothing was sent. Close the dialog, and check the page again.',
});

/**
 * Shows an action in a modal dialog. When the operator confirms, it validates the input, checks that the situation
 * shown is still current, and calls the hub. On success it calls `onDone` and closes. On failure it shows the error and
 * stays open. There is no confirm button if the action is unavailable or the session's role may not act.
 */
export function ActionDialog({ action, onDone, onClose }: Props) {
  const { hub, session } = useServices();
  const dialog = useRef<HTMLDialogElement>(null);
  const [problem, setProblem] = useState<string | undefined>(undefined);
  const [error, setError] = useState<HubError | null>(null);
  const [isSending, setIsSending] = useState(false);
  const isAllowed = mayAct(session);
  const canConfirm = isAllowed && action.isUnavailable !== true;
  useLayoutEffect(() => dialog.current?.showModal(), []);

  const submit = async (form: HTMLFormElement) => {
    const read = (name: string): string => form.querySelector<HTMLInputElement>(`[name=${name}]`)?.value.trim() ?? '';
    const value = read('value');
    const inputProblem = action.field?.problemWith?.(value);
    setProblem(inputProblem);
    if (inputProblem !== undefined || isSending) return;
    setError(null);
    setIsSending(true);
    try {
      if (await action.isOutdated?.(hub)) throw outdated;
      // The operator may have canceled during that check.
      if (dialog.current?.open !== true) return;
      await hub.call(action.route, action.input(value, read));
      onDone();
      dialog.current?.close();
    } catch (failure) {
      setError(toHubError(failure));
      setIsSending(false);
    }
  };

  return (
    <dialog ref={dialog} aria-labelledby="question" aria-describedby="effects" onClose={onClose}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id="question">{action.question}</h2>
        <div id="effects" class="stack tight">
          {action.effects}
        </div>
        {canConfirm && action.controls}
        {canConfirm && action.field !== undefined && <ActionField field={action.field} problem={problem} />}
        {!isAllowed && (
          <Notice tone="neutral" title={`You have the ${session.role} role, and this needs the operator role.`}>
            <Prose text="Ask an operator, or sign in as one: `rollcall dashboard --role operator`." />
          </Notice>
        )}
        {error !== null && <ErrorNotice error={error} />}
        <div class="row end">
          <button type="button" class="button" onClick={() => dialog.current?.close()}>
            {canConfirm ? 'Cancel' : 'Close'}
          </button>
          {canConfirm && (
            <button
              type="submit"
              class={`button ${action.isDangerous ? 'danger' : 'primary'}`}
              aria-disabled={isSending}
            >
              {action.label}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

/** Renders an action's input as a text field, or as a menu if it has options. `problem` is the validation message. */
export function ActionField({ field, problem }: { readonly field: Field; readonly problem: string | undefined }) {
  const control = { id: 'value', name: 'value', autofocus: true, 'aria-describedby': 'problem' };
  return (
    <div class="field">
      <label for="value">{field.label}</label>
      {field.options === undefined ? (
        <input
          {...control}
          autocomplete="off"
          spellcheck={false}
          maxLength={200}
          aria-invalid={problem !== undefined}
        />
      ) : (
        <select {...control}>
          {Object.entries(field.options).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      )}
      <p id="problem" class="problem" role="alert">
        {problem}
      </p>
    </div>
  );
}

/**
 * Returns whether the session's role may perform actions, all of which need the role `operator` or `admin`. The hub
 * enforces this itself, so the result only decides what to show.
 */
export function mayAct({ role }: Session): boolean {
  return role === 'operator' || role === 'admin';
}
