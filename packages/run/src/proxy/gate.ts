/** Holds requests while the program restarts, and finds a moment at which none is running. */
import { HoldQueue, type Waiter } from './hold-queue.ts';
import { routeOf } from './program-answers.ts';

export interface Passage extends Waiter {
  readonly method: string;
  readonly url: string;
  readonly userAgent: string;
  /** A WebSocket or an event stream, which is not expected to end. */
  readonly isStream: boolean;
}

/** After this time, the running requests may be waiting for a held one. */
const STALL_MS = 200;
const SHORT_HOLD_MS = 2_000;
/** Before the program is stopped regardless, the requests that have passed get this long to finish. */
const LAST_MS = 2_000;

export class Gate<Request extends Passage> extends HoldQueue<Request> {
  /** Waits for the requests and streams of a process that gets no new ones. */
  async awaitEnd(isOwn: (request: Request) => boolean, timeoutMs: () => number): Promise<void> {
    await this.waitUntil(() => ![...this.running].some(isOwn), timeoutMs);
  }

  /** Closes the gate. What still runs afterward is a stream, or has outlasted `timeoutMs`, which may shrink meanwhile. */
  async drain(timeoutMs: () => number): Promise<void> {
    // The gate stays open at first, so that a download or a stream delays no other request.
    const earlier = new Set(this.running);
    await this.waitUntil(() => ![...earlier].some((one) => this.running.has(one)), timeoutMs);
    const awaited = (): Request[] => [...this.running].filter((one) => !one.isStream && !earlier.has(one));
    const byRoute = ({ method, url, userAgent }: Passage): string => `${routeOf(method, url)} ${userAgent}`;
    const attempts = [
      [byRoute, SHORT_HOLD_MS],
      [({ url }: Passage) => url, SHORT_HOLD_MS],
      [byRoute, Number.POSITIVE_INFINITY],
    ] as const;
    this.close();
    for (const [at, [kindOf, ms]] of attempts.entries()) {
      if (at > 0) this.release();
      // The held requests need the other half of their time for the restart.
      if (await this.#hold(awaited, kindOf, () => Math.min(ms, timeoutMs(), this.limits.holdTimeoutMs / 2))) break;
    }
    this.close();
    await this.waitUntil(
      () => awaited().length === 0,
      () => Math.min(LAST_MS, timeoutMs()),
    );
  }

  /**
   * A running request may wait for a peer that calls back, and holding that call would block both. So requests of other
   * kinds than the stalled ones still pass, in batches.
   */
  #hold(awaited: () => Request[], kindOf: (request: Passage) => string, timeoutMs: () => number): Promise<boolean> {
    const stalled = new Set<string>();
    let before = new Set(this.running);
    let stallsAtMs = this.clock.monotonic() + STALL_MS;
    return this.waitUntil(() => {
      const running = awaited();
      if (running.length === 0) return true;
      if (this.clock.monotonic() < stallsAtMs) return false;
      stallsAtMs = this.clock.monotonic() + STALL_MS;
      const lasting = running.filter((request) => before.has(request));
      for (const request of lasting) stalled.add(kindOf(request));
      if (lasting.length > 0) this.release((request) => !stalled.has(kindOf(request)));
      before = new Set(this.running);
      return false;
    }, timeoutMs);
  }
}
