/** Tells whether a connection is in the middle of a request. The protocol is unknown, so it goes by who spoke last. */

/** After this much silence, an answer counts as complete. */
const QUIET_MS = 1_000;
/** Greetings, logins and TLS handshakes are over by then. */
const HANDSHAKE_MS = 2_000;
/** A connection that is reused may never be quiet for longer. */
const PAUSE_MS = 100;

export class Conversation {
  /** How often the caller has begun to speak. */
  requests = 0;
  /** Once set, the connection ends before another request reaches the program. */
  isClosing = false;
  #speaker: 'nobody' | 'caller' | 'program' = 'nobody';
  #lastMs: number;
  #firstAnswerMs = Number.POSITIVE_INFINITY;
  #isReused = false;

  constructor(nowMs: number) {
    this.#lastMs = nowMs;
  }

  /** Returns whether the bytes may pass. */
  hearCaller(nowMs: number): boolean {
    if (this.#speaker !== 'caller') {
      this.#isReused ||= nowMs - this.#firstAnswerMs >= HANDSHAKE_MS;
      if (this.#isReused && this.isClosing) return false;
      this.requests += 1;
    }
    this.#speaker = 'caller';
    this.#lastMs = nowMs;
    return true;
  }

  hearProgram(nowMs: number): void {
    this.#speaker = 'program';
    this.#lastMs = nowMs;
    this.#firstAnswerMs = Math.min(this.#firstAnswerMs, nowMs);
  }

  /** A request without an answer for `patienceMs` needs none, or waits for an event. */
  isBusy(nowMs: number, patienceMs: number, hasBacklog: boolean): boolean {
    // The program may not have accepted the connection yet, and would speak first.
    if (this.#speaker === 'nobody' && hasBacklog) return true;
    return nowMs - this.#lastMs < (this.#speaker === 'caller' ? patienceMs : QUIET_MS);
  }

  isBetweenRequests(nowMs: number): boolean {
    return this.#isReused && this.#speaker === 'program' && nowMs - this.#lastMs >= PAUSE_MS;
  }
}
