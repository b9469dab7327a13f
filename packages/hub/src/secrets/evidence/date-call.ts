/** Converts the time of a reported call from the agent's clock to the hub's. */

import { type CallSpan, convertSpan } from '@rollcall/core/internal/call-time';
import { limits } from '@rollcall/core/limits';
import type { HeartbeatBody, TokenReport } from '@rollcall/protocol';

export interface Arrival {
  readonly body: Pick<HeartbeatBody, 'clock' | 'sentAt'>;
  readonly nowMs: number;
  /** The host's earlier heartbeats had the calls before this time. */
  readonly reportedUntilMs: number;
}

export interface DatedCall {
  /** For the caller's rhythm and the status. Only `time` decides which of two calls was later. */
  readonly atMs: number;
  /** A job's pod lives for less than a heartbeat, so only the time that the host states finds it. */
  readonly statedMs: number;
  readonly time: CallSpan;
}

type Sample = Pick<TokenReport['samples'][number], 'at' | 'time'>;

export function dateCall(verifier: string, sample: Sample, arrival: Arrival): DatedCall {
  const { clock } = arrival.body;
  if (sample.time === undefined || clock === undefined) return dateByWallClock(verifier, sample, arrival);
  const { order, ...bounds } = convertSpan(sample.time, {
    atLeast: clock.answer && { senderMs: clock.answer.receivedMs, receiverMs: clock.answer.hubMs },
    atMost: { senderMs: clock.nowMs, receiverMs: arrival.nowMs },
  });
  // A host must not be able to put its calls into the order of another.
  const ownOrder = order && {
    order: {
      source: `${verifier} ${order.source}`,
      position: order.position,
      ...(order.first !== undefined && { first: order.first }),
    },
  };
  const latestMs = Math.max(0, bounds.latestMs);
  const firstMs = Math.max(0, bounds.firstMs);
  return { atMs: latestMs, statedMs: latestMs, time: { ...bounds, latestMs, firstMs, ...ownOrder } };
}

/** Listeners, and agents up to 0.5.0, state only a wall time. That clock may have jumped, so the call may be as new as its report. */
function dateByWallClock(verifier: string, { at }: Sample, { body, nowMs, reportedUntilMs }: Arrival): DatedCall {
  const wallMs = Date.parse(at);
  const statedMs = nowMs - (Date.parse(body.sentAt) - wallMs);
  // The date is invalid, or the clock was set back after the call.
  if (!(statedMs <= nowMs)) return { atMs: nowMs, statedMs: nowMs, time: { latestMs: nowMs, firstMs: nowMs } };
  const atMs = Math.min(nowMs, Math.max(statedMs, reportedUntilMs));
  // The wall clock gives the order only until it is set, which changes its skew.
  const skewSeconds = Math.round((Date.parse(body.sentAt) - nowMs) / 2_000) * 2;
  const order = { source: `${verifier} ${skewSeconds}`, position: wallMs };
  // The heartbeat may have been under way until its timeout.
  const earliestMs = statedMs - limits.answerTimeoutMs;
  return { atMs, statedMs, time: { earliestMs, latestMs: nowMs, firstMs: atMs, order } };
}
