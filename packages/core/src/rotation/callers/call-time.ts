/**
 * Represents when a call (a request that carries a token) happened, as an earliest and a latest possible time. The hub
 * uses this to decide whether a caller's last call had the old or the new version.
 *
 * The program that checks the token times the call on its own monotonic clock. Each receiver of a report converts that
 * time to its own clock. A conversion can only widen the bounds, so neither a delayed report nor a wrong wall clock can
 * reverse the order of two calls.
 */
import * as decode from '../../decode.ts';

export interface CallTime {
  /** Absent if the call may be of any age. */
  readonly earliestMs?: number;
  readonly latestMs: number;
  /**
   * The call's position in its source, the process or log that saw it. Within one source, this gives the exact order of
   * calls, regardless of the time bounds.
   */
  readonly order?: {
    readonly source: string;
    readonly position: number;
    /** The position of the first of the calls that were joined with this one. */
    readonly first?: number;
  };
}

/** Several calls. The inherited fields describe the last call, and the first call happened no later than `firstMs`. */
export interface CallSpan extends CallTime {
  readonly firstMs: number;
}

interface Readings {
  readonly senderMs: number;
  readonly receiverMs: number;
}

/**
 * Relates two clocks. When the sender's clock showed `senderMs`, the receiver's clock showed at least (`atLeast`) or at
 * most (`atMost`) `receiverMs`.
 */
export interface ClockBounds {
  readonly atLeast: Readings | undefined;
  readonly atMost: Readings;
}

/** The largest assumed difference between the rates of two clocks. NTP corrects up to this much. */
const DRIFT = 0.0005;

/** Returns whether `call` is known to have happened after `other`. Returns `false` if their order is unknown. */
export function follows(call: CallTime, other: CallTime): boolean {
  const distance = distanceInOrder(call, other);
  return distance === undefined ? (call.earliestMs ?? -Infinity) > other.latestMs : distance > 0;
}

/**
 * Returns the time of the later call. If their order is unknown, it returns bounds that are true of whichever was
 * later. Two reports of the same call narrow its bounds, so a repeated report never makes a call appear newer.
 */
export function laterOf(a: CallTime, b: CallTime): CallTime {
  const earliestMs = Math.max(a.earliestMs ?? -Infinity, b.earliestMs ?? -Infinity);
  // If both calls have the same source, the result's `order` keeps the lower of their first positions. Otherwise
  // `first` is `false`, and spreading it adds nothing.
  const first = distanceInOrder(a, b) !== undefined && { first: Math.min(firstPosition(a), firstPosition(b)) };
  const timeOf = ({ latestMs, order }: CallTime): CallTime => ({
    // The order within a source overrides the time bounds, so the other call's `earliestMs` can be after the chosen
    // call's `latestMs`. Limit it, so that the bounds remain a valid interval.
    ...(earliestMs > -Infinity && { earliestMs: Math.min(earliestMs, latestMs) }),
    latestMs,
    ...(order && { order: { ...order, ...first } }),
  });
  if (distanceInOrder(a, b) === 0) return timeOf(a.latestMs < b.latestMs ? a : b);
  if (follows(a, b)) return timeOf(a);
  return timeOf(follows(b, a) ? b : { latestMs: Math.max(a.latestMs, b.latestMs) });
}

/** Returns the span from the first call of both spans to the last. */
export function joinSpans(a: CallSpan, b: CallSpan): CallSpan {
  return { ...laterOf(a, b), firstMs: Math.min(a.firstMs, b.firstMs) };
}

/** Returns a span that contains only the last call of the given span. */
export function lastOfSpan({ order, ...bounds }: CallSpan): CallSpan {
  return {
    ...bounds,
    firstMs: bounds.latestMs,
    ...(order && { order: { source: order.source, position: order.position } }),
  };
}

/**
 * Returns whether one of the joined `calls` came before `other` in the same source, while the time of `other` is so
 * uncertain that the two may be more than `ms` apart.
 */
export function mayLongPrecede(calls: CallTime, other: CallTime, ms: number): boolean {
  const isVague = other.latestMs - (other.earliestMs ?? -Infinity) > ms;
  return (
    isVague &&
    other.order !== undefined &&
    calls.order?.source === other.order.source &&
    firstPosition(calls) < other.order.position
  );
}

/**
 * Returns the last call of each source, newest first. If there are more than `most`, the oldest are merged into one.
 */
export function lastOfEachSource(calls: readonly CallTime[], most: number = Infinity): CallTime[] {
  const last = [...Map.groupBy(calls, ({ order }) => order?.source).values()]
    .map((same) => same.reduce(laterOf))
    .sort((a, b) => b.latestMs - a.latestMs);
  return last.length <= most ? last : [...last.slice(0, most - 1), last.slice(most - 1).reduce(laterOf)];
}

/** Returns the span of one call that this process sees itself. It is rounded outward, because reports use integers. */
export function seenAt(nowMs: number, order: NonNullable<CallTime['order']>): CallSpan {
  return { earliestMs: Math.floor(nowMs), latestMs: Math.ceil(nowMs), firstMs: Math.ceil(nowMs), order };
}

/**
 * Converts a span from the sender's clock to the receiver's, and widens it to allow for drift. The result has no
 * `earliestMs` if there is no lower bound, or if the bounds contradict each other.
 */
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

/** Returns the span with its times relative to `nowMs`, for a receiver that does not know this process's clock. */
export function relativeTo(nowMs: number, span: CallSpan): CallSpan {
  const readings = { senderMs: nowMs, receiverMs: 0 };
  return convertSpan(span, { atLeast: readings, atMost: readings });
}

/** The largest accepted clock reading. It is far below the largest exact integer, so that sums stay exact. */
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

/**
 * Returns how many positions the first call comes after the second, or `undefined` unless they have the same source.
 */
function distanceInOrder({ order: a }: CallTime, { order: b }: CallTime): number | undefined {
  return a !== undefined && a.source === b?.source ? a.position - b.position : undefined;
}
