/**
 * When a call happened. The program that checks the token dates the call on its own monotonic clock. Each receiver of a report
 * converts that time to its own clock. A conversion can only widen the bounds, so no delay and no wall clock swaps two calls.
 */
import * as decode from '../../decode.ts';

export interface CallTime {
  /** Absent if the call may be of any age. */
  readonly earliestMs?: number;
  readonly latestMs: number;
  /** The process or log that saw the call knows its order exactly, whatever the bounds say. */
  readonly order?: {
    readonly source: string;
    readonly position: number;
    /** The position of the first of the calls that were joined with this one. */
    readonly first?: number;
  };
}

/** The time of the last of several calls. The first one had happened by `firstMs`. */
export interface CallSpan extends CallTime {
  readonly firstMs: number;
}

interface Readings {
  readonly senderMs: number;
  readonly receiverMs: number;
}

/** When the sender's clock showed `senderMs`, the receiver's showed at least, or at most, `receiverMs`. */
export interface ClockBounds {
  readonly atLeast: Readings | undefined;
  readonly atMost: Readings;
}

/** The most by which the rates of two clocks differ. NTP corrects up to this much. */
const DRIFT = 0.0005;

/** Whether `call` is known to have happened after `other`. */
export function follows(call: CallTime, other: CallTime): boolean {
  const distance = distanceInOrder(call, other);
  return distance === undefined ? (call.earliestMs ?? -Infinity) > other.latestMs : distance > 0;
}

/** The time of whichever call was later. Two reports of one call narrow its bounds, so a repetition never makes it newer. */
export function laterOf(a: CallTime, b: CallTime): CallTime {
  const earliestMs = Math.max(a.earliestMs ?? -Infinity, b.earliestMs ?? -Infinity);
  const first = distanceInOrder(a, b) !== undefined && { first: Math.min(firstPosition(a), firstPosition(b)) };
  const timeOf = ({ latestMs, order }: CallTime): CallTime => ({
    ...(earliestMs > -Infinity && { earliestMs: Math.min(earliestMs, latestMs) }),
    latestMs,
    ...(order && { order: { ...order, ...first } }),
  });
  if (distanceInOrder(a, b) === 0) return timeOf(a.latestMs < b.latestMs ? a : b);
  if (follows(a, b)) return timeOf(a);
  return timeOf(follows(b, a) ? b : { latestMs: Math.max(a.latestMs, b.latestMs) });
}

export function joinSpans(a: CallSpan, b: CallSpan): CallSpan {
  return { ...laterOf(a, b), firstMs: Math.min(a.firstMs, b.firstMs) };
}

export function lastOfSpan({ order, ...bounds }: CallSpan): CallSpan {
  return {
    ...bounds,
    firstMs: bounds.latestMs,
    ...(order && { order: { source: order.source, position: order.position } }),
  };
}

/** Whether one of the joined `calls` came before `other` in their source, and perhaps by more than `ms`. */
export function mayLongPrecede(calls: CallTime, other: CallTime, ms: number): boolean {
  const isVague = other.latestMs - (other.earliestMs ?? -Infinity) > ms;
  return (
    isVague &&
    other.order !== undefined &&
    calls.order?.source === other.order.source &&
    firstPosition(calls) < other.order.position
  );
}

/** The last call of each source, newest first. The sources that do not fit share the last place. */
export function lastOfEachSource(calls: readonly CallTime[], most: number = Infinity): CallTime[] {
  const last = [...Map.groupBy(calls, ({ order }) => order?.source).values()]
    .map((same) => same.reduce(laterOf))
    .sort((a, b) => b.latestMs - a.latestMs);
  return last.length <= most ? last : [...last.slice(0, most - 1), last.slice(most - 1).reduce(laterOf)];
}

/** One call that this process sees itself. Reports have only whole numbers. */
export function seenAt(nowMs: number, order: NonNullable<CallTime['order']>): CallSpan {
  return { earliestMs: Math.floor(nowMs), latestMs: Math.ceil(nowMs), firstMs: Math.ceil(nowMs), order };
}

/** Converts from the sender's clock to the receiver's. Bounds that contradict each other leave the age unknown. */
export function convertSpan(span: CallSpan, { atLeast, atMost }: ClockBounds): CallSpan {
  const convert = (ms: number, { senderMs, receiverMs }: Readings, drift: number): number =>
    receiverMs + (ms - senderMs) + Math.trunc(drift * Math.abs(ms - senderMs));
  const latest = (ms: number): number => Math.ceil(convert(Math.min(ms, atMost.senderMs), atMost, DRIFT)) || 0;
  const latestMs = latest(span.latestMs);
  const earliestMs =
    atLeast && span.earliestMs !== undefined ? Math.floor(convert(span.earliestMs, atLeast, -DRIFT)) : Infinity;
  return {
    ...(earliestMs <= latestMs && { earliestMs }),
    latestMs,
    firstMs: Math.min(latest(span.firstMs), latestMs),
    ...(span.order && { order: span.order }),
  };
}

/** Counts from `nowMs`, for a receiver that does not know this clock. */
export function relativeTo(nowMs: number, span: CallSpan): CallSpan {
  const readings = { senderMs: nowMs, receiverMs: 0 };
  return convertSpan(span, { atLeast: readings, atMost: readings });
}

/** Far from the limit of exact integers, so that sums stay exact. */
const MAX_READING_MS = 2 ** 48;
export const clockReading: decode.Decoder<number> = decode.where(
  decode.integer(-MAX_READING_MS),
  (ms) => ms <= MAX_READING_MS,
);

export const callSource: decode.Decoder<string> = decode.matching(/^[\w.-]+$/, 40);

export const callSpan: decode.Decoder<CallSpan> = decode.object({
  earliestMs: decode.optional(clockReading),
  latestMs: clockReading,
  firstMs: clockReading,
  order: decode.optional(
    decode.object({ source: callSource, position: decode.integer(0), first: decode.optional(decode.integer(0)) }),
  ),
});

function firstPosition({ order }: CallTime): number {
  return order?.first ?? order?.position ?? Infinity;
}

function distanceInOrder({ order: a }: CallTime, { order: b }: CallTime): number | undefined {
  return a !== undefined && a.source === b?.source ? a.position - b.position : undefined;
}
