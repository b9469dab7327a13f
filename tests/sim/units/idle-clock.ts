/** A clock for the agent's polling loops, whose timers are late while nothing happens. That keeps a run cheap. */
import type { Clock } from '@rollcall/core/ports';
import type { Scheduler, Waiting } from '../engine/scheduler.ts';

/** A loop sleeps for at most this share of the time since the last news, and at most `LONGEST_MS`. */
const IDLE_SHARE = 2;
const LONGEST_MS = 10_000;

export class IdleClock implements Clock {
  readonly #scheduler: Scheduler;
  readonly #clock: Clock;
  readonly #beforeSleep: (() => void) | undefined;
  readonly #idle = new Set<Waiting>();
  #newsAtMs: number;

  constructor(scheduler: Scheduler, clock: Clock, beforeSleep?: () => void) {
    this.#scheduler = scheduler;
    this.#clock = clock;
    this.#beforeSleep = beforeSleep;
    this.#newsAtMs = scheduler.nowMs;
  }

  /** Something has changed that a loop may see, so its timers are punctual again. */
  notice(): void {
    this.#newsAtMs = this.#scheduler.nowMs;
    for (const waiting of this.#idle) waiting.wake();
  }

  now(): number {
    return this.#clock.now();
  }

  monotonic(): number {
    return this.#clock.monotonic();
  }

  after(ms: number, task: () => void): () => void {
    return this.#clock.after(ms, task);
  }

  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    this.#beforeSleep?.();
    const startMs = this.#scheduler.nowMs;
    const idleMs = Math.min(LONGEST_MS, IDLE_SHARE * (startMs - this.#newsAtMs));
    if (idleMs <= ms || signal?.aborted === true) return this.#clock.sleep(ms, signal);
    const waiting = this.#scheduler.wait('sleeps', idleMs);
    this.#idle.add(waiting);
    await this.#scheduler.until(waiting, signal);
    this.#idle.delete(waiting);
    const sleptMs = this.#scheduler.nowMs - startMs;
    // After news, the loop resumes when its own timer would have fired next.
    if (sleptMs < idleMs - 1) await this.#clock.sleep(ms - (sleptMs % ms), signal);
  }
}
