/** Dates an issuer's reports by the hub's clock, and decides what they leave open in each phase. */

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

/** Longer than the steps of one order take if each runs into its timeout. */
const SILENT_AFTER_MS = 180_000;
/** After this time, a step that only waits is a problem. */
const PATIENCE_MINUTES = 5;
const NAMED_CALLERS = 5;

export function issuerId(host: string): string {
  return `issuer:${host}`;
}

/** A use counts from when the hub learns of it, which is never too early. */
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
  // A new session restarts the quiet window, but its list repeats the earlier uses.
  const useOf = ({ serial, version, address, userAgent }: IssuerCaller): string =>
    [serial, version, address, userAgent].join('\n');
  const times = new Map(before?.usage?.callers.map((caller) => [useOf(caller), caller.atMs]));
  // An issuer before 0.4 takes the tests of hosts for callers.
  const callers = usage.callers
    .filter((caller) => !isNamedTest(caller, { phase, versions }))
    .map((caller) => ({ ...caller, atMs: times.get(useOf(caller)) ?? nowMs }));
  return { ...evidence, usage: { ...usage, callers, sinceMs: known?.sinceMs ?? nowMs, untilMs: atMs } };
}

/** A time outlasts a report that could not test the version. A refusal that an earlier release stored stays undated. */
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

export function isSilent(evidence: IssuerEvidence | undefined, nowMs: number): boolean {
  return evidence === undefined || nowMs - evidence.atMs > evidence.everyMs + SILENT_AFTER_MS;
}

/** No deadline clears these, because only the issuer can make the old version stop working. */
export function findIssuerBlockers(
  rotation: Rotation,
  issuer: IssuerState,
  policy: EvidencePolicy,
  nowMs: number,
): Blocker[] {
  const who = issuerId(issuer.host);
  // Hosts never switch to an untested version.
  const needsIssuer = rotation.phase === 'planned' || rotation.phase === 'accept';
  if (!isRunning(rotation) || (!needsIssuer && rotation.excluded.includes(who))) return [];
  const place = issuer.evidence?.problem;
  if (rotation.phase === 'switch' && causeOfReturn(rotation) === who && place !== undefined)
    return [{ who, code: 'issuer_problem', place, sinceMs: rotation.phaseStartedAtMs }];
  return findReasons(rotation, issuer, policy, nowMs).map((reason) => ({
    who,
    sinceMs: rotation.phaseStartedAtMs,
    ...reason,
  }));
}

function findReasons(rotation: Rotation, issuer: IssuerState, policy: EvidencePolicy, nowMs: number): Reason[] {
  const { id, phase } = rotation;
  const { evidence } = issuer;
  if (phase === 'switch' || (phase === 'planned' && !rotation.lacksValue)) return [];
  if (evidence === undefined || isSilent(evidence, nowMs)) return [{ code: 'issuer_silent' }];
  if (phase === 'planned') return [whyNoValue(rotation, issuer)];
  if (evidence.rotation !== id || evidence.phase !== phase) return [{ code: 'issuer_report_pending' }];
  // The deadline ends the old version at every server, so one that lags must not keep hosts there.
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
  const name = (code: Reason['code'], list: readonly DatedCaller[]): Reason[] =>
    list.slice(0, NAMED_CALLERS).map(({ address, userAgent, atMs }) => ({ code, version, address, userAgent, atMs }));
  const connected = name(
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
  // The first reports of the phase still contain the uses of hosts before they switched.
  const switchedMs = rotation.phaseStartedAtMs + policy.reportedWithinMs + usage.delayMs;
  const recent = callers
    .filter((caller) => !policy.excused?.has(callerKey({ ...caller, host: null })))
    .filter(({ open, isLatest, atMs }) => open === 0 && atMs + windowMs > nowMs && (isLatest || atMs > switchedMs));
  const reasons = [...connected, ...name('old_version_used', recent).map((reason) => ({ ...reason, untilMs }))];
  return reasons.length > 0 ? reasons : [{ code: 'quiet_window', untilMs }];
}

/** A leak includes the version of a superseded rotation. */
function findUnrefused(rotation: Rotation, { refuses, unrefused }: IssuerEvidence): number | undefined {
  if (!refuses.includes(retiringVersion(rotation))) return retiringVersion(rotation);
  return rotation.reason === 'leak' ? unrefused?.[0] : undefined;
}
