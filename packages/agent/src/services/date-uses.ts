/** Converts the times in a service's usage report to this process's monotonic clock. */
import {
  type CallSpan,
  callSource,
  clockReading,
  convertSpan,
  SERVICE_LAG_MS,
} from '@rollcall/core/internal/call-time';
import * as decode from '@rollcall/core/internal/decode';
import type { Clock } from '@rollcall/core/ports';

/** The service's monotonic clock and the machine's wall clock, when the service sent the report. */
export type ReportClock = ReturnType<typeof reportClock>;
export const reportClock = decode.object({ id: callSource, nowUs: decode.integer(0), unixMs: clockReading });

interface UseTimes {
  readonly firstUs?: number;
  readonly lastUs?: number;
}

/** After an outage, a service sends its waiting uses within this time: one timeout and one pause. */
const BACKLOG_MS = 6_000;

export class UseDates {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  #listeningAtMs = -Infinity;
  #outage = { fromMs: -Infinity, untilMs: -Infinity };

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
  }

  /** Call every second while the socket is open. A longer pause is an outage, in which uses wait in the service. */
  recordListening(): void {
    const nowMs = this.#clock.monotonic();
    if (nowMs - this.#listeningAtMs > SERVICE_LAG_MS)
      this.#outage = { fromMs: this.#heardUntilMs(), untilMs: nowMs + BACKLOG_MS };
    this.#listeningAtMs = nowMs;
  }

  /** Call when the report arrives. A use without a time may have waited since the agent last heard everything. */
  date({ firstUs, lastUs }: UseTimes, sent: ReportClock | undefined): CallSpan {
    this.recordListening();
    const nowMs = this.#clock.monotonic();
    if (sent === undefined || lastUs === undefined) return reportedBetween(this.#heardUntilMs(), nowMs);
    const lastMs = lastUs / 1_000;
    const senderMs = sent.nowUs / 1_000;
    const order = { source: sent.id, position: lastUs };
    // Both share the wall clock, which shows how long the report lay in the socket. It never makes a use older.
    const waitedMs = Math.abs(this.#clock.now() - sent.unixMs) + 1;
    return convertSpan(
      { earliestMs: lastMs, latestMs: lastMs, firstMs: (firstUs ?? lastUs) / 1_000, order },
      {
        atLeast: { senderMs, receiverMs: nowMs - waitedMs },
        atMost: { senderMs, receiverMs: nowMs },
      },
    );
  }

  #heardUntilMs(): number {
    return this.#listeningAtMs < this.#outage.untilMs ? this.#outage.fromMs : this.#listeningAtMs;
  }
}

/** The time of a use that its service has reported or logged in this period. */
export function reportedBetween(fromMs: number, untilMs: number): CallSpan {
  const latestMs = Math.ceil(untilMs);
  return {
    ...(fromMs > -Infinity && { earliestMs: Math.floor(fromMs) - SERVICE_LAG_MS }),
    latestMs,
    firstMs: latestMs,
  };
}
