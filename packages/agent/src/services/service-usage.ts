/** The counts of one service, and the two ways to tell the hub that uses are missing: a new session, or a new counter. */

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
const MOST_PODS = 100_000;

export interface ServiceUsage {
  readonly counters: TokenCounters;
  /** Counts requests whose `time` is on the monotonic clock. */
  note(token: AcceptedToken, caller: Omit<SeenCaller, 'atMs'>, time: CallSpan, count: number): void;
  /** Notes a period in which requests may have gone unrecorded. */
  interrupt(): void;
  /** Notes a request that cannot be counted. The quiet window restarts, and the gap says why for a while. */
  lose(gap: CoverageGap): void;
  gaps(): readonly CoverageGap[];
  /** `undefined` while this host does not have the token. */
  report(room: number): TokenReport | undefined;
  /** Only the final state has the unreported callers. After a crash, the hub may have received them already. */
  encode(isFinal: boolean): JsonObject;
}

interface UsageOptions {
  readonly service: string;
  readonly before: KeptService | undefined;
  readonly isWhole: boolean;
  readonly hasLog: boolean;
}

export function createServiceUsage(
  ports: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  { service, before, isWhole, hasLog }: UsageOptions,
): ServiceUsage {
  const { clock, random } = ports;
  // Only an access log records the uses while the agent is down, and can be read again after a crash.
  const isResumed = hasLog && before?.log !== undefined;
  const counters = continueTokenCounters(ports, isWhole || isResumed ? before?.counters : undefined, {
    // The hub compares who sends which version, so it needs the callers of every version.
    isNamed: () => true,
    about: { service },
  });
  const newSession = () => encodeBase64url(random(SESSION_BYTES));
  // Wrapped pods keep their uses meanwhile. The session ends as soon as one of them is missed.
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

/** More calls than a service can get between two reports, and low enough to keep sums exact. */
const MAX_USES = 1_000_000_000;

const longText = decode.text(limits.headerBytes);
const shortText = decode.text(limits.userAgentCharacters);

const reportedUse = decode.object({
  version: decode.integer(),
  /** Address of the caller. */
  source: longText,
  userAgent: longText,
  count: decode.where(decode.integer(), (count) => count <= MAX_USES),
  /** The first and the last of these requests, on the clock of the report. */
  firstUs: decode.ifValid(decode.integer(0)),
  lastUs: decode.ifValid(decode.integer(0)),
});

export interface UsageReport {
  readonly uses: readonly ReturnType<typeof reportedUse>[];
  /** The sender refuses no token that has been in the file for this long. `Infinity` unless the report states that. */
  readonly rereadMs: number;
  readonly clock: ReportClock | undefined;
}

/** Reads the body of `POST /v1/usage`. Throws `malformed_json`. */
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

export type KeptService = ReturnType<typeof keptService>;
const keptService = decode.object({
  session: decode.optional(decode.map(decode.bytes(SESSION_BYTES), encodeBase64url)),
  nonce: decode.optional(decode.map(decode.bytes(NONCE_BYTES), encodeBase64url)),
  counters: decode.unchecked,
  log: decode.optional(decode.object({ file: shortText, offset: decode.integer(0), mark: shortText })),
  /** The access log was truncated during the running rotation. */
  wasTruncated: decode.flag,
  /** A part of the log was gone before the agent could read it, during the running rotation. */
  wasLost: decode.flag,
  /** The versions that may have authenticated the proxy's open connections. */
  connected: decode.listOrEmpty(decode.integer(), limits.countedVersions),
  pods: decode.listOrEmpty(decode.object({ key: longText, run: longText, until: decode.integer(0) }), MOST_PODS),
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
