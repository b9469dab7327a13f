import { type ComponentChildren, createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import { followChanges } from '../api/follow-changes.ts';
import { useServices } from './services.ts';

const LostAtContext = createContext<number | null>(null);
const NowContext = createContext(0);

/** When the hub was last heard before the connection was lost; `null` while it works. */
export const useLostAtMs = (): number | null => useContext(LostAtContext);

/** The hub's time, updated every second. It stops while the connection is lost, or all hosts would look silent. */
export const useNowMs = (): number => useContext(NowContext);

/** Keeps the pages inside it up to date. */
export function Live({ children }: { readonly children: ComponentChildren }) {
  const { hub, browser, changes } = useServices();
  const [lostAtMs, setLostAtMs] = useState<number | null>(null);
  const [nowMs, setNowMs] = useState(hub.nowMs);
  const isVisible = useIsVisible();

  useEffect(() => browser.after(1_000, () => setNowMs(hub.nowMs())), [browser, hub, nowMs]);

  // A browser opens only six connections to one server, so hidden tabs must not keep one each.
  useEffect(() => {
    if (!isVisible) return undefined;
    let heardAtMs = hub.nowMs();
    return followChanges(hub, browser, {
      onChange: (topics) => {
        heardAtMs = hub.nowMs();
        setLostAtMs(null);
        for (const topic of topics) changes.dispatchEvent(new Event(topic));
      },
      onLost: () => setLostAtMs((earlier) => earlier ?? heardAtMs),
    });
  }, [hub, browser, changes, isVisible]);

  return (
    <LostAtContext.Provider value={lostAtMs}>
      <NowContext.Provider value={lostAtMs ?? nowMs}>{children}</NowContext.Provider>
    </LostAtContext.Provider>
  );
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = () => setIsVisible(!document.hidden);
    document.addEventListener('visibilitychange', update);
    return () => document.removeEventListener('visibilitychange', update);
  }, []);
  return isVisible;
}
