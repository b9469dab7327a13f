/** Holds requests or connections while the program restarts, and lets them pass in order afterward. */
import type { Clock } from '@rollcall/core/ports';
import type { PortPlan } from '../plan.ts';
import { InFlight } from './in-flight.ts';
import { Pace } from './pace.ts';

export interface Waiter {
  /** With `onConnect`, the request comes on top of the current traffic, and the next held one waits for that call. */
  pass(onConnect?: () => void): void;
  turnAway(): void;
}

type HoldLimits = Pick<PortPlan, 'holdLimit' | 'holdTimeoutMs'>;

const POLL_MS = 10;

/** Starts closed. */
export class HoldQueue<Request extends Waiter> {
  readonly running: InFlight<Request> = new InFlight();
  /** With the time at which each is turned away. */
  readonly #held = new Map<Request, number>();
  /** The held requests that may pass, and only wait for their turn. While the gate is open, that is all of them. */
  readonly #released = new Set<Request>();
  readonly #pace: Pace<Request>;
  protected readonly clock: Clock;
  protected readonly limits: HoldLimits;
  #isOpen = false;

  constructor(clock: Clock, limits: HoldLimits) {
    this.clock = clock;
    this.limits = limits;
    this.#pace = new Pace(clock, () => this.#passNext());
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  enter(request: Request): void {
    if (this.#isOpen && this.#held.size === 0) {
      this.#pass(request);
      return;
    }
    // Each new request lets the oldest one pass, so that the queue shrinks however heavy the traffic is.
    const [oldest] = this.#released;
    if (oldest !== undefined) this.#pass(oldest);
    if (this.#held.size >= this.limits.holdLimit) request.turnAway();
    else {
      this.#held.set(request, this.clock.monotonic() + this.limits.holdTimeoutMs);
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
    this.release();
  }

  close(): void {
    this.#isOpen = false;
    this.#released.clear();
  }

  /** Turns away the requests whose time is over at `nowMs`. */
  expire(nowMs: number): void {
    for (const [request, untilMs] of this.#held) {
      if (untilMs > nowMs) return;
      this.#unqueue(request);
      request.turnAway();
    }
  }

  protected async waitUntil(isDone: () => boolean, timeoutMs: () => number): Promise<boolean> {
    const startMs = this.clock.monotonic();
    while (!isDone()) {
      if (this.clock.monotonic() - startMs >= timeoutMs()) return false;
      await this.clock.sleep(POLL_MS);
    }
    return true;
  }

  /** Lets held requests pass, also while the gate is closed. */
  protected release(isChosen: (request: Request) => boolean = () => true): void {
    this.#release([...this.#held.keys()].filter(isChosen));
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
