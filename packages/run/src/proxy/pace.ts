/** Spaces out held requests. All at once, they would exceed the program's connection limit or its listen backlog. */
import type { Clock } from '@rollcall/core/ports';

const FIRST_GAP_MS = 5;
/** The default of `--hold-limit` still passes within that of `--hold-timeout`. */
const LONGEST_GAP_MS = 80;
/** A full backlog drops the connection attempt, and TCP repeats it after a second. */
const DROPPED_MS = 900;
const CONNECT_MS = 2_000;

/**
 * One request has the turn until it ends, or until a short gap after it has connected. So a fast program sets the pace,
 * and a long poll costs only the gap.
 */
export class Pace<Request> {
  readonly #clock: Clock;
  readonly #onFree: () => void;
  #gapMs = FIRST_GAP_MS;
  #current: Request | undefined;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, onFree: () => void) {
    this.#clock = clock;
    this.#onFree = onFree;
  }

  get isFree(): boolean {
    return this.#current === undefined;
  }

  reset(): void {
    this.#gapMs = FIRST_GAP_MS;
  }

  /** Returns the function to call once the request has a connection to the program. */
  begin(request: Request): () => void {
    const startMs = this.#clock.monotonic();
    this.#current = request;
    this.#endAfter(CONNECT_MS, request);
    return () => {
      if (this.#clock.monotonic() - startMs >= DROPPED_MS) this.#gapMs = Math.min(LONGEST_GAP_MS, 2 * this.#gapMs);
      if (this.#current === request) this.#endAfter(this.#gapMs, request);
    };
  }

  end(request: Request): void {
    if (this.#current !== request) return;
    this.#cancel?.();
    this.#current = undefined;
    this.#onFree();
  }

  #endAfter(ms: number, request: Request): void {
    this.#cancel?.();
    this.#cancel = this.#clock.after(ms, () => this.end(request));
  }
}
