import type { ChangeEvent, ChangeTopic } from '@rollcall/protocol';
import type { Browser } from '../browser.ts';
import type { HubClient } from './hub-client.ts';

interface Listener {
  readonly onChange: (topics: readonly ChangeTopic[]) => void;
  readonly onLost: () => void;
}

/** The hub sends an event at least every 10 seconds. */
const SILENCE_MS = 25_000;
const RETRY_MS = 2_000;

/** Follows the hub's change stream, and reconnects until the returned function is called. */
export function followChanges(hub: HubClient, browser: Browser, { onChange, onLost }: Listener): () => void {
  const stopped = new AbortController();
  let cancelTimer = () => {};

  const restartTimer = (delayMs: number, run: () => void) => {
    cancelTimer();
    cancelTimer = browser.after(delayMs, run);
  };

  const connect = async () => {
    const silence = new AbortController();
    let wasConnected = false;
    restartTimer(SILENCE_MS, () => silence.abort());
    try {
      const response = await hub.open('changes', {}, AbortSignal.any([stopped.signal, silence.signal]));
      for await (const { changed } of readEvents(response)) {
        wasConnected = true;
        restartTimer(SILENCE_MS, () => silence.abort());
        onChange(changed);
      }
    } catch {
      // A failed stream and an ended stream are handled alike.
    }
    if (stopped.signal.aborted) return;
    // Proxies end long responses, so the connection counts as lost only if the next attempt fails too.
    if (!wasConnected || silence.signal.aborted) onLost();
    restartTimer(wasConnected ? RETRY_MS / 10 : RETRY_MS, () => void connect());
  };

  void connect();
  return () => {
    stopped.abort();
    cancelTimer();
  };
}

async function* readEvents({ body }: Response): AsyncGenerator<ChangeEvent> {
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let unfinished = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (unfinished + chunk.value).split('\n');
    unfinished = lines.pop() ?? '';
    for (const line of lines) if (line.startsWith('data:')) yield JSON.parse(line.slice('data:'.length));
  }
}
