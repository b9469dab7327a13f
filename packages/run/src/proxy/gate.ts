/** Holds requests while the program restarts, and finds a moment at which none is running. */

import type { Clock } from '@rollcall/core/ports';
import { Pace } from './pace.ts';
import { routeOf } from './program-answers.ts';

export interface Passage {
  readonly method: string;
  readonly url: string;
  readonly userAgent: string;
  /** A WebSocket or an event stream, which is not expected to end. */
  readonly isStream: boolean;
  /** With `onConnect`, the request comes on top of the current traffic, and the next held one waits for that call. */
  pass(onConnect?: () => void): void;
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
  /** The held requests that may pass, and only wait for their turn. While the gate is open, that is all of them. */
  readonly #released = new Set<Request>();
  readonly #pace: Pace<Request>;
  readonly #clock: Clock;
  readonly #limits: GateLimits;
  #isOpen = false;

  constructor(clock: Clock, limits: GateLimits) {
    this.#clock = clock;
    this.#limits = limits;
    this.#pace = new Pace(clock, () => this.#passNext());
  }

  enter(request: Request): void {
    if (this.#isOpen && this.#held.size === 0) {
      this.#pass(request);
      return;
    }
    // Each new request lets the oldest one pass, so that the queue shrinks however heavy the traffic is.
    const [oldest] = this.#released;
    if (oldest !== undefined) this.#pass(oldest);
    if (this.#held.size >= this.#limits.holdLimit) request.turnAway();
    else {
      this.#held.set(request, this.#clock.monotonic() + this.#limits.holdTimeoutMs);
      if (this.#isOpen) this.#release([request]);
    }
  }

  /** Sends a running request again, unless its caller has gone. */
  repeat(request: Request): void {
    if (!this.running.delete(request)) return;
    if (this.#isOpen) this.#pass(request);
    else this.enter(request);
    this.#pace.end(request);
  }

  leave(request: Request): void {
    if (!this.running.delete(request)) this.#unqueue(request);
    this.#pace.end(request);
  }

  open(): void {
    this.#isOpen = true;
    this.#pace.reset();
    this.#release(this.#held.keys());
  }

  /** Turns away the requests whose time is over at `nowMs`. */
  expire(nowMs: number): void {
    for (const [request, untilMs] of this.#held) {
      if (untilMs > nowMs) return;
      this.#unqueue(request);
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
    this.#isOpen = false;
    this.#released.clear();
    for (const [at, [kindOf, ms]] of attempts.entries()) {
      if (at > 0) this.#release(this.#held.keys());
      // The held requests need the other half of their time for the restart.
      if (await this.#hold(awaited, kindOf, () => Math.min(ms, timeoutMs(), this.#limits.holdTimeoutMs / 2))) break;
    }
    this.#released.clear();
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
    let before = new Set(this.running);
    let stallsAtMs = this.#clock.monotonic() + STALL_MS;
    return this.#waitUntil(() => {
      const running = awaited();
      if (running.length === 0) return true;
      if (this.#clock.monotonic() < stallsAtMs) return false;
      stallsAtMs = this.#clock.monotonic() + STALL_MS;
      const lasting = running.filter((request) => before.has(request));
      for (const request of lasting) stalled.add(kindOf(request));
      if (lasting.length > 0) this.#release([...this.#held.keys()].filter((request) => !stalled.has(kindOf(request))));
      before = new Set(this.running);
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

  #release(requests: Iterable<Request>): void {
    for (const request of requests) this.#released.add(request);
    this.#passNext();
  }

  #passNext(): void {
    const [next] = this.#released;
    if (next !== undefined && this.#pace.isFree) this.#pass(next, this.#pace.begin(next));
  }

  #pass(request: Request, onConnect?: () => void): void {
    this.#unqueue(request);
    this.running.add(request);
    request.pass(onConnect);
  }

  #unqueue(request: Request): void {
    if (this.#held.delete(request)) this.#released.delete(request);
  }
}
