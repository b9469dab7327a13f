/** Holds requests while the program restarts, and finds a moment at which none is running. */
import { routeOf } from '@rollcall/core/internal/run';
import type { Clock } from '@rollcall/core/ports';

export interface Passage {
  readonly method: string;
  readonly url: string;
  readonly userAgent: string;
  /** A WebSocket or an event stream, which is not expected to end. */
  readonly isStream: boolean;
  pass(): void;
  /** Answers 503. */
  turnAway(): void;
}

interface GateLimits {
  readonly holdLimit: number;
  readonly holdTimeoutMs: number;
}

const LOOK_MS = 10;
/** After this time, the running requests may be waiting for a held one. */
const STALL_MS = 200;
const SHORT_HOLD_MS = 2_000;
/** Before the program is stopped regardless, the requests that have passed get this long to finish. */
const LAST_MS = 2_000;

/** Starts closed. */
export class Gate<Request extends Passage> {
  readonly running: Set<Request> = new Set();
  /** With the time at which each is turned away. */
  readonly #held = new Map<Request, number>();
  readonly #clock: Clock;
  readonly #limits: GateLimits;
  #isOpen = false;

  constructor(clock: Clock, limits: GateLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  enter(request: Request): void {
    if (this.#isOpen) this.#pass(request);
    else if (this.#held.size >= this.#limits.holdLimit) request.turnAway();
    else this.#held.set(request, this.#clock.monotonic() + this.#limits.holdTimeoutMs);
  }

  leave(request: Request): void {
    if (!this.running.delete(request)) this.#held.delete(request);
  }

  open(): void {
    this.#isOpen = true;
    for (const request of this.#held.keys()) this.#pass(request);
  }

  /** Turns away the requests whose time is over at `nowMs`. */
  expire(nowMs: number): void {
    for (const [request, untilMs] of this.#held) {
      if (untilMs > nowMs) return;
      this.#held.delete(request);
      request.turnAway();
    }
  }

  /** Closes the gate. What still runs afterward is a stream, or has outlasted `timeoutMs`, which may shrink meanwhile. */
  async drain(timeoutMs: () => number): Promise<void> {
    // The gate stays open at first, so that a download or a stream delays no other request.
    const earlier = new Set(this.running);
    await this.#waitUntil(() => ![...earlier].some((one) => this.running.has(one)), timeoutMs);
    const awaited = (): Request[] => [...this.running].filter((one) => !one.isStream && !earlier.has(one));
    const byRoute = ({ method, url, userAgent }: Passage): string => `${routeOf(method, url)} ${userAgent}`;
    const attempts = [
      [byRoute, SHORT_HOLD_MS],
      [({ url }: Passage) => url, SHORT_HOLD_MS],
      [byRoute, Number.POSITIVE_INFINITY],
    ] as const;
    for (const [kindOf, ms] of attempts) {
      this.open();
      this.#isOpen = false;
      // The held requests need the other half of their time for the restart.
      if (await this.#hold(awaited, kindOf, () => Math.min(ms, timeoutMs(), this.#limits.holdTimeoutMs / 2))) return;
    }
    await this.#waitUntil(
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
    let stallsAtMs = this.#clock.monotonic() + STALL_MS;
    return this.#waitUntil(() => {
      const running = awaited();
      if (running.length === 0) return true;
      if (this.#clock.monotonic() < stallsAtMs) return false;
      stallsAtMs = this.#clock.monotonic() + STALL_MS;
      for (const request of running) stalled.add(kindOf(request));
      for (const request of this.#held.keys()) if (!stalled.has(kindOf(request))) this.#pass(request);
      return false;
    }, timeoutMs);
  }

  async #waitUntil(isDone: () => boolean, timeoutMs: () => number): Promise<boolean> {
    const startMs = this.#clock.monotonic();
    while (!isDone()) {
      if (this.#clock.monotonic() - startMs >= timeoutMs()) return false;
      await this.#clock.sleep(LOOK_MS);
    }
    return true;
  }

  #pass(request: Request): void {
    this.#held.delete(request);
    this.running.add(request);
    request.pass();
  }
}
