import { type ComponentChildren, createContext } from 'preact';
import { useCallback, useContext, useEffect, useState } from 'preact/hooks';
import type { Name } from '../api/routes.ts';
import { useServices } from '../app/services.ts';
import { Notice } from '../ui/notice.tsx';
import type { Action } from './action.ts';
import { ActionDialog } from './action-dialog.tsx';

const RESULT_MS = 8_000;

const ProposeContext = createContext<(action: Action) => void>(() => {});

/** Returns a function that opens the dialog of an action. */
export function usePropose<N extends Name>(): (action: Action<N>) => void {
  return useContext(ProposeContext) as (action: Action<N>) => void;
}

/** Holds the dialog outside the page, so that a live update can neither close it nor change what it confirms. */
export function ActionHost({ children }: { readonly children: ComponentChildren }) {
  const { browser } = useServices();
  const [action, setAction] = useState<Action | null>(null);
  const [result, setResult] = useState<string | null>(null);
  // A proposal that had to wait for the hub must not replace the open dialog.
  const propose = useCallback((next: Action): void => setAction((open) => open ?? next), []);
  useEffect(() => (result === null ? undefined : browser.after(RESULT_MS, () => setResult(null))), [browser, result]);

  return (
    <ProposeContext.Provider value={propose}>
      {children}
      {action !== null && (
        <ActionDialog action={action} onDone={() => setResult(action.result)} onClose={() => setAction(null)} />
      )}
      <div class="toast" role="status">
        {result !== null && <Notice tone="good" title={result} />}
      </div>
    </ProposeContext.Provider>
  );
}
