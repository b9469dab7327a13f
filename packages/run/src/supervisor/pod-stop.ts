/** A pod gets the `STOPSIGNAL` of its image while callers still come. So the program gets it only after the pod has drained. */
import type { Clock } from '@rollcall/core/ports';
import type { Signal } from './state.ts';

const SIGRTMIN_3 = 37;
/** A container cannot see which one its image names. nginx has SIGQUIT, Apache SIGWINCH, and HAProxy SIGUSR1. */
export const POD_STOP_SIGNALS: readonly Signal[] = [
  'SIGTERM',
  'SIGINT',
  'SIGQUIT',
  'SIGWINCH',
  'SIGUSR1',
  'SIGPWR',
  SIGRTMIN_3,
];

export interface StoppingPod {
  /** Must not reject. */
  linger(): Promise<void>;
  pass(signal: Signal): void;
  /** The program has survived, so the signal meant something else to it. */
  resume(): void;
}

export class PodStop {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #pod: StoppingPod;
  readonly #survivalMs: number;
  readonly #waiting = new Set<Signal>();
  /** Infinite after SIGTERM, which has no other meaning. */
  #resumeAtMs: number | undefined;

  constructor(clock: Pick<Clock, 'monotonic'>, pod: StoppingPod, survivalMs: number) {
    this.#clock = clock;
    this.#pod = pod;
    this.#survivalMs = survivalMs;
  }

  get isStopping(): boolean {
    return this.#waiting.size > 0 || this.#resumeAtMs !== undefined;
  }

  /** A repeated signal passes at once. A different one waits too, as after a `preStop` hook that sends its own. */
  async take(signal: Signal): Promise<void> {
    if (this.#waiting.has(signal) || this.#resumeAtMs === Number.POSITIVE_INFINITY) return this.#pod.pass(signal);
    if (this.#waiting.add(signal).size > 1) return;
    this.#resumeAtMs = undefined;
    await this.#pod.linger();
    const isFinal = this.#waiting.has('SIGTERM');
    this.#resumeAtMs = isFinal ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + this.#survivalMs;
    for (const one of this.#waiting) this.#pod.pass(one);
    this.#waiting.clear();
  }

  /** Call this several times a second. */
  poll(): void {
    if (this.#resumeAtMs === undefined || this.#clock.monotonic() < this.#resumeAtMs) return;
    this.#resumeAtMs = undefined;
    this.#pod.resume();
  }
}
