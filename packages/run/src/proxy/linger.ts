/** Ends the connections of a front that is being removed, while the program keeps running. */
import type { Clock } from '@rollcall/core/ports';
import { FIND_PAUSE_MS, type Link } from './connection-gate.ts';

export interface LingeringLink extends Pick<Link, 'conversation' | 'flow' | 'finish'> {
  /** If the connection is HTTP/1, its next response is the last. */
  sayClose(): void;
  /** Closes both sides once the caller has all that the program sent. */
  hangUp(): void;
  cut(): void;
  hasDelivered(): boolean;
}

export const LINGER_MS = 30_000;
/** A caller that has not sent a request for this long is unlikely to send one just as its connection closes. */
const IDLE_MS = 2_000;
const POLL_MS = 10;

/** Resolves when no connection is left, or after `LINGER_MS`. */
export async function linger(
  clock: Clock,
  links: ReadonlySet<LingeringLink>,
  hasBacklog: () => boolean,
): Promise<void> {
  const startMs = clock.monotonic();
  for (let nowMs = startMs; nowMs - startMs < LINGER_MS; nowMs = clock.monotonic()) {
    for (const link of links) {
      link.sayClose();
      link.conversation.isClosing = nowMs - startMs >= FIND_PAUSE_MS;
      const step = chooseStep(link, startMs, nowMs, hasBacklog());
      if (step !== undefined) link[step]();
    }
    if ([...links].every((link) => link.hasDelivered())) return;
    await clock.sleep(POLL_MS);
  }
}

function chooseStep(
  link: LingeringLink,
  startMs: number,
  nowMs: number,
  hasBacklog: boolean,
): 'finish' | 'cut' | 'hangUp' | undefined {
  const { conversation } = link;
  if (link.flow() === 'stalled') return undefined;
  if (conversation.isBusy(nowMs, LINGER_MS, hasBacklog))
    return conversation.isBetweenRequests(nowMs) ? 'finish' : undefined;
  const idleMs = nowMs - Math.max(startMs, conversation.lastMs);
  if (conversation.isSilent || ['idle', 'done'].includes(conversation.http.state))
    return idleMs >= IDLE_MS ? 'hangUp' : undefined;
  // Some programs do not notice the end of their input.
  return idleMs >= IDLE_MS ? 'cut' : 'finish';
}
