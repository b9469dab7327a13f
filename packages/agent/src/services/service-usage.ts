/**
 * Counts how often callers use each version of a shared token at one service (a program on this host that checks the
 * token). Also parses the service's usage reports and its stored state. `service.ts` creates one set of counts per
 * service.
 *
 * The hub disables an old version only after a quiet window, a period in which nobody uses that version. So the hub
 * must learn when uses are missing from the counts. The agent tells it in two ways: a new session id means that
 * requests may have gone unrecorded, and new counter ids mean that a request could not be counted.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import type { CallSpan } from '@rollcall/core/internal/call-time';
import * as decode from '@rollcall/core/internal/decode';
import { type JsonObject, type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { CoverageGap, TokenReport } from '@rollcall/protocol';
import type { AcceptedToken } from '../listener/acceptance.ts';
import { NONCE_BYTES } from '../listener/probe-marks.ts';
import { continueTokenCounters, type SeenCaller, type TokenCounters } from '../listener/token-counters.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { type ReportClock, reportClock } from './date-uses.ts';

const SESSION_BYTES = 16;
const MAX_PODS = 100_000;

export interface ServiceUsage {
  readonly counters: TokenCounters;
  /** Counts `count` requests of one caller with `token`. `time` is on the monotonic clock. */
  note(token: AcceptedToken, caller: Omit<SeenCaller, 'atMs'>, time: CallSpan, count: number): void;
  /** Starts a new session, which tells the hub that requests may have gone unrecorded. */
  interrupt(): void;
  /**
   * Records a request that cannot be counted. Resets the counters, which restarts the quiet window, and lists `gap` as
   * the reason for the next `limits.usageProofMs`.
   */
  lose(gap: CoverageGap): void;
  /** Returns the recent reasons that were passed to `lose`, each with the number of times that it occurred. */
  gaps(): readonly CoverageGap[];
  /**
   * Returns the counts for a heartbeat, with at most `room` caller samples. Returns `undefined` while this host does
   * not have the token.
   */
  report(room: number): TokenReport | undefined;
  /**
   * Serializes the session and the counts for the next run of the agent. Callers that are not yet reported are included
   * only if `isFinal` is true, because after a crash the hub may have received them already.
   */
  encode(isFinal: boolean): JsonObject;
}

interface UsageOptions {
  readonly service: string;
  /** The state that was stored for this service, if any. */
  readonly before: KeptService | undefined;
  /** Whether `before` is complete: no use was counted after it was stored, as after a clean shutdown. */
  readonly isWhole: boolean;
  /** Whether the service is configured with an access log. */
  readonly hasLog: boolean;
}

/**
 * Creates the counts of one service. They continue from `before` if that state is complete, or if it has a position in
 * the access log from which to resume. Otherwise they start at zero. The stored session continues only if an access log
 * or wrapped pods recorded the uses while the agent was down.
 */
export function createServiceUsage(
  ports: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  { service, before, isWhole, hasLog }: UsageOptions,
): ServiceUsage {
  const { clock, random } = ports;
  // Only an access log records the uses while the agent is down, and can be read again after a crash.
  const isResumed = hasLog && before?.log !== undefined;
  const counters = continueTokenCounters(ports, isWhole || isResumed ? before?.counters : undefined, {
    // The hub compares which caller sends which version, so it needs the callers of every version.
    isNamed: () => true,
    about: { service },
  });
  const newSession = () => encodeBase64url(random(SESSION_BYTES));
  // Pods that run the wrapper (`rollcall run`) store their uses while the agent is down. `WrappedPods` starts a new
  // session as soon as it finds one of those pods missing.
  const isKeptByPods = isWhole && (before?.pods.length ?? 0) > 0;
  let session = (isResumed || isKeptByPods ? before?.session : undefined) ?? newSession();
  const losses = new Map<string, { readonly gap: CoverageGap; readonly untilMs: number }>();
  const gaps = () => [...losses.values()].filter(({ untilMs }) => clock.monotonic() < untilMs).map(({ gap }) => gap);

  return {
    counters,
    note(token, caller, time, count) {
      const ageMs = Math.max(0, Math.floor(clock.monotonic() - time.latestMs));
      counters.note([token], { ...caller, time, atMs: Math.max(0, clock.now() - ageMs) }, count);
    },
    interrupt() {
      session = newSession();
    },
    lose(gap) {
      const count = 1 + (gaps().find(({ code }) => code === gap.code)?.count ?? 0);
      losses.set(gap.code, { gap: { ...gap, count }, untilMs: clock.monotonic() + limits.usageProofMs });
      counters.restart();
    },
    gaps,
    report(room) {
      const [usage] = counters.reports(room);
      return usage === undefined ? undefined : { ...usage, session };
    },
    encode: (isFinal) => ({ session, counters: counters.encode(isFinal) }),
  };
}

/** The highest count in one entry of a report: above any real traffic between two reports, yet sums stay exact. */
const MAX_USES = 1_000_000_000;

const longText = decode.text(limits.headerBytes);
const shortText = decode.text(limits.userAgentCharacters);

const reportedUse = decode.object({
  version: decode.integer(),
  /** Address of the caller. */
  source: longText,
  userAgent: longText,
  count: decode.where(decode.integer(), (count) => count <= MAX_USES),
  /** The times of the first and the last of these requests, in microseconds on the report's `clock`. */
  firstUs: decode.ifValid(decode.integer(0)),
  lastUs: decode.ifValid(decode.integer(0)),
});

export interface UsageReport {
  readonly uses: readonly ReturnType<typeof reportedUse>[];
  /**
   * The longest time that the sender needs to accept a token after it is written to the token file. `Infinity` if the
   * report states no such limit.
   */
  readonly rereadMs: number;
  readonly clock: ReportClock | undefined;
}

/** Parses the body of `POST /v1/usage`, in which a service reports its callers. Throws `malformed_json`. */
export function parseUsageReport(body: Uint8Array): UsageReport {
  const json = parseJson(body);
  const uses = decode.field('uses', decode.anyList(limits.usesPerReport))(json, 'usage');
  const { rereadMs, clock } = decode.anyObject(json, 'usage');
  return {
    uses: uses.map((use) => reportedUse(use, 'use')),
    clock: decode.ifValid(reportClock)(clock, 'clock'),
    rereadMs: typeof rereadMs === 'number' && rereadMs >= 0 ? rereadMs : Number.POSITIVE_INFINITY,
  };
}

/** The state of one service that the agent stores for its next run. */
export type KeptService = ReturnType<typeof keptService>;
const keptService = decode.object({
  session: decode.optional(decode.map(decode.bytes(SESSION_BYTES), encodeBase64url)),
  /** The random value with which the agent marks its probe requests, so that it can recognize them in the usage. */
  nonce: decode.optional(decode.map(decode.bytes(NONCE_BYTES), encodeBase64url)),
  counters: decode.unchecked,
  /** How far the agent has read the access log. */
  log: decode.optional(decode.object({ file: shortText, offset: decode.integer(0), mark: shortText })),
  /** Whether the access log was truncated during the current rotation. */
  wasTruncated: decode.flag,
  /** Whether a part of the log disappeared before the agent could read it, during the current rotation. */
  wasLost: decode.flag,
  /** The versions that may have authenticated the proxy's open connections. */
  connected: decode.listOrEmpty(decode.integer(), limits.countedVersions),
  /** How far the agent has read the uses of each wrapped pod. Stored only when the service is closed in order. */
  pods: decode.listOrEmpty(decode.object({ key: longText, run: longText, until: decode.integer(0) }), MAX_PODS),
});

/** Parses the state that the previous run stored. Returns `undefined` if it is missing or unreadable. */
export function readKeptService(kept: JsonValue | undefined, log: Log, service: string): KeptService | undefined {
  if (kept === undefined) return undefined;
  try {
    return keptService(kept, 'service');
  } catch (error) {
    log.warn('the agent cannot read the stored usage of a service, so it restarts the counts at zero; check the disk', {
      service,
      cause: causeOf(error),
    });
    return undefined;
  }
}
