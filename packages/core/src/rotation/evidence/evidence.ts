/** Evidence from verifiers about a retiring version: whether it is still in use, and by which callers. */
import { limits as bounds } from '../../limits.ts';
import type { Reason } from '../model/blocker.ts';
import { keepFairly } from './keep-fairly.ts';

/** What one verifier saw of one version, and for which period it was recording. All times are by the hub's clock. */
export interface Evidence {
  /** Identifies the recording process. Changes after an unclean shutdown, because uses may have been lost. */
  readonly recorder: string;
  /** Changes when the recorder keeps its count, but may have missed uses. See `noteSession`. */
  readonly session?: string | undefined;
  /** From here to `untilMs`, the recorder missed no use. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The recorder's cumulative count, which may include uses from before this evidence began. */
  readonly count: number;
  /** Since this evidence began. */
  readonly uses: number;
  readonly lastUseMs: number | null;
  /** Newest first; bounded. */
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
  /** `host` was verified. */
  readonly proven?: true;
  readonly atMs: number;
}

export interface SourceLimits {
  readonly most: number;
  /** Groups sources by network, so that one network cannot displace the others. */
  readonly networkOf: (address: string) => string;
}

export function startEvidence(recorder: string, nowMs: number, count = 0): Evidence {
  const nothing = { uses: 0, lastUseMs: null, sources: [], forgottenMs: null };
  return { recorder, fromMs: nowMs, untilMs: nowMs, count, ...nothing };
}

/** The start of the quiet period: the last use by anyone but `excluded` hosts, or the start of recording if later. */
export function quietSinceMs(evidence: Evidence, excluded: readonly string[] = []): number {
  const { fromMs, lastUseMs, sources, forgottenMs } = evidence;
  if (excluded.length === 0) return Math.max(fromMs, lastUseMs ?? fromMs);
  const others = sources.filter(({ host }) => host === null || !excluded.includes(host));
  return Math.max(fromMs, forgottenMs ?? fromMs, ...others.map(({ atMs }) => atMs));
}

/** Whether the hub's own recording misses a part of the time since `sinceMs`. It may start a moment late. */
export function hasGapSince(evidence: Evidence | null, sinceMs: number): boolean {
  return evidence !== null && evidence.fromMs > sinceMs + bounds.freshMinMs;
}

/** False if a time is unreadable. */
export function wasQuiet(evidence: Evidence, windowMs: number, excluded: readonly string[] = []): boolean {
  const sinceMs = quietSinceMs(evidence, excluded);
  if (!Number.isFinite(sinceMs) || !Number.isFinite(windowMs)) return false;
  return evidence.untilMs - sinceMs >= Math.max(windowMs, 0);
}

/** When the quiet window ends if the version is not used again. Empty if a time is unreadable. */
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
 * The verifier reports its cumulative count from time to time. The version was quiet only while one recorder reported
 * the same count. A gap between two reports is not part of the quiet period.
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
  const rose = before.recorder === recorder ? Math.max(0, count - before.count) : count;
  const uses = Math.min(before.uses + rose, Number.MAX_SAFE_INTEGER);
  const lastUseMs = rose > 0 ? nowMs : before.lastUseMs;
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

/** Shifts all times past a short outage, so that the quiet period keeps its length whichever hosts are excluded. */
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
 * Call this before `noteReport`. Uses between two sessions may be lost, and a nightly restart could hide every run of a nightly job.
 * So the quiet period survives a new session only if it already covers half the window: one run of each job that the window is meant
 * to find. `reportedWithinMs` is added because counts arrive late.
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
