import type { Browser } from '../browser.ts';

export interface Loader {
  /** For the operator's own input. Waits only for the running request. */
  readonly loadNow: () => void;
  /** For live updates. Also waits for the pause after the previous request. */
  readonly loadSoon: () => void;
  readonly stop: () => void;
}

/** Each pause is this many times as long as the request before it, so a slow hub gets fewer requests. */
const PAUSE_FACTOR = 4;

/** Runs one `load` at a time, and merges the calls that arrive meanwhile. `load` must not reject. */
export function createLoader(browser: Pick<Browser, 'nowMs' | 'after'>, load: () => Promise<void>): Loader {
  let state: 'idle' | 'loading' | 'pausing' | 'stopped' = 'idle';
  let wanted: 'now' | 'soon' | undefined;
  let cancelPause = () => {};

  const proceed = () => {
    if (wanted === undefined || !(state === 'idle' || (state === 'pausing' && wanted === 'now'))) return;
    cancelPause();
    wanted = undefined;
    state = 'loading';
    const startedMs = browser.nowMs();
    void load().then(() => pause((browser.nowMs() - startedMs) * PAUSE_FACTOR));
  };

  const pause = (pauseMs: number) => {
    if (state === 'stopped') return;
    state = 'pausing';
    cancelPause = browser.after(pauseMs, () => {
      state = 'idle';
      proceed();
    });
    proceed();
  };

  return {
    loadNow: () => {
      wanted = 'now';
      proceed();
    },
    loadSoon: () => {
      wanted ??= 'soon';
      proceed();
    },
    stop: () => {
      state = 'stopped';
      cancelPause();
    },
  };
}
