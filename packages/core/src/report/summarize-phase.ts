/**
 * Condenses what the hub knows at the end of a rotation's phase into evidence of a limited size, which the hub writes
 * to the audit log. The hub discards the details when the rotation ends, so reports rely on this summary.
 *
 * The "retiring" version is the one being taken out of use: the old version, or the new one during a rollback. A
 * "verifier" is a program that checks the secret in incoming requests.
 */

import { isHealthCheck } from '../rotation/evidence/checked-services.ts';
import { findScanGap } from '../rotation/evidence/host-scan.ts';
import type { Unverified } from '../rotation/evidence/unverified.ts';
import type { Blocker } from '../rotation/model/blocker.ts';
import {
  type HostScan,
  type Participant,
  retiringVersion,
  stayingVersion,
  type TokenCopy,
} from '../rotation/model/participant.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { isEvicted } from '../rotation/model/registry.ts';
import { listIssuerTests, type TestingIssuer } from '../secret-kinds/issued-login/last-test.ts';
import { nameCopy } from '../units/container-places.ts';
import { describeProblem, fillFacts } from '../wording/problems.ts';
import {
  bounded,
  type CallerRow,
  type FindingRow,
  type Group,
  groupOf,
  type ItemRow,
  joinAlike,
  MAX_ROWS,
  type PhaseEvidence,
  type RefusalRow,
  type Search,
  type Usage,
} from './phase-evidence.ts';

export interface PhaseView {
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
  readonly unverified?: readonly Unverified[];
  /** The hosts, services and callers that use the secret. Present only for shared tokens. */
  readonly participants?: readonly Participant[];
  readonly issuer?: TestingIssuer | undefined;
}

/** What the hub knows besides its view of the rotation. */
export interface PhaseContext {
  readonly departed: Group;
  /** The active hosts of the whole fleet, including those that do not have the secret. */
  readonly activeHosts: readonly string[];
  /** `null` for a key, which has no callers. */
  readonly quietWindowMs: number | null;
}

const MAX_CALLERS = 20;

type Entry<Row> = Omit<Row, keyof Group> & { readonly who: string };

interface Answer extends Omit<Entry<RefusalRow>, 'firstAt' | 'lastAt'> {
  readonly at: string | null;
}

/**
 * Returns the evidence for the phase that is ending. It always lists the remaining blockers and unverified items. If
 * the view has participants, `observe` and `reverting` add the search for copies and the last uses, and `disable` and
 * `withdrawing` add the tests of verifiers.
 */
export function summarizePhase(view: PhaseView, { departed, activeHosts, quietWindowMs }: PhaseContext): PhaseEvidence {
  const { rotation, participants } = view;
  const isProbed = rotation.phase === 'disable' || rotation.phase === 'withdrawing';
  const isSearched = rotation.phase === 'observe' || rotation.phase === 'reverting';
  return {
    version: retiringVersion(rotation),
    items: bounded(listItems(view)),
    refusals: participants && isProbed ? bounded(listRefusals(view)) : null,
    search: participants && isSearched ? summarizeSearch(rotation, participants, activeHosts) : null,
    usage: participants && isSearched && quietWindowMs !== null ? summarizeUsage(participants, quietWindowMs) : null,
    evicted: groupOf(participants?.filter((one) => one.kind === 'host' && isEvicted(one)).map(({ id }) => id) ?? []),
    departed,
  };
}

/**
 * Lists the unverified items and the blockers. Items that operators have accepted come first, so that the size limit
 * drops them last. If there are too many rows, the descriptions are omitted, so that more rows can be merged.
 */
function listItems({ rotation, blockers, unverified = [] }: PhaseView): ItemRow[] {
  const toEntry = (item: Unverified, state: string): Entry<ItemRow> => ({
    who: item.who,
    code: item.code,
    text: describe(item, rotation.secret),
    state,
    by: item.accepted?.by ?? null,
    reason: item.accepted?.reason ?? null,
    at: item.isWarning ? null : toTime(item.accepted?.atMs),
  });
  // A deadline, or the arrival of an issuer's new value, ends the phase while the view still lists the wait for it as a
  // blocker. Leave those out.
  const open = blockers.filter(
    ({ code, who }) => code !== 'deadline_pending' && !(rotation.lacksValue && who.startsWith('issuer:')),
  );
  const entries = [
    ...unverified.map((item) => toEntry(item, stateOf(item))),
    ...open.map((one) => toEntry(withoutOutput(one), 'blocker')),
  ].sort((a, b) => Number(a.at === null) - Number(b.at === null));
  const rows = joinAlike(entries);
  return rows.length <= MAX_ROWS ? rows : joinAlike(entries.map((entry) => ({ ...entry, text: null })));
}

function stateOf({ accepted, isWarning }: Unverified): string {
  if (accepted === undefined) return 'unverified';
  if (isWarning) return 'warned';
  return accepted.inAdvance ? 'accepted_in_advance' : 'accepted';
}

/**
 * Removes a blocker's `place` unless it is a path. In other blockers, that field quotes the error of a store, an issuer
 * or a command, which could contain a secret. A secret could never be removed from the audit log.
 */
function withoutOutput(blocker: Blocker): Blocker {
  const isPath = blocker.code === 'copy_found' || blocker.code === 'path_unreadable';
  return isPath || blocker.place === undefined ? blocker : { ...blocker, place: '…' };
}

function describe(item: Unverified, secret: string): string {
  const problem = { ...item, names: [item.who] };
  const dated = describeProblem(problem, secret)
    .cause.replaceAll('{at}', toTime(item.atMs) ?? 'time unknown')
    .replaceAll('{until}', toTime(item.untilMs) ?? 'an unknown time');
  return fillFacts(dated, problem, secret, item.sinceMs).toWellFormed();
}

/** Returns the services whose check also succeeds with a wrong value, so that no version was tested there. */
export function listHealthOnly({ participants = [] }: PhaseView): string[] {
  return participants.filter((one) => isHealthCheck(one) && !one.isGone && !one.isReleased).map(({ id }) => id);
}

/**
 * Lists whether each verifier refuses the retiring version, with those that do not refuse it first. Above `MAX_ROWS`
 * verifiers, the instances of a service that gave the same answer share one row.
 */
function listRefusals({ rotation, participants = [], issuer }: PhaseView): RefusalRow[] {
  const answers = [
    ...listIssuerTests(rotation, issuer).map(
      ({ refusedAtMs, ...test }): Answer => ({ ...test, testedBy: 'agent', at: toTime(refusedAtMs) }),
    ),
    ...participants.filter((one) => one.verifies || one.hadListener).map((one) => answerOf(rotation, one)),
  ].sort((a, b) => Number(a.result === 'refused') - Number(b.result === 'refused'));
  const nameOf = (who: string) => (answers.length <= MAX_ROWS || who.includes(':') ? who : who.split('/')[1]);
  const groups = Map.groupBy(answers, ({ who, result, testedBy, at }) => [nameOf(who), result, testedBy, !at].join());
  return [...groups.values()].map((members) => {
    const { result, testedBy } = members[0] as Answer;
    const times = members.flatMap(({ at }) => at ?? []).sort();
    const group = groupOf(members.map(({ who }) => who));
    return { ...group, result, testedBy, firstAt: times[0] ?? null, lastAt: times.at(-1) ?? null };
  });
}

/** Returns what a verifier's last probe shows about the retiring version. */
function answerOf(rotation: Rotation, { id: who, probe, probedBy }: Participant): Answer {
  const version = retiringVersion(rotation);
  const testedBy = probedBy === 'hub' ? 'hub' : 'agent';
  // A refusal counts only if the service accepts the other version. One that refuses every token may simply be broken.
  if (probe?.randomRefused && probe.refuses.includes(version) && probe.accepts.includes(stayingVersion(rotation)))
    return { who, testedBy, result: 'refused', at: toTime(probe.refusedAtMs) };
  return { who, testedBy, result: probe?.accepts.includes(version) ? 'accepted' : 'unknown', at: null };
}

/** Returns the time of the last use of the retiring version, and its 20 most recent callers. */
function summarizeUsage(participants: readonly Participant[], quietWindowMs: number): Usage {
  const uses = participants
    .flatMap(({ id, evidence }) => evidence?.sources.map((source) => ({ who: id, source })) ?? [])
    .sort((a, b) => b.source.atMs - a.source.atMs);
  const callers = Map.groupBy(uses, ({ source }) => `${source.address}\n${source.userAgent}`);
  const { rows, omitted } = bounded([...callers.values()], MAX_CALLERS);
  const lastMs = participants.reduce(
    (latest, { evidence }) => Math.max(latest, evidence?.lastUseMs ?? latest),
    uses[0]?.source.atMs ?? Number.NEGATIVE_INFINITY,
  );
  const toRow = (same: typeof uses): CallerRow => {
    const { address = '', userAgent = '', atMs } = same[0]?.source ?? {};
    const verifiers = groupOf(same.map(({ who }) => who));
    return { ...verifiers, address: address.toWellFormed(), userAgent: userAgent.toWellFormed(), lastAt: toTime(atMs) };
  };
  return { quietWindowMs, lastAt: toTime(lastMs), callers: { rows: rows.map(toRow), omitted } };
}

/** Summarizes the hosts' scans. A scan counts only if it was requested in this phase and the host had the token. */
function summarizeSearch(
  rotation: Rotation,
  participants: readonly Participant[],
  activeHosts: readonly string[],
): Search {
  const hosts = participants.filter((one) => one.kind === 'host' && !one.isReleased && !isEvicted(one));
  const isUsable = ({ askedAtMs, gaps }: HostScan): boolean =>
    askedAtMs >= rotation.phaseStartedAtMs && !gaps?.some(({ code }) => code === 'token_not_held');
  const scans = hosts.flatMap(({ id, scan }) => (scan !== null && isUsable(scan) ? { ...scan, who: id } : []));
  const searched = new Set(scans.map(({ who }) => who));
  const isIncomplete = (scan: HostScan): boolean =>
    findScanGap(scan) !== null || (scan.more > 0 && scan.moreOf?.includes(retiringVersion(rotation)) !== false);
  // The sum is capped, because a host can report any number.
  const sum = (read: (scan: HostScan) => number | undefined): number =>
    scans.reduce((total, scan) => Math.min(total + (read(scan) ?? 0), Number.MAX_SAFE_INTEGER), 0);
  const paths = Map.groupBy(
    scans.flatMap(({ covered }) => [...new Set(covered?.paths)]),
    (path) => path,
  );
  const findings = joinAlike(scans.flatMap((scan) => listFindings(rotation, scan.who, scan)));
  const assigned = new Set(hosts.map(({ id }) => id));
  const { off = [], limited = [] } = Object.groupBy(
    scans.filter(({ covered }) => covered?.processScope !== undefined),
    ({ covered }) => (covered?.processScope === 'none' ? 'off' : 'limited'),
  );
  return {
    hosts: hosts.length,
    unsearched: groupOf(hosts.map(({ id }) => id).filter((id) => !searched.has(id))),
    unassigned: activeHosts.filter((id) => !assigned.has(id)).length,
    processesOff: groupOf(off.map(({ who }) => who)),
    processesLimited: groupOf(limited.map(({ who }) => who)),
    incomplete: groupOf(scans.filter(isIncomplete).map(({ who }) => who)),
    undescribed: scans.filter(({ covered }) => covered === undefined).length,
    files: sum(({ covered }) => covered?.files),
    processes: sum(({ covered }) => covered?.processes),
    skipped: sum(({ unread }) => unread),
    paths: bounded([...paths].map(([path, all]) => ({ path, hosts: all.length })).sort((a, b) => b.hosts - a.hosts)),
    findings: bounded(findings.sort((a, b) => Number(a.state === 'gone') - Number(b.state === 'gone'))),
  };
}

function listFindings(
  rotation: Rotation,
  who: string,
  { copies, dismissed = [], gone = [] }: HostScan,
): Entry<FindingRow>[] {
  const version = retiringVersion(rotation);
  const found = ({ place, pid }: Omit<TokenCopy, 'version'>, state: string): Entry<FindingRow> => {
    return { who, place: nameCopy(place, pid !== undefined), state, by: null, reason: null };
  };
  return [
    ...copies.filter((copy) => copy.version === version).map((copy) => found(copy, 'present')),
    ...dismissed
      .filter((one) => (one.version ?? version) === version)
      .map((one) => ({
        ...found(one, one.version === undefined ? 'unsearched' : 'dismissed'),
        by: one.by ?? null,
        reason: one.reason,
      })),
    ...gone
      .filter((copy) => copy.version === version && copy.askedAtMs >= rotation.startedAtMs)
      .map((copy) => found(copy, 'gone')),
  ];
}

/**
 * Returns the time in ISO format, or `null` if it is missing or invalid. It must not throw, because an error here would
 * keep a deadline from taking effect.
 */
function toTime(ms: number | undefined): string | null {
  return new Date(ms ?? Number.NaN).toJSON();
}
