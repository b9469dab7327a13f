/**
 * Buffers the callers of one token until the agent has reported them to the hub, which shows operators who still sends
 * which version. There is a list for each token of a verifier, which is a program that checks tokens in incoming
 * requests. The list is bounded and may drop callers. The total counts of uses are kept elsewhere, and lose nothing.
 *
 * This file also selects the callers for a heartbeat, and stores unreported callers across a restart of the agent.
 */

import { type CallSpan, callSpan, convertSpan, joinSpans, relativeTo } from '@rollcall/core/internal/call-time';
import { CallerList } from '@rollcall/core/internal/callers';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject } from '@rollcall/core/json';
import { isHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { keepFairly } from '@rollcall/core/rotation';
import { networkOf, type TokenReport } from '@rollcall/protocol';

/** How many callers of a token remain when the list is pruned. The list can grow to twice this number before that. */
export const CALLERS_PER_TOKEN = 1_000;

export interface SeenCaller {
  readonly atMs: number;
  readonly address: string;
  readonly userAgent: string;
  /** A path from the route table, never the raw path, which the caller controls. */
  readonly route: string;
  readonly declaredHost: string | null;
  /**
   * When the requests occurred, on the monotonic clock. Only services need it, because only they report the callers of
   * both versions.
   */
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

/**
 * Creates an empty list. Requests with the same version, address, declared host, route and user agent are one caller.
 */
export function newCallers(): CallerList<RememberedCaller> {
  return new CallerList({
    keyOf: (one) => `${one.version} ${one.address} ${one.declaredHost} ${one.route} ${one.userAgent}`,
    // Keep the later time, because lines from a rotated log can be newer than those that are read next from the live
    // log.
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

/** Records `count` requests that a caller made with `version`. Truncates a long address or user agent. */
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
 * Returns up to `room` callers with unreported requests for a heartbeat. Callers that were never reported come first,
 * then those that were reported longest ago. Neither frequent callers nor many callers from one network can therefore
 * displace the others.
 */
export function chooseCallers(counters: readonly WithCallers[], room: number): readonly RememberedCaller[] {
  const byPriority = (callers: readonly RememberedCaller[]) =>
    [...callers].sort((a, b) => a.reportedAtMs - b.reportedAtMs || b.atMs - a.atMs);
  const ofEach = counters.flatMap(({ callers }) => {
    const unreported = callers.values().filter(({ isUnreported }) => isUnreported);
    return keepOfEachVersion(byPriority(unreported), limits.useSamplesPerToken);
  });
  return keepOfEachVersion(byPriority(ofEach), room);
}

const ADDRESS_CHARACTERS = 64;

/** Restricts text to ASCII that needs no JSON escapes, so that its size in a heartbeat is predictable. */
function printable(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]|["\\]/g, '?');
}

/** Returns the caller in the format of a heartbeat. Returns the same object until the caller sends another request. */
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

/**
 * Returns up to `room` callers in their original order. The room is shared fairly among versions, and then among
 * networks, so that many callers of the new version do not displace the last callers of the old one.
 */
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

/** How many callers of a token are stored. Small enough for the callers of all services to fit into one state file. */
const STORED_CALLERS = 200;

/**
 * Returns up to `STORED_CALLERS` unreported callers as JSON for the state file. Their `time` is stored relative to the
 * monotonic `nowMs`, because the agent's next run has a different monotonic clock. Without `nowMs`, it is omitted.
 */
export function encodeUnreported({ callers }: WithCallers, nowMs?: number): JsonObject[] {
  const unreported = callers.values().filter(({ isUnreported }) => isUnreported);
  return keepOfEachVersion(unreported, STORED_CALLERS).map(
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

/**
 * Returns the current wall time and machine uptime as JSON, from which `restoreTime` calculates the agent's downtime.
 */
export function encodeMoment(clock: CallerClock): JsonObject {
  return { wallMs: Math.ceil(clock.now()), uptimeMs: Math.ceil(clock.uptime?.() ?? 0) };
}

/** Decodes the result of `encodeMoment`, or returns `undefined` if it is invalid. */
export const storedMoment = decode.ifValid(decode.object({ wallMs: decode.integer(0), uptimeMs: decode.integer(0) }));

/**
 * Converts a stored time to the current monotonic clock. `at` is when it was stored. The agent's downtime counts only
 * as far as both the wall clock and the uptime show it, so that a call never appears older than it is.
 */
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

/** Decodes the result of `encodeUnreported`. */
export const unreportedCallers = decode.listOrEmpty(storedCaller, STORED_CALLERS);
