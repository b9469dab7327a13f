/**
 * Tracks whether a retiring version is still in use at one verifier (a program that checks the token), and by which
 * callers. The hub may disable the version only after it has been unused for the "quiet window".
 *
 * The "quiet period" is the time since the last use, counting only time during which the verifier was recording. A gap
 * in the recording either does not count toward the period, or restarts it. The functions return new evidence, and do
 * not change their arguments.
 */
import { limits as bounds } from '../../limits.ts';
import type { Reason } from '../model/blocker.ts';
import { keepFairly } from './keep-fairly.ts';

/** What one verifier saw of one version, and for which period it was recording. All times are by the hub's clock. */
export interface Evidence {
  /** Identifies the recording process. Changes after an unclean shutdown, because uses may have been lost. */
  readonly recorder: string;
  /** Changes when the recorder keeps its count, but may have missed uses. See `noteSession`. */
  readonly session?: string | undefined;
  /** The start of the period, up to `untilMs`, in which the recorder has missed no use. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The recorder's cumulative count, which may include uses from before this evidence began. */
  readonly count: number;
  /** The number of uses since this evidence began. */
  readonly uses: number;
  readonly lastUseMs: number | null;
  /** The sources of recent uses, newest first. The length of the list is limited. */
  readonly sources: readonly UseSource[];
  /** The last use by a source that was dropped from the list; `null` if none was dropped. */
  readonly forgottenMs: number | null;
}

/** Where a use came from. */
export interface UseSource {
  readonly address: string;
  readonly userAgent: string;
  readonly route: string;
  /** The claimed or verified host, if any. */
  readonly host: string | null;
  /** Set if `host` was authenticated, and not only claimed. */
  readonly proven?: true;
  readonly atMs: number;
}

export interface SourceLimits {
  readonly most: number;
  /** Groups sources by network, so that one network cannot displace the others. */
  readonly networkOf: (address: string) => string;
}

/** Returns evidence that begins at `nowMs`, without any use. `count` is the recorder's count so far. */
export function startEvidence(recorder: string, nowMs: number, count = 0): Evidence {
  const nothing = { uses: 0, lastUseMs: null, sources: [], forgottenMs: null };
  return { recorder, fromMs: nowMs, untilMs: nowMs, count, ...nothing };
}

/**
 * Returns the start of the quiet period: the last use by anyone except the `excluded` hosts, or the start of the
 * recording if that is later. A use whose source was dropped from the list always counts.
 */
export function quietSinceMs(evidence: Evidence, excluded: readonly string[] = []): number {
  const { fromMs, lastUseMs, sources, forgottenMs } = evidence;
  if (excluded.length === 0) return Math.max(fromMs, lastUseMs ?? fromMs);
  const others = sources.filter(({ host }) => host === null || !excluded.includes(host));
  return Math.max(fromMs, forgottenMs ?? fromMs, ...others.map(({ atMs }) => atMs));
}

/**
 * Returns whether the hub's own recording misses part of the time since `sinceMs`. The recording may start up to
 * `limits.freshMinMs` late. Returns `false` if there is no evidence.
 */
export function hasGapSince(evidence: Evidence | null, sinceMs: number): boolean {
  return evidence !== null && evidence.fromMs > sinceMs + bounds.freshMinMs;
}

/**
 * Returns whether the quiet period has lasted at least `windowMs`. Returns `false` if a time is not a finite number.
 */
export function wasQuiet(evidence: Evidence, windowMs: number, excluded: readonly string[] = []): boolean {
  const sinceMs = quietSinceMs(evidence, excluded);
  if (!Number.isFinite(sinceMs) || !Number.isFinite(windowMs)) return false;
  return evidence.untilMs - sinceMs >= Math.max(windowMs, 0);
}

/** Returns when the quiet window ends if the version is not used again, or `{}` if a time is not a finite number. */
export function endOfQuiet(
  evidence: Evidence,
  windowMs: number,
  excluded: readonly string[] = [],
): Pick<Reason, 'untilMs'> {
  const untilMs = quietSinceMs(evidence, excluded) + windowMs;
  return Number.isFinite(untilMs) ? { untilMs } : {};
}

/** Records a use at a verifier in this process, which sees every use. */
export function noteUse(before: Evidence, source: UseSource, limits: SourceLimits): Evidence {
  const after = { ...before, count: before.count + 1, uses: before.uses + 1 };
  return noteSources({ ...after, untilMs: source.atMs, lastUseMs: source.atMs }, [source], limits);
}

/**
 * Adds sources, newest first, which replace earlier entries for the same source. If the list is then too long, it drops
 * some, and records the time of the latest dropped use in `forgottenMs`.
 */
export function noteSources(before: Evidence, sources: readonly UseSource[], limits: SourceLimits): Evidence {
  if (sources.length === 0) return before;
  const all = [...sources, ...before.sources.filter((old) => !sources.some((source) => isSameSource(source, old)))];
  const kept = keepFairly(all, limits.most, ({ address }) => limits.networkOf(address));
  if (kept.length === all.length) return { ...before, sources: kept };
  // `kept` has the order of `all`.
  let next = 0;
  let forgottenMs = before.forgottenMs ?? 0;
  for (const source of all) {
    if (source === kept[next]) next += 1;
    else forgottenMs = Math.max(forgottenMs, source.atMs);
  }
  return { ...before, sources: kept, forgottenMs };
}

/**
 * Records a verifier's periodic report of its cumulative count. The quiet period continues only if the same recorder
 * reports the same count. Otherwise it restarts. If two reports are more than `reportedWithinMs` apart, the time
 * between them does not count toward the quiet period.
 */
export function noteReport(
  before: Evidence | null,
  { recorder, count }: Pick<Evidence, 'recorder' | 'count'>,
  nowMs: number,
  reportedWithinMs: number,
): Evidence {
  if (before === null) return startEvidence(recorder, nowMs, count);
  const gapMs = nowMs - before.untilMs;
  const isSame = before.recorder === recorder && before.count === count;
  // If a time is in the future or cannot be read, the quiet period starts again.
  if (isSame && gapMs >= 0 && quietSinceMs(before) <= nowMs) {
    return skipGap(before, gapMs > reportedWithinMs ? gapMs : 0, nowMs);
  }
  const newUses = before.recorder === recorder ? Math.max(0, count - before.count) : count;
  const uses = Math.min(before.uses + newUses, Number.MAX_SAFE_INTEGER);
  const lastUseMs = newUses > 0 ? nowMs : before.lastUseMs;
  return { ...before, recorder, count, uses, fromMs: nowMs, untilMs: nowMs, lastUseMs };
}

/** Combines what two replicas know about one verifier. The quiet period never begins earlier than in either. */
export function mergeEvidence(a: Evidence, b: Evidence, limits: SourceLimits): Evidence {
  const later = (x: number | null, y: number | null) => (x === null || y === null ? (x ?? y) : Math.max(x, y));
  const oldestFirst = [...a.sources, ...b.sources].sort((x, y) => x.atMs - y.atMs);
  const sources = [...new Map(oldestFirst.map((source) => [keyOf(source), source])).values()];
  const merged = {
    ...(b.untilMs > a.untilMs ? b : a),
    fromMs: Math.max(a.fromMs, b.fromMs),
    uses: Math.max(a.uses, b.uses),
    lastUseMs: later(a.lastUseMs, b.lastUseMs),
    forgottenMs: later(a.forgottenMs, b.forgottenMs),
    sources: [],
  };
  return noteSources(
    merged,
    sources.sort((x, y) => y.atMs - x.atMs),
    limits,
  );
}

/**
 * Moves all times forward by the length of a short outage, `stopMs`, so that the outage does not count as quiet. The
 * quiet period keeps its length, whichever hosts are excluded.
 */
export function moveOverStop(before: Evidence, stopMs: number, nowMs: number): Evidence {
  const move = (ms: number) => Math.min(ms + stopMs, nowMs);
  const moveIfAny = (ms: number | null) => (ms === null ? null : move(ms));
  return {
    ...before,
    fromMs: move(before.fromMs),
    untilMs: nowMs,
    lastUseMs: moveIfAny(before.lastUseMs),
    sources: before.sources.map((source) => ({ ...source, atMs: move(source.atMs) })),
    forgottenMs: moveIfAny(before.forgottenMs),
  };
}

/** Skips a gap in which uses may have been missed. The quiet period resumes with its previous length. */
export function skipGap(before: Evidence, gapMs: number, nowMs: number): Evidence {
  const quietMs = quietSinceMs(before);
  if (gapMs <= 0 && quietMs <= nowMs) return { ...before, untilMs: nowMs };
  const notLater = (ms: number | null) => (ms === null ? null : Math.min(ms, nowMs));
  return {
    ...before,
    fromMs: Math.min(quietMs + Math.max(0, gapMs), nowMs),
    untilMs: nowMs,
    lastUseMs: notLater(before.lastUseMs),
    sources: before.sources.map((source) => (source.atMs <= nowMs ? source : { ...source, atMs: nowMs })),
    forgottenMs: notLater(before.forgottenMs),
  };
}

/**
 * Records the verifier's current session. Call this before `noteReport`. A new session restarts the quiet period,
 * unless the period already covers half the quiet window plus `reportedWithinMs` (or the whole window, if that is
 * less).
 *
 * Uses between two sessions may be lost, so a nightly restart could hide every run of a nightly job. Half the window is
 * long enough to contain one run of each job that the window is meant to find. `reportedWithinMs` is added because
 * counts arrive late.
 */
export function noteSession(
  before: Evidence,
  session: string | undefined,
  nowMs: number,
  { quietWindowMs, reportedWithinMs }: { readonly quietWindowMs: number; readonly reportedWithinMs: number },
): Evidence {
  const uninterruptedMs = Math.min(quietWindowMs, quietWindowMs / 2 + reportedWithinMs);
  if (before.session === session || wasQuiet(before, uninterruptedMs)) return { ...before, session };
  return { ...before, session, fromMs: nowMs, untilMs: nowMs };
}

/** Avoids `keyOf`, because a rotation compares every heartbeat that uses the old version with all sources. */
function isSameSource(a: UseSource, b: UseSource): boolean {
  return a.host === b.host && a.address === b.address && a.userAgent === b.userAgent && a.route === b.route;
}

function keyOf({ address, userAgent, route, host }: UseSource): string {
  return [host ?? '', address, userAgent, route].join('\n');
}
