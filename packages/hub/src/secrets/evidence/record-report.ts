/**
 * Turns a heartbeat into the host's stored report (see `host-reports.ts`), which describes the agent's listener, its
 * token files, its services and their callers. Rotations use these reports as evidence for which versions a host
 * accepts and which versions its programs have loaded.
 */

import { dateRefusal, isHealthCheck } from '@rollcall/core/internal/phase-evidence';
import type { WrapperNotes } from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import { classifyAssignment, copyGap, mayHaveReverted, possiblyAccepted } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { copyStoreReport, type HeartbeatBody, type ProbeReport } from '@rollcall/protocol';
import type { AuthenticatedHost } from '../../access/authentication/authenticate.ts';
import { filterBySecret, findBySecret } from '../../database/by-secret.ts';
import { isBehind } from '../../fleet/hosts/follow-instance.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { type HostTrust, nullIfNever } from '../../fleet/registry/host-entry.ts';
import type { Caches, Using } from '../../hub.ts';
import { assignmentOf, hasToken } from '../assignments/assignment-entries.ts';
import { keepReturned, reportsAhead } from '../assignments/hosts-ahead.ts';
import { versionIn } from '../assignments/value-digests.ts';
import { MASTER } from '../versions/secrets.ts';
import { versionsOnHost } from '../versions/unconfirmed-hosts.ts';
import {
  type AheadReport,
  emptyReport,
  type HostReport,
  type ReportedService,
  type TokenFileReport,
} from './host-reports.ts';
import { recordPause } from './record-pauses.ts';
import { recordPods } from './record-pods.ts';
import { recordPrograms, recordReencrypters, withPrograms } from './record-programs.ts';
import { listUsage, recordUsage } from './record-usage.ts';
import { withReloadTime } from './restart-wait.ts';

/**
 * Stores the report in a heartbeat, and records the uses that it counts. Each report is a full snapshot that replaces
 * the previous one. Some facts are carried over, such as services that disappeared during a rotation.
 */
export async function recordReport(hub: Using<'evidence'>, heartbeat: ReceivedHeartbeat): Promise<void> {
  const { sender, body } = heartbeat;
  if (typeof body.pods === 'object') await recordPods(hub, heartbeat);
  const { entry } = sender;
  const { id, incarnation } = entry;
  const last = hub.reports.of(id, incarnation);
  const ahead = keepReturned(findAhead(sender, body), last);
  // Fast path: most hosts have nothing to report.
  const hadNothing = (hub.reports.last(id)?.report ?? emptyReport) === emptyReport;
  const isStillEmpty = hadNothing && isEmpty(body) && !body.seesUnits && ahead === undefined;
  if (isStillEmpty && !hub.reports.isDamaged(id)) return;
  const services = followServices(hub, entry, last.services, heartbeat);
  // The time of the previous heartbeat is unknown if another replica (the host's witness) received it, or if this
  // replica has not seen the host yet, as after a crash. Not every heartbeat's time is stored, so use the current time
  // then.
  const previousAt =
    entry.witness === null && entry.seenMonotonic !== null ? nullIfNever(entry.lastSeenAt) : heartbeat.time.nowMs;
  const before = {
    ...withoutListener(last, previousAt),
    services,
    ...(ahead && { ahead }),
    ...keptPods(last, body),
    ...(body.seesUnits && { seesUnits: true as const }),
    ...(body.connectedUnits && { connectedUnits: body.connectedUnits }),
  };
  if (isEmpty(body)) {
    await hub.reports.write(id, incarnation, before);
    return;
  }
  const isClosed = body.listener?.open === false;
  recordUsage(hub, heartbeat, listUsage(id, body, services));
  const problems = new Map(body.services?.map(({ name, problem }) => [name, problem]));
  const programs = recordPrograms(hub, heartbeat, last.tokenFiles);
  const epochs = findReusableRevisions(entry, body);
  const lastProbes = new Map(Object.entries(last.probes));
  const report: HostReport = {
    ...before,
    ...findOpenLoginTests(body),
    ...(epochs.length > 0 && { epochs }),
    ...(body.listener === undefined ? {} : { listener: isClosed ? 'closed' : 'open', hadListenerUntilMs: null }),
    probes: Object.fromEntries(
      (body.probes ?? []).map((probe) => [
        probe.secret,
        dateRefusal(toProbe(probe), lastProbes.get(probe.secret), heartbeat.time.nowMs),
      ]),
    ),
    tokenFiles: (body.tokenFiles ?? []).map((file) => {
      const rotation = hub.secrets.rotation(file.secret);
      const reported = toFileReport(hub, sender, withSocketProblem(file, problems.get(file.name)));
      return {
        ...withReloadTime(withPrograms(reported, programs.get(file)), last.tokenFiles, rotation, heartbeat.time.nowMs),
        ...recordReencrypters(file, last.tokenFiles),
        ...recordPause(rotation, file, last.tokenFiles),
      };
    }),
    refused: body.refused.map(({ secret, reason }) => ({ secret, reason, revision: dueRevision(entry, secret) })),
  };
  const mayAccept = followAccepted(hub, entry, body, report);
  await hub.reports.write(id, incarnation, mayAccept.length === 0 ? report : { ...report, mayAccept });
}

/**
 * Records only that a host is ahead of the hub (it reports a later assignment than the hub knows), for a host that
 * authenticated without its certificate. A restore may have lost that certificate. The claim can delay a rotation but
 * never advance one, and it is added to the last report instead of replacing it.
 */
export async function recordAhead(hub: Using<'evidence'>, { sender, body }: ReceivedHeartbeat): Promise<void> {
  const { entry, version } = sender;
  // Require a token derived from the master key, so that the claim lapses when that key version is retired. Do not
  // write over a damaged report, because that would hide the damage.
  if (version === null || isBehind(entry, version) || hub.reports.isDamaged(entry.id)) return;
  const known = reportsAhead(hub, entry).map(({ lostVersions: _lost, standing: _standing, ...report }) => report);
  const added = findAhead(sender, body)?.filter(({ secret }) => findBySecret(known, secret) === undefined);
  if (added === undefined || added.length === 0) return;
  const last = hub.reports.of(entry.id, entry.incarnation);
  await hub.reports.write(entry.id, entry.incarnation, { ...last, ahead: [...known, ...added] });
}

/**
 * Returns, for each shared token, the versions that the host's listener or programs may still accept. Call it before
 * the new report is stored, because the result builds on the previous report.
 */
function followAccepted(hub: Using<'evidence'>, entry: HostTrust, { held }: HeartbeatBody, report: HostReport) {
  return entry.assignments.flatMap((assignment) => {
    const { secret, wanted } = assignment;
    const files = filterBySecret(report.tokenFiles, secret);
    const hasListenerOrFiles = report.listener !== null || files.length > 0;
    if (secret === MASTER || !hasListenerOrFiles) return [];
    const recorded = versionsOnHost(hub, entry, assignment);
    if (wanted === undefined) return [{ secret, versions: recorded }];
    // The hub cannot tell which earlier versions a reverted host has, so it assumes the newest withdrawn one.
    const isReverted = mayHaveReverted(
      wanted,
      held[secret],
      files.map(({ problem }) => problem),
    );
    const withdrawn = hub.secrets
      .versions(secret)
      .flatMap(({ version }) => (wanted.accept.includes(version) ? [] : version));
    const before = isReverted && withdrawn.length > 0 ? [...recorded, Math.max(...withdrawn)] : recorded;
    const reloadedRevisions = files.map(({ problem, reloadedRevision }) =>
      isDrop(wanted) && problem === 'token_file_dropped' ? wanted.revision : reloadedRevision,
    );
    const probes = filterBySecret(report.services, secret).flatMap(({ probe }) => probe ?? []);
    return [{ secret, versions: possiblyAccepted(before, wanted, { held: held[secret], reloadedRevisions, probes }) }];
  });
}

/**
 * Returns the epoch of each reported revision whose number the hub may use for another assignment, as after a restore.
 * Probes and reloads report only a revision number, and must not count for that other assignment.
 */
function findReusableRevisions({ assignments }: HostTrust, body: HeartbeatBody): NonNullable<HostReport['epochs']> {
  return assignments.flatMap(({ secret, wanted }) => {
    const held = body.held[secret];
    if (secret === MASTER || held === undefined || wanted === undefined || held.revision < wanted.revision) return [];
    return held.revision === wanted.revision && held.epoch === wanted.epoch ? [] : [{ secret, epoch: held.epoch }];
  });
}

/** Returns the shared tokens for which the host reports a later assignment than the hub's, or `undefined` if none. */
function findAhead(
  { entry, version: master, authMethod }: AuthenticatedHost,
  body: HeartbeatBody,
): HostReport['ahead'] {
  let ahead: AheadReport[] | undefined;
  for (const { secret, wanted } of entry.assignments) {
    const held = body.held[secret];
    if (secret === MASTER || held === undefined || wanted === undefined) continue;
    if (classifyAssignment(held, wanted) !== 'ahead') continue;
    const {
      version = null,
      digest = null,
      alsoAccepts,
    } = filterBySecret(body.tokenFiles ?? [], secret).find((file) => file.state === 'reloaded') ?? {};
    const also = alsoAccepts && { alsoAccepts: { version: alsoAccepts.version, digest: alsoAccepts.digest } };
    const file = version === null || digest === null ? {} : { file: { version, digest, ...also } };
    const sender = { verified: authMethod === 'mtls', ...(master === null ? {} : { master }) };
    ahead ??= [];
    ahead.push({ secret, epoch: held.epoch, revision: held.revision, ...sender, ...file });
  }
  return ahead;
}

function keptPods({ pods }: HostReport, body: HeartbeatBody): Pick<HostReport, 'pods'> {
  return pods === undefined || body.pods === undefined ? {} : { pods };
}

function isEmpty({ listener, tokens, probes, tokenFiles, services, refused }: HeartbeatBody): boolean {
  return (listener ?? tokens ?? probes ?? tokenFiles ?? services) === undefined && refused.length === 0;
}

/**
 * Returns the reported services, plus any that disappeared during a running rotation and may still use the old version.
 * They are ordered by first report, so a flood of new names cannot displace an existing service.
 */
function followServices(
  { secrets }: Caches,
  entry: HostTrust,
  before: readonly ReportedService[],
  { body: { services: reported = [] }, time }: ReceivedHeartbeat,
): readonly ReportedService[] {
  if (before.length === 0 && reported.length === 0) return before;
  const isRotating = (secret: string) => secrets.retiring(secret) !== null || secrets.unreadable().includes(secret);
  const services = new Map<string, ReportedService>();
  for (const service of before) {
    if (isRotating(service.secret)) services.set(`${service.secret} ${service.name}`, { ...service, isGone: true });
  }
  const lastProbes = new Map(before.map((one) => [`${one.secret} ${one.name}`, one.probe ?? one.lastRefusal]));
  for (const {
    name,
    secret,
    probe,
    problem = null,
    usage,
    gaps,
    innerVersion,
    wrapper,
    check,
    setCommand,
  } of reported) {
    if (!hasToken(entry, secret)) continue;
    const reportsUsage = usage !== null;
    // A health check passes whatever the value is, so it proves nothing about any version. That it also passes with a
    // random value is no fault of the server.
    const answers =
      probe && isHealthCheck({ check }) ? { ...probe, accepts: [], refuses: [], randomRefused: true } : probe;
    const probed = followProbe(answers, lastProbes.get(`${secret} ${name}`), time.nowMs);
    const service = {
      name,
      secret,
      ...probed,
      problem,
      reportsUsage,
      isGone: false,
      ...(wrapper && { wrapper: copyNotes(wrapper) }),
      ...(check !== undefined && { check }),
      ...(setCommand && {
        setCommand: { revision: setCommand.revision, state: setCommand.state, cause: setCommand.cause },
      }),
    };
    const inner = innerVersion === undefined ? {} : { innerVersion };
    services.set(`${secret} ${name}`, { ...service, ...inner, ...(gaps && { gaps: gaps.map(copyGap) }) });
  }
  // The limit leaves room to replace every service once. A host that changes the names in each report cannot exceed it.
  const room = Math.max(limits.servicesPerHost, before.length, 2 * reported.length);
  return [...services.values()].slice(0, room);
}

/** Drops the fields that this release does not know. */
function copyNotes({ refusesOthers, hasOtherLogins, signsJwts }: WrapperNotes): WrapperNotes {
  return {
    ...(refusesOthers && { refusesOthers }),
    ...(hasOtherLogins && { hasOtherLogins }),
    ...(signsJwts && { signsJwts }),
  };
}

function followProbe(
  probe: ProbeReport | null,
  last: ReportedService['lastRefusal'],
  nowMs: number,
): Pick<ReportedService, 'probe' | 'lastRefusal'> {
  if (probe !== null) return { probe: dateRefusal(toProbe(probe), last, nowMs) };
  return last?.refusedAtMs === undefined ? { probe } : { probe, lastRefusal: last };
}

function toProbe({ revision, accepts, refuses, randomRefused }: ProbeReport): HostReport['probes'][string] {
  return { revision, accepts, refuses, randomRefused };
}

/** If the previous report included a listener, records that it existed until the previous heartbeat. */
function withoutListener(before: HostReport, lastSeenAt: number | null): HostReport {
  const hadListenerUntilMs = before.listener === null ? before.hadListenerUntilMs : lastSeenAt;
  return hadListenerUntilMs === null ? emptyReport : { ...emptyReport, hadListenerUntilMs };
}

type ReportedFile = NonNullable<HeartbeatBody['tokenFiles']>[number];

/**
 * Reports a service's lost port or unsafe socket as a problem of its token file. The problem then raises an alert, and
 * prevents callers from switching to a new token.
 */
function withSocketProblem(file: ReportedFile, problem: string | undefined): ReportedFile {
  return problem === 'check_port_not_held' || problem === 'socket_directory_unsafe' ? { ...file, problem } : file;
}

function toFileReport(hub: Caches, sender: AuthenticatedHost, file: ReportedFile): TokenFileReport {
  const { secret, name, state, problem, revision, digest, checksTokens, restartsAtSwitch, gaps, store, cause } = file;
  // A file with the right version does not count before its programs have reloaded it.
  const isInForce = state === 'reloaded' && problem === undefined;
  const stoppedUnits = (file.programs ?? []).flatMap((one) => (one.state === 'stopped' && file.inPlace ? one.id : []));
  return {
    secret,
    name,
    problem: problem ?? (isInForce ? null : state),
    reloadedRevision: isInForce ? revision : null,
    holds: isInForce ? versionIn(hub, sender, secret, digest, hub.secrets.accepts(secret)) : null,
    ...(checksTokens !== undefined && { checksTokens }),
    ...(restartsAtSwitch !== undefined && { restartsAtSwitch }),
    ...(file.hasList !== undefined && { hasList: file.hasList }),
    ...(file.inPlace && { inPlace: true }),
    ...(file.path && { path: file.path }),
    ...(file.reads && { reads: file.reads }),
    ...(file.hasSecondary && { hasSecondary: true }),
    ...(file.onlySigns && { onlySigns: true }),
    ...(stoppedUnits.length > 0 && { stoppedUnits }),
    ...(file.skipsTurns && { skipsTurns: true }),
    ...(cause && { cause }),
    ...(store && { store: copyStoreReport(store) }),
    ...(gaps && { gaps: gaps.map(copyGap) }),
  };
}

function findOpenLoginTests(body: HeartbeatBody): Pick<HostReport, 'logins'> {
  const logins = (body.logins ?? [])
    .filter(({ result }) => ['pending', 'refused', 'untestable'].includes(result))
    .map(({ secret, version, result, cause = result }) => ({
      secret,
      version,
      ...(result === 'refused' && { refusal: cause }),
      ...(result === 'untestable' && { untested: cause }),
    }));
  return logins.length === 0 ? {} : { logins };
}

function dueRevision(entry: HostTrust, secret: string): number | null {
  return assignmentOf(entry, secret)?.wanted?.revision ?? null;
}
