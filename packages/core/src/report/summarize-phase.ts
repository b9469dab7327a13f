/** Condenses the hub's view at the end of a phase for the audit log. The hub forgets that view when the rotation ends. */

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
  /** Only shared tokens have these. */
  readonly participants?: readonly Participant[];
  readonly issuer?: TestingIssuer | undefined;
}

/** What the hub knows besides its view of the rotation. */
export interface PhaseContext {
  readonly departed: Group;
  /** Of the whole fleet. */
  readonly activeHosts: readonly string[];
  /** `null` for a key, which has no callers. */
  readonly quietWindowMs: number | null;
}

const MAX_CALLERS = 20;

type Entry<Row> = Omit<Row, keyof Group> & { readonly who: string };

interface Answer extends Omit<Entry<RefusalRow>, 'firstAt' | 'lastAt'> {
  readonly at: string | null;
}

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

/** The decisions of operators come first, so that the limit cuts them last. */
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
  // A deadline and an issuer's new value end their phase while the view still waits for them.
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

/** Other places quote the error of a store, an issuer or a command. Nothing could remove a secret from the log again. */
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

/** One row for each verifier. In a large fleet, one row for the instances of a service that gave the same answer. */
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

function answerOf(rotation: Rotation, { id: who, probe, probedBy }: Participant): Answer {
  const version = retiringVersion(rotation);
  const testedBy = probedBy === 'hub' ? 'hub' : 'agent';
  // A service that refuses every token may only be broken.
  if (probe?.randomRefused && probe.refuses.includes(version) && probe.accepts.includes(stayingVersion(rotation)))
    return { who, testedBy, result: 'refused', at: toTime(probe.refusedAtMs) };
  return { who, testedBy, result: probe?.accepts.includes(version) ? 'accepted' : 'unknown', at: null };
}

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

function summarizeSearch(
  rotation: Rotation,
  participants: readonly Participant[],
  activeHosts: readonly string[],
): Search {
  const hosts = participants.filter((one) => one.kind === 'host' && !one.isReleased && !isEvicted(one));
  const counts = ({ askedAtMs, gaps }: HostScan): boolean =>
    askedAtMs >= rotation.phaseStartedAtMs && !gaps?.some(({ code }) => code === 'token_not_held');
  const scans = hosts.flatMap(({ id, scan }) => (scan !== null && counts(scan) ? { ...scan, who: id } : []));
  const searched = new Set(scans.map(({ who }) => who));
  const isIncomplete = (scan: HostScan): boolean =>
    findScanGap(scan) !== null || (scan.more > 0 && scan.moreOf?.includes(retiringVersion(rotation)) !== false);
  // Bounded, because a host can report any number.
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

/** `toJSON` gives `null` for an invalid time. An error here would keep a deadline from taking effect. */
function toTime(ms: number | undefined): string | null {
  return new Date(ms ?? Number.NaN).toJSON();
}
