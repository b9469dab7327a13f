/**
 * The requirements that must be met before a phase of a rotation can end. Each kind of secret builds its table of
 * phases from these. A requirement says which participants it applies to, and returns the blocker for each that does
 * not meet it. The comment on each function states what it requires.
 *
 * A "verifier" checks the token, and a "caller" sends it. The "retiring" version is the old one, and the version that
 * "stays" is the new one; a rollback swaps them. A "probe" tests which versions a verifier accepts.
 */

import { callerKey } from '../evidence/callers.ts';
import { acceptsOneVersion, findCheckFailure, isOfVendor, needsUsage } from '../evidence/checked-services.ts';
import { type Evidence, endOfQuiet, wasQuiet } from '../evidence/evidence.ts';
import { findCopy, findScanGap, scanDueMs } from '../evidence/host-scan.ts';
import { awaitsReaders, readersDueMs } from '../evidence/reader-items.ts';
import { nameFile, type Reason } from '../model/blocker.ts';
import { reasonOf } from '../model/host-reason.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import {
  type HostScan,
  isCatchingUp,
  type Participant,
  type Probe,
  retiringVersion,
  serviceId,
  stayingVersion,
  type TokenFileState,
} from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isHalfOver } from '../model/window.ts';
import type { Requirement, RequirementFactory } from './check-requirements.ts';
import { findRestart, findSlotWait, hasError, isReachingPods, listAwaitedHosts } from './restart-blockers.ts';

/**
 * Requires that every verifier accepts both versions and refuses a random value. A server that accepts only one version
 * at a time must accept either the old or the new one, and a vendor's server must accept the new one.
 */
export function everyVerifierAcceptsBoth(rotation: Rotation, observations?: Observations): Requirement<Participant> {
  const both = everyVerifierProbed(rotation, { accepts: [rotation.from, rotation.to], refuses: [] });
  // For a server that accepts one version, the unverified item `one_version` asks the operator instead. The operator
  // may already have given the server the new version.
  const findMissing = (one: Participant): Reason | null => {
    if (!acceptsOneVersion(one)) return both.findMissing(one);
    // A vendor's server does not get the new version at the switch, so it must accept that version now.
    const version = isOfVendor(one) || one.probe?.accepts.includes(rotation.to) ? rotation.to : rotation.from;
    return everyVerifierProbed(rotation, { accepts: [version], refuses: [] }).findMissing(one);
  };
  return awaitingPods({ ...both, findMissing }, rotation.to, observations);
}

/**
 * Requires that, once a host has the version that stays, each check on it shows that its server accepts that version.
 */
export function everyCheckPassed(rotation: Rotation): Requirement<Participant> {
  const version = stayingVersion(rotation);
  return {
    appliesTo: ({ check, switched, isGone }) =>
      check !== undefined && !isGone && switched === (version === rotation.to),
    findMissing: (service) => {
      const failure = findCheckFailure(service, version);
      return failure && reasonOf(service, failure);
    },
    ifNoneApplies: null,
  };
}

/**
 * Requires that each host's test of the new database login passes, unless the old login fails too. Once half the time
 * to a deadline has passed, a pending test no longer blocks, but a refused login still does.
 */
export function everyHostAdmitted(
  rotation: Rotation,
  _observations: Observations,
  _policy: EvidencePolicy,
  nowMs: number,
): Requirement<Participant> {
  // A deadline disables the old login regardless of the tests, so they must leave hosts time to switch.
  const isLate = isHalfOver(rotation, rotation.terms.deadlineMs, nowMs);
  return {
    appliesTo: ({ kind, loginTest, isReleased }) =>
      loginTest !== undefined && loginTest.untested === undefined && kind === 'host' && !isReleased,
    findMissing: (host) => {
      const place = host.loginTest?.refusal;
      if (place !== undefined) return reasonOf(host, { code: 'new_login_refused', version: rotation.to, place });
      return isLate ? null : reasonOf(host, { code: 'login_test_pending' });
    },
    ifNoneApplies: null,
  };
}

/** Requires that every verifier refuses the retiring version, and accepts the version that stays. */
export function everyVerifierRefusesRetiring(
  rotation: Rotation,
  observations?: Observations,
): Requirement<Participant> {
  const retiring = retiringVersion(rotation);
  const probed = everyVerifierProbed(rotation, { accepts: [stayingVersion(rotation)], refuses: [retiring] });
  return awaitingPods(probed, retiring, observations);
}

/**
 * Wraps a requirement so that, while a service's pods are being updated, a wrong answer about the `changing` version
 * counts as not yet probed, and so needs no fix.
 */
function awaitingPods(
  probed: Requirement<Participant>,
  changing: number,
  observations: Observations | undefined,
): Requirement<Participant> {
  let updating: ReadonlySet<string> | undefined;
  return {
    ...probed,
    findMissing: (participant) => {
      const missing = probed.findMissing(participant);
      if (missing?.version !== changing) return missing;
      updating ??= new Set(
        observations?.participants.flatMap(({ id, tokenFiles }) =>
          (tokenFiles ?? []).filter(isReachingPods).map(({ name }) => serviceId(id, name)),
        ),
      );
      return updating.has(participant.id) ? { code: 'service_not_probed' } : missing;
    },
  };
}

/**
 * Requires that every host that sends the token has been assigned the version that stays, has been seen to use it, and
 * has used no other since. In a switch phase without a deadline, the host's programs must also have restarted.
 */
export function everyCallerSwitched(rotation: Rotation, { participants }: Observations): Requirement<Participant> {
  const version = stayingVersion(rotation);
  // Declared callers send no heartbeats. The next phase finds them by the evidence of verifiers.
  const hasCaller = participants.some(({ sends, kind }) => sends || kind === 'caller');
  let awaitedHosts: ReadonlySet<string> | undefined;
  const isAwaited = (host: string): boolean => {
    awaitedHosts ??= listAwaitedHosts(participants);
    return awaitedHosts.has(host);
  };
  return {
    appliesTo: ({ sends }) => sends,
    findMissing: (participant) => {
      if (participant.unreadable.length > 0) return { code: 'host_data_damaged' };
      if (participant.isReleased) return reasonOf(participant, { code: 'release_unconfirmed' });
      if (participant.sendsOld) return { code: 'switched_back' };
      const isAssigned = participant.switched === (version === rotation.to);
      if (!isAssigned) return reasonOf(participant, { code: 'switch_pending' });
      const restart =
        rotation.phase === 'switch' &&
        rotation.terms.deadlineMs === null &&
        findRestart(rotation, participant, isAwaited);
      if (restart) return reasonOf(participant, restart);
      return participant.provenVersion === version ? null : reasonOf(participant, { code: 'version_unused', version });
    },
    ifNoneApplies: hasCaller ? null : tokenUnassigned(rotation),
  };
}

/** Requires that every known caller has returned from the version of a superseded rotation to the old version. */
export function everyCallerReturned(rotation: Rotation, observations: Observations): Requirement<Participant> {
  return { ...everyCallerSwitched({ ...rotation, phase: 'reverting' }, observations), ifNoneApplies: null };
}

/**
 * Requires that no verifier has seen the retiring version for a whole quiet window, and that all have reported
 * recently. The quiet window is the time for which a version must be unused before it can be disabled.
 */
export function everyVerifierQuiet(
  rotation: Rotation,
  _observations: Observations,
  { quietWindowMs, reportedWithinMs, excused }: EvidencePolicy,
  nowMs: number,
): Requirement<Participant> {
  const version = retiringVersion(rotation);
  return everyVerifier(rotation, (participant) => {
    const { evidence, problem, reportsUsage = true } = participant;
    if (problem !== undefined) return reasonOf(participant, { code: 'service_not_probed', problem });
    if (!needsUsage(participant)) return null;
    if (!reportsUsage) return reasonOfSilence(participant, 'usage_unreported');
    // The count is missing, outdated or incomplete. An unknown count must not be treated as zero.
    if (evidence === null || nowMs - evidence.untilMs > reportedWithinMs || participant.gaps?.some(isCatchingUp)) {
      return reasonOf(participant, { code: 'usage_unknown' });
    }
    if (wasQuiet(evidence, quietWindowMs)) return null;
    const until = endOfQuiet(evidence, quietWindowMs);
    const { lastUseMs } = evidence;
    // A check's counter does not identify callers. A request from before this phase can still be counted shortly after
    // the phase starts, so only later counts are reported as uses.
    const isCountedLate =
      participant.check !== undefined && lastUseMs !== null && lastUseMs > rotation.phaseStartedAtMs + reportedWithinMs;
    if (isCountedLate) return { code: 'old_version_counted', version, atMs: lastUseMs, ...until };
    return findOldCaller(participant, evidence, version, until, excused) ?? { code: 'quiet_window', ...until };
  });
}

/**
 * Keeps reporting the last caller of the retiring version while `everyVerifierQuiet` reports a different problem for
 * that verifier, such as an offline host.
 */
export function noCallerAtSilentVerifier(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): Requirement<Participant> {
  const quiet = everyVerifierQuiet(rotation, observations, policy, nowMs);
  return {
    // A service that reports no uses would never clear the blocker.
    appliesTo: (participant) => quiet.appliesTo(participant) && participant.reportsUsage !== false,
    findMissing: (participant) => {
      const { evidence } = participant;
      if (evidence === null || wasQuiet(evidence, policy.quietWindowMs)) return null;
      // The end of the quiet window is unknown until the verifier reports again.
      const caller = findOldCaller(participant, evidence, retiringVersion(rotation), {}, policy.excused);
      if (caller === null) return null;
      const reported = quiet.findMissing(participant);
      return reported === null || reported.code === caller.code ? null : caller;
    },
    ifNoneApplies: null,
  };
}

/**
 * Returns a blocker for the verifier's latest caller of the retiring version, or `null` if there is none. It skips
 * callers that have switched since, and authenticated hosts, which `everyCallerSwitched` reports.
 */
function findOldCaller(
  { kind, callersBehind }: Participant,
  { sources }: Evidence,
  version: number,
  until: Pick<Reason, 'untilMs'>,
  excused: EvidencePolicy['excused'],
): Reason | null {
  // The evaluation that excuses a caller does not cover its requests to agents' listeners, so those still count.
  const isUnresolved = (key: string): boolean =>
    (callersBehind?.has(key) ?? true) && (kind === 'host' || !excused?.has(key));
  const newest = sources.find((source) => source.proven !== true && isUnresolved(callerKey(source)));
  if (newest === undefined) return null;
  const { address, userAgent, atMs } = newest;
  return { code: 'old_version_used', version, address, userAgent, atMs, ...until };
}

/**
 * Requires that every program that reads a token file has been reloaded since the latest assignment. Such a program may
 * verify callers without being probed. It must therefore have both versions before any caller switches, and may lose
 * one only after all have switched.
 */
export function everyTokenFileReloaded(rotation: Rotation): Requirement<Participant> {
  return everyTokenFile({ code: 'token_file_not_reloaded' }, (file) => file.isReloaded || isLeftAlone(rotation, file));
}

/** These problems say nothing about the value in a store. */
const STORE_OUTAGES: ReadonlySet<string | null> = new Set(['store_unreachable', 'store_denied', 'store_refused']);

/** Returns whether the token file is a store in which this phase has nothing to change. */
function isLeftAlone({ phase, terms }: Rotation, { store, problem }: TokenFileState): boolean {
  if (store === undefined || store.listsAccepted) return false;
  if (phase === 'accept') return true;
  // The previous phase has already confirmed the store's value, unless a deadline ended that phase.
  const isProven = (phase === 'disable' || phase === 'withdrawing') && terms.deadlineMs === null;
  return isProven && !store.keepsVersions && STORE_OUTAGES.has(problem);
}

/** Requires that every token file contains the version that stays. */
export function everyTokenFileCurrent(rotation: Rotation): Requirement<Participant> {
  const missing = { code: 'token_file_outdated', version: stayingVersion(rotation) } as const;
  return everyTokenFile(missing, ({ isCurrent }) => isCurrent);
}

/** Requires that every host was searched recently, and has no copy of the retiring version outside its token files. */
export const everyHostSearched: RequirementFactory<Participant> = everyHostSearchedFor((scan) => scan);

/** Like `everyHostSearched`, but only the copies that `select` leaves in a search count. */
export function everyHostSearchedFor(
  select: (scan: HostScan, rotation: Rotation, host: Participant) => HostScan,
): RequirementFactory<Participant> {
  return (rotation, _observations, _policy, nowMs) => {
    const dueMs = scanDueMs(rotation, nowMs);
    return {
      appliesTo: ({ kind, isReleased }) => kind === 'host' && !isReleased,
      findMissing: (host) => {
        const { scan } = host;
        if (scan === null || scan.askedAtMs < dueMs || scan.predatesRestart)
          return reasonOf(host, findFailureBeforeScan(rotation, host) ?? { code: 'scan_pending' });
        return findCopy(rotation, select(scan, rotation, host)) ?? findScanGap(scan);
      },
      ifNoneApplies: null,
    };
  };
}

/** Returns whether the phase restarts the programs of this file, so that a search counts only after that restart. */
export function restartsBeforeScan({ phase }: Rotation, { hasList }: Pick<TokenFileState, 'hasList'>): boolean {
  return phase === 'reverting' || (phase === 'accept' && hasList === true);
}

/** Returns the error of a file that the search waits for. Without a repair, that search would never start. */
function findFailureBeforeScan(rotation: Rotation, { tokenFiles }: Participant): Reason | undefined {
  const failed = tokenFiles?.find((file) => restartsBeforeScan(rotation, file) && !file.isReloaded && hasError(file));
  if (!failed?.problem) return undefined;
  const { problem, cause } = failed;
  return { code: 'token_file_not_reloaded', ...nameFile(failed), problem, ...(cause && { place: cause }) };
}

/**
 * Requires a recent search of every host with systemd, so that unconnected daemons are known before any caller
 * switches. It applies only if `awaitsReaders` is true.
 */
export function everyReaderKnown(rotation: Rotation): Requirement<Participant> {
  return {
    appliesTo: ({ kind, seesUnits, isReleased }) =>
      kind === 'host' && seesUnits === true && !isReleased && awaitsReaders(rotation),
    findMissing: (host) => {
      const { scan } = host;
      if (scan === null || scan.askedAtMs < readersDueMs(rotation)) return reasonOf(host, { code: 'scan_pending' });
      return scan.isComplete ? null : { code: 'scan_timed_out' };
    },
    ifNoneApplies: null,
  };
}

/** Requires `isDone` of every token file. It reports only one file for each host, preferably one with an error. */
function everyTokenFile(missing: Reason, isDone: (tokenFile: TokenFileState) => boolean): Requirement<Participant> {
  return {
    appliesTo: ({ tokenFiles }) => tokenFiles === null || tokenFiles.length > 0,
    findMissing: (participant) => {
      if (participant.tokenFiles === null) return reasonOf(participant, { code: 'report_missing' });
      const behind = participant.tokenFiles.filter((tokenFile) => !isDone(tokenFile));
      const withProblem = behind.filter(({ problem }) => problem !== null);
      const first = withProblem.find(hasError) ?? withProblem[0] ?? behind[0];
      if (first === undefined) return null;
      const wait = findSlotWait(first);
      if (wait !== undefined) return reasonOf(participant, wait);
      const { problem, cause } = first;
      return reasonOf(participant, {
        ...missing,
        ...nameFile(first),
        ...(problem === null ? {} : { problem }),
        ...(cause && { place: cause }),
      });
    },
    // Token files are optional.
    ifNoneApplies: null,
  };
}

/**
 * Requires that every verifier passes `findMissing`. A verifier that is closed, is no longer reported, or has not
 * reported yet blocks without that call. A closed listener may open at any time, and its evidence is outdated.
 */
function everyVerifier(
  rotation: Rotation,
  findMissing: Requirement<Participant>['findMissing'],
): Requirement<Participant> {
  return {
    appliesTo: ({ verifies }) => verifies !== false,
    findMissing: (participant) => {
      if (participant.verifies === null) return reasonOf(participant, { code: 'report_missing' });
      if (participant.isGone === true) return reasonOfSilence(participant, 'service_missing');
      return participant.isClosed ? reasonOf(participant, { code: 'listener_closed' }) : findMissing(participant);
    },
    ifNoneApplies: tokenUnassigned(rotation),
  };
}

/**
 * Returns the blocker for a service that is missing or reports no usage. On a cloned host it returns `host_cloned`
 * instead, because the other two codes suggest an exclusion, which could hide the callers of the original machine.
 */
function reasonOfSilence(service: Participant, code: 'service_missing' | 'usage_unreported'): Reason {
  return reasonOf(service, { code: service.isCloned === true ? 'host_cloned' : code });
}

function everyVerifierProbed(rotation: Rotation, wanted: Omit<Probe, 'randomRefused'>): Requirement<Participant> {
  return everyVerifier(rotation, (participant) => {
    const { kind, problem, probe, probedBy, probeError } = participant;
    if (probe !== null) {
      const wrong = evaluateProbe(probe, wanted);
      const failure = wrong !== null && participant.check !== undefined ? { ...wrong, problem: 'check_failed' } : wrong;
      // A host's own probe is only as recent as its last heartbeat.
      return failure !== null && probedBy === 'itself' ? reasonOf(participant, failure) : failure;
    }
    if (probeError !== undefined) return reasonOf(participant, { code: 'probe_unanswered', problem: probeError });
    if (kind === 'service') {
      return reasonOf(participant, { code: 'service_not_probed', ...(problem === undefined ? {} : { problem }) });
    }
    return reasonOf(participant, { code: kind === 'replica' ? 'hub_not_probed' : 'listener_not_probed' });
  });
}

/** Returns the most serious difference between a probe's result and the wanted result, or `null` if there is none. */
function evaluateProbe(
  { accepts, refuses, randomRefused }: Probe,
  wanted: Omit<Probe, 'randomRefused'>,
): Reason | null {
  if (!randomRefused) return { code: 'any_token_accepted' };
  const rejected = wanted.accepts.find((version) => !accepts.includes(version));
  if (rejected !== undefined) return { code: 'version_rejected', version: rejected };
  const accepted = wanted.refuses.find((version) => !refuses.includes(version));
  return accepted === undefined ? null : { code: 'version_accepted', version: accepted };
}

function tokenUnassigned({ secret, phaseStartedAtMs }: Rotation) {
  return { who: secret, code: 'token_unassigned', sinceMs: phaseStartedAtMs } as const;
}
