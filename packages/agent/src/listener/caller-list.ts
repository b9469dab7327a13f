/** The callers of one token that a verifier remembers for the hub. The list is bounded; the counts of uses are not. */

import { type CallSpan, callSpan, convertSpan, joinSpans, relativeTo } from '@rollcall/core/internal/call-time';
import { CallerList } from '@rollcall/core/internal/callers';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject } from '@rollcall/core/json';
import { isHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { keepFairly } from '@rollcall/core/rotation';
import { networkOf, type TokenReport } from '@rollcall/protocol';

/** How many callers of a token a verifier buffers until it has reported them to the hub. */
export const CALLERS_PER_TOKEN = 1_000;

export interface SeenCaller {
  readonly atMs: number;
  readonly address: string;
  readonly userAgent: string;
  /** A path from the route table, never the raw path, which the caller controls. */
  readonly route: string;
  readonly declaredHost: string | null;
  /** On the monotonic clock. Only services need it, because only they report callers of both versions. */
  readonly time?: CallSpan | undefined;
}

type Sample = TokenReport['samples'][number];

export interface RememberedCaller extends Omit<SeenCaller, 'atMs' | 'time'> {
  readonly version: number;
  atMs: number;
  time: CallSpan | undefined;
  /** Requests not yet reported to the hub. */
  count: number;
  /** Whether the caller has sent a request since it was last reported. */
  isUnreported: boolean;
  /** Time of the last reported use, or 0. */
  reportedAtMs: number;
  /** The latest sample, until the hub has received it. */
  sample?: Sample;
}

export interface WithCallers {
  readonly callers: CallerList<RememberedCaller>;
}

export function newCallers(): CallerList<RememberedCaller> {
  return new CallerList({
    keyOf: (one) => `${one.version} ${one.address} ${one.declaredHost} ${one.route} ${one.userAgent}`,
    // The lines of a rotated log can be newer than those that follow from the live one.
    merge: (known, { atMs, count, time }) =>
      Object.assign(known, {
        atMs: known.isUnreported ? Math.max(known.atMs, atMs) : atMs,
        time: known.isUnreported && known.time && time ? joinSpans(known.time, time) : time,
        count: known.count + count,
        isUnreported: true,
      }),
    capacity: 2 * CALLERS_PER_TOKEN,
    keep: (callers) =>
      keepOfEachVersion(
        callers.toSorted((a, b) => b.atMs - a.atMs),
        CALLERS_PER_TOKEN,
      ),
  });
}

export function remember({ callers }: WithCallers, version: number, seen: SeenCaller, count: number): void {
  const address = seen.address.slice(0, ADDRESS_CHARACTERS);
  const userAgent = seen.userAgent.slice(0, limits.userAgentCharacters);
  const { atMs, route, declaredHost, time } = seen;
  callers.note({
    address,
    userAgent,
    route,
    declaredHost,
    version,
    atMs,
    time,
    count,
    isUnreported: true,
    reportedAtMs: 0,
  });
}

/**
 * Chooses the callers for a heartbeat. Callers that the hub does not know come first, then those that were reported longest ago. So
 * neither frequent callers nor many callers of one network displace the others.
 */
export function chooseCallers(counters: readonly WithCallers[], room: number): readonly RememberedCaller[] {
  const inTurn = (callers: readonly RememberedCaller[]) =>
    [...callers].sort((a, b) => a.reportedAtMs - b.reportedAtMs || b.atMs - a.atMs);
  const ofEach = counters.flatMap(({ callers }) => {
    const news = callers.values().filter(({ isUnreported }) => isUnreported);
    return keepOfEachVersion(inTurn(news), limits.useSamplesPerToken);
  });
  return keepOfEachVersion(inTurn(ofEach), room);
}

const ADDRESS_CHARACTERS = 64;

/** Restricts text to ASCII that needs no JSON escapes, so that its size in a heartbeat is predictable. */
function printable(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]|["\\]/g, '?');
}

/** Returns the same object until the caller sends another request. */
export function sampleOf(caller: RememberedCaller): Sample {
  const { sample, atMs, count } = caller;
  if (sample !== undefined && Date.parse(sample.at) === atMs && (sample.count ?? 1) === count) return sample;
  caller.sample = {
    at: new Date(atMs).toISOString(),
    ...(caller.time && { time: caller.time }),
    address: printable(caller.address),
    userAgent: printable(caller.userAgent),
    route: printable(caller.route.slice(0, limits.routeCharacters)),
    host: caller.declaredHost,
    version: caller.version,
    ...(count === 1 ? {} : { count: Math.min(count, Number.MAX_SAFE_INTEGER) }),
  };
  return caller.sample;
}

/** Versions share the room equally, so that many callers of the new version do not displace the last ones of the old. */
function keepOfEachVersion(callers: readonly RememberedCaller[], room: number): readonly RememberedCaller[] {
  const shares = Map.groupBy(
    keepFairly(callers, room, ({ version }) => String(version)),
    ({ version }) => version,
  );
  const kept = new Set(
    [...shares].flatMap(([version, { length }]) =>
      keepFairly(
        callers.filter((caller) => caller.version === version),
        length,
        ({ address }) => networkOf(address),
      ),
    ),
  );
  return callers.filter((caller) => kept.has(caller));
}

/** Small enough for the callers of all services to fit into one state file. */
const STORED_CALLERS = 200;

/** `nowMs` is monotonic. The next run has another clock, so the stored times count from now. */
export function encodeUnreported({ callers }: WithCallers, nowMs?: number): JsonObject[] {
  const news = callers.values().filter(({ isUnreported }) => isUnreported);
  return keepOfEachVersion(news, STORED_CALLERS).map(
    ({ version, atMs, time, count, address, userAgent, route, declaredHost }) => ({
      version,
      atMs: Math.floor(atMs),
      ...(time && nowMs !== undefined && { time: { ...relativeTo(nowMs, time) } }),
      count: Math.min(count, Number.MAX_SAFE_INTEGER),
      address: printable(address),
      userAgent: printable(userAgent),
      route,
      declaredHost,
    }),
  );
}

export type CallerClock = Pick<Clock, 'now' | 'monotonic' | 'uptime'>;

export function encodeMoment(clock: CallerClock): JsonObject {
  return { wallMs: Math.ceil(clock.now()), uptimeMs: Math.ceil(clock.uptime?.() ?? 0) };
}

export const storedMoment = decode.ifValid(decode.object({ wallMs: decode.integer(0), uptimeMs: decode.integer(0) }));

/** The time for which the agent was down counts only as far as the wall clock and the uptime both show it. */
export function restoreTime(
  stored: CallSpan | undefined,
  at: ReturnType<typeof storedMoment>,
  clock: CallerClock,
): CallSpan {
  const downMs = at === undefined ? 0 : Math.min(clock.now() - at.wallMs, (clock.uptime?.() ?? 0) - at.uptimeMs);
  const atMost = { senderMs: Math.max(0, downMs), receiverMs: clock.monotonic() };
  return convertSpan(stored ?? { latestMs: 0, firstMs: 0 }, { atLeast: undefined, atMost });
}

const storedCaller = decode.object({
  version: decode.integer(),
  atMs: decode.integer(0),
  time: decode.ifValid(callSpan),
  count: decode.integer(),
  address: decode.text(ADDRESS_CHARACTERS),
  userAgent: decode.text(limits.userAgentCharacters),
  route: decode.text(limits.routeCharacters),
  declaredHost: (host) => (isHostId(host) ? host : null),
});

export const unreportedCallers = decode.listOrEmpty(storedCaller, STORED_CALLERS);
