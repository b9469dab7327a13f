/** Tells whether a connection is in the middle of a request. For HTTP/1 that is certain. Otherwise it goes by who spoke last. */
import { HttpExchanges } from './http-exchanges.ts';

/** After this much silence, an answer counts as complete. */
const QUIET_MS = 1_000;
/** Greetings, logins and TLS handshakes are over by then. */
const HANDSHAKE_MS = 2_000;
/** A connection that is reused may never be quiet for longer. */
const PAUSE_MS = 100;

export class Conversation {
  /** It must hear the bytes of both sides. */
  readonly http: HttpExchanges = new HttpExchanges();
  /** Once set, a connection of another protocol ends before a further request reaches the program. */
  isClosing = false;
  /** How often the caller has begun to speak. */
  #turns = 0;
  #speaker: 'nobody' | 'caller' | 'program' = 'nobody';
  #lastMs: number;
  #firstAnswerMs = Number.POSITIVE_INFINITY;
  #isReused = false;

  constructor(nowMs: number) {
    this.#lastMs = nowMs;
  }

  get requests(): number {
    return this.http.state === 'unknown' ? this.#turns : this.http.requests;
  }

  /** When either side last sent something, or else when the connection began. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /** Whether neither side has sent anything. */
  get isSilent(): boolean {
    return this.#speaker === 'nobody';
  }

  /** Returns whether the bytes may pass. */
  hearCaller(nowMs: number): boolean {
    if (this.#speaker !== 'caller') {
      this.#isReused ||= nowMs - this.#firstAnswerMs >= HANDSHAKE_MS;
      if (this.#isReused && this.isClosing && this.http.state === 'unknown') return false;
      this.#turns += 1;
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
    const { state } = this.http;
    if (state === 'idle' || state === 'done') return false;
    // The program may not have accepted the connection yet, and would speak first.
    if (this.#speaker === 'nobody' && hasBacklog) return true;
    return nowMs - this.#lastMs < (state === 'running' || this.#speaker === 'caller' ? patienceMs : QUIET_MS);
  }

  /** Whether a connection of another protocol seems to pause. */
  isBetweenRequests(nowMs: number): boolean {
    if (this.http.state !== 'unknown') return false;
    return this.#isReused && this.#speaker === 'program' && nowMs - this.#lastMs >= PAUSE_MS;
  }
}
