/**
 * Turns the reports of an issuer into evidence on the hub, and derives the blockers of a rotation from that evidence.
 *
 * An issuer is the component of one agent that creates and disables the credentials of a database login or an API key.
 * The hub sends it a desired state (`IssuerOrder`), and it reports which versions work and who uses them. Reports
 * contain no timestamps, so the hub dates them by its own clock. The retiring version is the one that the rotation
 * disables, and the staying version is the one that remains in use.
 */

import { limits } from '../../limits.ts';
import { callerKey } from '../../rotation/evidence/callers.ts';
import type { Blocker, Reason } from '../../rotation/model/blocker.ts';
import type { EvidencePolicy } from '../../rotation/model/observations.ts';
import { retiringVersion, stayingVersion } from '../../rotation/model/participant.ts';
import { causeOfReturn, isRunning, type Rotation } from '../../rotation/model/phases.ts';
import { isHalfOver } from '../../rotation/model/window.ts';
import type { DatedCaller, IssuerEvidence } from './dated-report.ts';
import { isNamedTest } from './login-test.ts';
import { type IssuerState, whyNoValue } from './next-version.ts';
import type { IssuerOrder } from './order.ts';
import type { IssuerCaller, IssuerReport } from './report.ts';

export type { DatedCaller, IssuerEvidence };

/** The grace period for a late report. It exceeds the time for applying one desired state if every step times out. */
const SILENT_AFTER_MS = 180_000;
/** How long an issuer may report that a step is waiting before the wait counts as a problem. */
const PATIENCE_MINUTES = 5;
/** The most callers that are listed as blockers with the same code. */
const NAMED_CALLERS = 5;

/** Returns the id under which the issuer on this host appears in blockers and exclusions. */
export function issuerId(host: string): string {
  return `issuer:${host}`;
}

/**
 * Returns the evidence to store for a report, given the previous evidence and the desired state that the report
 * answers. Each use of a version is dated when the hub first learns of it, so its time is never too early. If the
 * report contains no usage, the previous usage is kept.
 */
export function dateReport(
  before: IssuerEvidence | undefined,
  {
    kind,
    accepts,
    refuses,
    problem,
    ageMs,
    usage,
    created,
    obstacle,
    unknown,
    warnings,
    waitsFor,
    original,
  }: IssuerReport,
  { rotation, phase, request, everyMs, check, versions }: IssuerOrder,
  nowMs: number,
): IssuerEvidence {
  const atMs = Math.max(0, nowMs - ageMs);
  const waiting = waitsFor === undefined ? undefined : { cause: waitsFor, sinceMs: before?.waiting?.sinceMs ?? atMs };
  const isStuck = waiting !== undefined && atMs - waiting.sinceMs >= PATIENCE_MINUTES * 60_000;
  const evidence = {
    kind,
    accepts,
    refuses,
    problem:
      problem ??
      (isStuck ? `for over ${PATIENCE_MINUTES} minutes, ${waitsFor}`.slice(0, limits.placeCharacters) : undefined),
    waiting,
    warnings: warnings ?? (kind === before?.kind ? before.warnings : undefined),
    original,
    obstacle,
    unknown,
    checked: check,
    unrefused: versions.flatMap(({ version, goal }) =>
      goal === 'disabled' && !refuses.includes(version) ? version : [],
    ),
    ...dateRefusals(before, { accepts, refuses }, versions, nowMs),
    rotation,
    phase,
    everyMs,
    atMs,
    failedRequest: created === undefined ? request : null,
  };
  if (usage === undefined) return { ...evidence, usage: before?.usage };
  const known = before?.usage?.session === usage.session ? before.usage : undefined;
  // A new session restarts the quiet window, but its list repeats the earlier uses, which must keep their times.
  const useOf = ({ serial, version, address, userAgent }: IssuerCaller): string =>
    [serial, version, address, userAgent].join('\n');
  const times = new Map(before?.usage?.callers.map((caller) => [useOf(caller), caller.atMs]));
  // An issuer older than 0.4 reports the login tests that hosts run as if they were callers.
  const callers = usage.callers
    .filter((caller) => !isNamedTest(caller, { phase, versions }))
    .map((caller) => ({ ...caller, atMs: times.get(useOf(caller)) ?? nowMs }));
  return { ...evidence, usage: { ...usage, callers, sinceMs: known?.sinceMs ?? nowMs, untilMs: atMs } };
}

/**
 * Records when the issuer first reported each version as refused. The time is kept until the version is accepted again,
 * even across reports that could not test it. A refusal that an earlier release stored without a time stays undated.
 */
function dateRefusals(
  before: IssuerEvidence | undefined,
  { accepts, refuses }: Pick<IssuerReport, 'accepts' | 'refuses'>,
  versions: IssuerOrder['versions'],
  nowMs: number,
): Pick<IssuerEvidence, 'refusedAtMs'> {
  const times = versions.flatMap(({ version }) => {
    const isNew = refuses.includes(version) && !before?.refuses.includes(version);
    const atMs = before?.refusedAtMs?.[version] ?? (isNew ? nowMs : undefined);
    return atMs === undefined || accepts.includes(version) ? [] : [[version, atMs] as const];
  });
  return times.length === 0 ? {} : { refusedAtMs: Object.fromEntries(times) };
}

/** Returns whether the issuer has never reported, or its next report is more than 3 minutes overdue. */
export function isSilent(evidence: IssuerEvidence | undefined, nowMs: number): boolean {
  return evidence === undefined || nowMs - evidence.atMs > evidence.everyMs + SILENT_AFTER_MS;
}

/**
 * Returns the blockers that the issuer's evidence implies for the current phase of a running rotation. Excluding the
 * issuer removes them, except in `planned` and `accept`. A deadline does not clear them, because only the issuer can
 * make the old version stop working.
 */
export function findIssuerBlockers(
  rotation: Rotation,
  issuer: IssuerState,
  policy: EvidencePolicy,
  nowMs: number,
): Blocker[] {
  const who = issuerId(issuer.host);
  // Hosts never switch to a version that the issuer has not tested, so an exclusion has no effect in these phases.
  const needsIssuer = rotation.phase === 'planned' || rotation.phase === 'accept';
  const isExclusionEffective = !needsIssuer && rotation.excluded.includes(who);
  if (!isRunning(rotation) || isExclusionEffective) return [];
  const place = issuer.evidence?.problem;
  if (rotation.phase === 'switch' && causeOfReturn(rotation) === who && place !== undefined)
    return [{ who, code: 'issuer_problem', place, sinceMs: rotation.phaseStartedAtMs }];
  return findReasons(rotation, issuer, policy, nowMs).map((reason) => ({
    who,
    sinceMs: rotation.phaseStartedAtMs,
    ...reason,
  }));
}

/**
 * Returns why the phase cannot finish.
 *
 * - `planned` waits for the issuer to create the new value, if that is missing.
 * - `switch` needs nothing from the issuer.
 * - All other phases need a recent report for this phase, in which the staying version works.
 * - `observe` and `reverting` also need a quiet window without uses of the retiring version, and no open connections
 *   with it.
 * - `disable` and `withdrawing` also need the retiring version to be refused, and no open connections with it.
 */
function findReasons(rotation: Rotation, issuer: IssuerState, policy: EvidencePolicy, nowMs: number): Reason[] {
  const { id, phase } = rotation;
  const { evidence } = issuer;
  if (phase === 'switch' || (phase === 'planned' && !rotation.lacksValue)) return [];
  if (evidence === undefined || isSilent(evidence, nowMs)) return [{ code: 'issuer_silent' }];
  if (phase === 'planned') return [whyNoValue(rotation, issuer)];
  if (evidence.rotation !== id || evidence.phase !== phase) return [{ code: 'issuer_report_pending' }];
  // At the deadline, the old version is disabled on every server. Once half of the time has passed, a server that lags
  // behind must therefore no longer keep hosts on the old version.
  if (phase === 'accept' && evidence.waiting !== undefined && isHalfOver(rotation, rotation.terms.deadlineMs, nowMs))
    return [];
  if (evidence.problem !== undefined) return [{ code: 'issuer_problem', place: evidence.problem }];
  if (evidence.waiting !== undefined) return [{ code: 'issuer_report_pending' }];
  const { usage, accepts, kind } = evidence;
  const isRecent = usage !== undefined && Math.abs(nowMs - usage.untilMs) <= policy.reportedWithinMs + evidence.everyMs;
  if (!isRecent || !accepts.includes(stayingVersion(rotation))) return [{ code: 'issuer_report_pending' }];
  if (phase === 'accept') return [];
  const version = retiringVersion(rotation);
  const callers = usage.callers.filter((caller) => caller.version === version);
  const reasonsFor = (code: Reason['code'], list: readonly DatedCaller[]): Reason[] =>
    list.slice(0, NAMED_CALLERS).map(({ address, userAgent, atMs }) => ({ code, version, address, userAgent, atMs }));
  const connected = reasonsFor(
    'old_login_connected',
    callers.filter(({ open }) => open > 0),
  );
  if (phase === 'disable' || phase === 'withdrawing') {
    const valid = findUnrefused(rotation, evidence);
    if (valid === undefined) return connected;
    return [{ code: kind === 'manual' ? 'revoke_by_hand' : 'issuer_report_pending', version: valid }];
  }
  const windowMs = policy.quietWindowMs + usage.delayMs;
  const untilMs = Math.max(rotation.phaseStartedAtMs, usage.sinceMs, ...callers.map(({ atMs }) => atMs)) + windowMs;
  if (connected.length === 0 && usage.untilMs >= untilMs) return [];
  // The first reports of the phase still contain uses from before the hosts switched, which are not worth listing.
  const switchedMs = rotation.phaseStartedAtMs + policy.reportedWithinMs + usage.delayMs;
  const recent = callers
    .filter((caller) => !policy.excused?.has(callerKey({ ...caller, host: null })))
    .filter(({ open, isLatest, atMs }) => open === 0 && atMs + windowMs > nowMs && (isLatest || atMs > switchedMs));
  const reasons = [...connected, ...reasonsFor('old_version_used', recent).map((reason) => ({ ...reason, untilMs }))];
  return reasons.length > 0 ? reasons : [{ code: 'quiet_window', untilMs }];
}

/**
 * Returns a version that must be refused but is not yet, or `undefined` if there is none. After a leak, that covers
 * every disabled version and not only the retiring one, so it includes the version of a superseded rotation.
 */
function findUnrefused(rotation: Rotation, { refuses, unrefused }: IssuerEvidence): number | undefined {
  if (!refuses.includes(retiringVersion(rotation))) return retiringVersion(rotation);
  return rotation.reason === 'leak' ? unrefused?.[0] : undefined;
}
