/** The network, the time and the storage of the browser. Only `main.tsx` creates the adapter. */
export interface Browser {
  readonly send: (url: string, init: RequestInit) => Promise<Response>;
  readonly nowMs: () => number;
  /** Returns a function that cancels the timer. */
  readonly after: (delayMs: number, run: () => void) => () => void;
  readonly load: (key: string) => string | null;
  /** `null` deletes the key. */
  readonly store: (key: string, value: string | null) => void;
  readonly download: (fileName: string, content: Blob) => void;
}
