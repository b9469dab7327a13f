/** Holds plain connections while the program restarts, and finds a moment at which none is in the middle of a request. */
import type { Conversation } from './conversation.ts';
import { HoldQueue, type Waiter } from './hold-queue.ts';

export interface Link extends Waiter {
  readonly conversation: Conversation;
  /** `stalled`: it is connecting, or bytes wait for a slow side. `over`: the program has closed it. */
  flow(): 'flowing' | 'stalled' | 'over';
  /** Ends the program's input. What the program still sends reaches the caller. */
  finish(): void;
  /** If the connection is HTTP/1, it leaves the gate between two requests, and enters again with the next one. */
  move(): void;
}

export interface Wait {
  /** The timeout may shrink during the drain. */
  timeoutMs(): number;
  /** Whether the program has connections that it has not accepted yet. */
  hasBacklog(): boolean;
}

/** How long a connection that is reused gets to pause, so that its caller sees the end before sending again. */
export const FIND_PAUSE_MS = 2_000;

export class ConnectionGate<Connection extends Link> extends HoldQueue<Connection> {
  /** Closes the gate. What still runs afterward is idle, or has outlasted the timeout. */
  async drain(wait: Wait): Promise<void> {
    // The gate stays open at first, so that a download or a long poll delays no other connection.
    const earlier = new Map([...this.running].map((link) => [link, link.conversation.requests]));
    const isLasting = (link: Connection): boolean =>
      earlier.get(link) === link.conversation.requests && this.#isBusy(link, wait);
    const isDone = await this.waitUntil(
      () => ![...this.running].some(isLasting),
      () => wait.timeoutMs(),
    );
    const lasting = new Set(isDone ? [] : [...this.running].filter(isLasting));
    this.close();
    this.#move(() => true);
    await this.#settle(
      (link) => !lasting.has(link),
      wait,
      // The held connections need the other half of their time for the restart.
      () => Math.min(wait.timeoutMs(), this.limits.holdTimeoutMs / 2),
    );
  }

  /** Waits for the connections of a process that gets no new ones. */
  async awaitEnd(isOwn: (link: Connection) => boolean, wait: Wait): Promise<void> {
    const lastMs = (): number => Math.min(2 * FIND_PAUSE_MS, wait.timeoutMs());
    this.#move(isOwn);
    await this.waitUntil(
      () => ![...this.running].some((link) => isOwn(link) && link.flow() !== 'over'),
      () => wait.timeoutMs() - lastMs(),
    );
    await this.#settle(isOwn, wait, lastMs);
  }

  #move(isChosen: (link: Connection) => boolean): void {
    for (const link of [...this.running].filter(isChosen)) link.move();
  }

  /** Connections that are reused would never all be idle at once, so each that cannot move is closed in a pause. */
  async #settle(isAwaited: (link: Connection) => boolean, wait: Wait, timeoutMs: () => number): Promise<void> {
    const startMs = this.clock.monotonic();
    await this.waitUntil(() => {
      const nowMs = this.clock.monotonic();
      const awaited = [...this.running].filter(isAwaited);
      for (const link of awaited) {
        if (link.flow() === 'flowing' && link.conversation.isBetweenRequests(nowMs)) link.finish();
        link.conversation.isClosing = nowMs - startMs >= Math.min(FIND_PAUSE_MS, timeoutMs() / 2);
      }
      return !awaited.some((link) => this.#isBusy(link, wait));
    }, timeoutMs);
  }

  #isBusy(link: Connection, wait: Wait): boolean {
    const flow = link.flow();
    if (flow !== 'flowing') return flow === 'stalled';
    return link.conversation.isBusy(this.clock.monotonic(), wait.timeoutMs(), wait.hasBacklog());
  }
}
