/**
 * The queue in which a front (the proxy that receives a program's connections) holds requests or connections while the
 * program restarts. When the queue opens, it releases them in order of arrival, spaced out by `Pace` so that they do
 * not overwhelm the program. It rejects a request if `holdLimit` requests are already held, or after `holdTimeoutMs`.
 */
import type { Clock } from '@rollcall/core/ports';
import type { PortPlan } from '../plan.ts';
import { InFlight } from './in-flight.ts';
import { Pace } from './pace.ts';

/** A request or connection that the queue can hold. */
export interface Waiter {
  /**
   * Forwards the request to the program. `onConnect` is given for a held request that is released in addition to the
   * current traffic. Call it once the request has connected, because the next held request waits for that.
   */
  pass(onConnect?: () => void): void;
  /** Rejects the request, because the queue is full or the request has waited too long. */
  turnAway(): void;
}

type HoldLimits = Pick<PortPlan, 'holdLimit' | 'holdTimeoutMs'>;

const POLL_MS = 10;

/** Forwards requests while it is open, and holds them while it is closed. A new queue is closed. */
export class HoldQueue<Request extends Waiter> {
  /** The requests that have been forwarded, and have not finished yet. */
  readonly running: InFlight<Request> = new InFlight();
  /** The held requests in order of arrival, each with the time at which it is rejected. */
  readonly #held = new Map<Request, number>();
  /** The held requests that may pass, and wait only for the pacing. While the queue is open, that is all of them. */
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

  /** Forwards a new request if the queue is open and empty. Otherwise holds it, or rejects it if the queue is full. */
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

  /** Forwards a running request again, or holds it if the queue is closed. Does nothing if the request has left. */
  repeat(request: Request): void {
    if (!this.running.delete(request)) return;
    if (this.#isOpen) this.#pass(request);
    else this.enter(request);
    this.#pace.end(request);
  }

  /** Removes a running or held request, because it has finished or its caller has disconnected. */
  leave(request: Request): void {
    if (!this.running.delete(request)) this.#unqueue(request);
    this.#pace.end(request);
  }

  /** Opens the queue, and begins to release the held requests. */
  open(): void {
    this.#isOpen = true;
    this.#pace.reset();
    this.release();
  }

  /** Holds all requests that have not been forwarded yet. Running requests continue. */
  close(): void {
    this.#isOpen = false;
    this.#released.clear();
  }

  /** Rejects the held requests whose hold timeout has passed at `nowMs`. */
  expire(nowMs: number): void {
    for (const [request, untilMs] of this.#held) {
      if (untilMs > nowMs) return;
      this.#unqueue(request);
      request.turnAway();
    }
  }

  /** Polls `isDone`, and resolves to true once it returns true, or to false after the timeout. */
  protected async waitUntil(isDone: () => boolean, timeoutMs: () => number): Promise<boolean> {
    const startMs = this.clock.monotonic();
    while (!isDone()) {
      if (this.clock.monotonic() - startMs >= timeoutMs()) return false;
      await this.clock.sleep(POLL_MS);
    }
    return true;
  }

  /** Releases the held requests that `isChosen` selects, even while the queue is closed. */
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
