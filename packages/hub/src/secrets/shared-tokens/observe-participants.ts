/**
 * Builds a snapshot of every participant in a shared token: registered hosts, their services, declared callers,
 * verifier URLs and the hub itself. Each snapshot says which versions the participant accepts and sends, and what
 * evidence exists for that. Core derives a rotation's blockers from the snapshots. No participant is omitted because of
 * its status or age (the whole registry guarantee).
 */

import { coverageOf, isHealthCheck, needsUsage } from '@rollcall/core/internal/phase-evidence';
import type { Instance } from '@rollcall/core/internal/restarts';
import { verifierId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { staleAfterMs } from '@rollcall/core/liveness';
import {
  isRunning,
  type Participant,
  type RegisteredHost,
  type Rotation,
  retiringVersion,
  serviceId,
  stayingVersion,
  type TokenFileState,
} from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import type { Db } from '../../database/schema.ts';
import type { HostEntry } from '../../fleet/registry/registry.ts';
import type { Hub, Using } from '../../hub.ts';
import { type AssignmentEntry, assignmentOf } from '../assignments/assignment-entries.ts';
import { isAheadOfRotation, lostSwitchOf } from '../assignments/hosts-ahead.ts';
import { type Membership, readMembership, readMembershipOf } from '../assignments/participants.ts';
import { emptyParticipant } from '../evidence/empty-participant.ts';
import { REPLICA } from '../evidence/evidence.ts';
import type { ReportedService, TokenFileReport } from '../evidence/host-reports.ts';
import { scansCountFromMs } from '../evidence/restart-wait.ts';
import { observeRegistry, refusalOf } from '../master-key/observe-registry.ts';
import { probedPhaseOf, probedRevisionOf, probeOf, probeOfReplica } from '../probes/probe-verifiers.ts';
import { listVerifiers } from '../probes/verifiers.ts';
import { type DismissedCopy, listDismissed, withoutDismissed } from '../scans/dismissed-copies.ts';
import { showUnconnected } from '../scans/unconnected-readers.ts';
import { withLiveEvidence } from './live-evidence.ts';
import { changesOfStore } from './store-changes.ts';

/**
 * Calls `onParticipant` with a snapshot of each participant, and of each former participant that may still send the
 * token. `rotation` is the secret's newest rotation, or `null` if it has none. `callersBehind` contains the keys of the
 * callers whose last request used the retiring version. For `db` and `onParticipant`, see `Registry.visitAll`.
 */
export async function observeParticipants(
  hub: Using<'evidence'>,
  db: Db,
  secret: string,
  rotation: Rotation | null,
  onParticipant: (participant: Participant) => void,
  callersBehind: ReadonlySet<string> = new Set(),
): Promise<void> {
  // After a restore, the trust record may reject the old version. Then no verifier has to accept it.
  const revoked = hub.secrets
    .refused(secret)
    .filter((version) => version === rotation?.from && rotation.phase === 'accept');
  const visit = (participant: Participant) => {
    const { probe } = participant;
    if (probe === null || revoked.length === 0) onParticipant(participant);
    else onParticipant({ ...participant, probe: { ...probe, accepts: [...probe.accepts, ...revoked] } });
  };
  const members = await (hub.registry.only === undefined
    ? readMembership(db, hub.vault, secret)
    : readMembershipOf(db, hub.vault, secret, hub.registry.entries()));
  const dismissed = await listDismissed(db, hub.vault, secret);
  const takesPart = (entry: HostEntry): boolean => members.has(entry.id) || assignmentOf(entry, secret) !== undefined;
  const visitHost = (host: RegisteredHost, entry: HostEntry): void => {
    const held = assignmentOf(entry, secret);
    const revision = lostSwitchOf(hub, entry, rotation) ?? reportedRevisionOf(hub, entry, held);
    const facts = { host, entry, dismissed, held, revision, members };
    const isParticipant = members.has(host.id);
    if (!isParticipant && !mayStillSend(facts)) return;
    const participant = toParticipant(hub, secret, rotation, facts);
    if (!isParticipant) {
      visit(toReleased(participant));
      return;
    }
    visit(participant);
    for (const service of hub.reports.of(host.id, entry.incarnation).services) {
      if (service.secret !== secret) continue;
      const isCloned = hasActiveClone(hub, entry);
      visit(toService(hub, participant, { ...service, callersBehind, isCloned }, rotation, revision));
    }
  };
  await observeRegistry(hub, db, null, [], visitHost, takesPart);
  for (const caller of members.callers) visit(toDeclaredCaller(caller));
  for (const { name } of await listVerifiers(db, hub.vault, secret)) visit(toVerifier(hub, rotation, verifierId(name)));
  // Visit the hub last, to include the requests that it served while the hosts were visited.
  visit(thisReplica(hub, secret, rotation));
}

/** Returns the assigned revision, or `undefined` if there is none or the host's report is about another epoch. */
function reportedRevisionOf(
  { reports }: Using<'evidence'>,
  entry: HostEntry,
  held: AssignmentEntry | undefined,
): number | undefined {
  const wanted = held?.wanted;
  const other = reports.of(entry.id, entry.incarnation).epochs?.find(({ secret }) => secret === held?.secret);
  return other === undefined || other.epoch === wanted?.epoch ? wanted?.revision : undefined;
}

interface HostFacts {
  readonly host: RegisteredHost;
  readonly entry: HostEntry;
  /** The host's assignment of this token, or `undefined` if the host never had the token. */
  readonly held: AssignmentEntry | undefined;
  /** The revision whose probes and reloads count. */
  readonly revision: number | undefined;
  /** Copies of the token that an operator has dismissed, on all hosts. */
  readonly dismissed: readonly DismissedCopy[];
  readonly members: Pick<Membership, 'nameOf'>;
}

function toParticipant(
  hub: Using<'evidence'>,
  secret: string,
  rotation: Rotation | null,
  { host, entry, held, revision, dismissed, members }: HostFacts,
): Participant {
  const assignment = held?.wanted;
  // A host with a damaged row may have a listener, so the phase does not end before the hub has probed it.
  const isReachable = entry.status === 'unreadable' || entry.reachableAt !== null;
  const report = hub.reports.of(host.id, entry.incarnation);
  const scan = hub.scans.of(entry);
  // Before the first proof, a missing report tells nothing about listener and token files.
  const isKnown = (entry.provenVersion !== null || entry.wasSeenByToken) && !hub.reports.isDamaged(host.id);
  const isProven = assignment !== undefined && assignment.ackedRevision === assignment.revision;
  const running = rotation !== null && isRunning(rotation) ? rotation : null;
  const retiring = running === null ? null : retiringVersion(running);
  return withLiveEvidence({
    ...host,
    kind: 'host',
    isAhead: report.ahead !== undefined && isAheadOfRotation(hub, entry, secret, running),
    verifies: isReachable || (isKnown ? report.listener !== null : null),
    hadListener:
      running !== null && (report.listener !== null || (report.hadListenerUntilMs ?? 0) >= running.startedAtMs),
    isClosed: report.listener === 'closed',
    sends: true,
    isReleased: false,
    provenVersion: isProven ? assignment.send : null,
    assignedAtMs: assignment?.issuedAt,
    sendsOld: isSendingOther(hub, held, entry.intervalMs),
    switched: running !== null && assignment?.send === running.to,
    disabled: isProven && assignment.accept.length === 1,
    refusal: refusalOf(hub.reports, entry, assignment),
    unreadable: isDamaged(held) ? [...new Set([...host.unreadable, 'assignment' as const])] : host.unreadable,
    probedBy: isReachable ? 'hub' : 'itself',
    probe: assignment === undefined ? null : probeOf(hub, report, assignment, isReachable, revision ?? null),
    probeError:
      isReachable && assignment !== undefined
        ? hub.probes.problemOf(secret, host.id, probedRevisionOf(assignment))
        : undefined,
    readEvidence: () => (retiring === null ? null : hub.evidence.of(host.id, secret, retiring)),
    tokenFiles: isKnown
      ? report.tokenFiles
          .filter((tokenFile) => tokenFile.secret === secret)
          .map((tokenFile) =>
            toTokenFile(tokenFile, revision, running, hub.restartTurns.findObstacle(entry, tokenFile)),
          )
      : null,
    loginTest: report.logins?.find((test) => test.secret === secret && test.version === running?.to),
    ...(report.seesUnits && { seesUnits: true, namedAs: members.nameOf(entry) }),
    scan:
      scan === undefined
        ? null
        : {
            ...withoutDismissed(scan, host.id, secret, dismissed),
            predatesRestart: scan.id < scansCountFromMs(hub, entry, running),
            ...showUnconnected(
              hub,
              scan,
              { id: host.id, hasService: report.services.some((one) => one.secret === secret && !one.isGone) },
              secret,
              dismissed,
            ),
          },
  });
}

/**
 * Returns whether a copy of the host is still running. The flag `cloned` remains until the host rejoins, but only a
 * running copy causes repeated alerts.
 */
function hasActiveClone({ clock }: Pick<Hub, 'clock'>, { cloneAlertedAt, intervalMs }: HostEntry): boolean {
  return (
    cloneAlertedAt !== null && clock.monotonic() - cloneAlertedAt <= limits.cloneAlertMs + staleAfterMs(intervalMs)
  );
}

/**
 * Returns the snapshot of a service. It inherits the state of its host, whose agent probes it and reports its callers.
 */
function toService(
  hub: Using<'evidence'>,
  { evidence: _ofHost, ...host }: Participant,
  service: ReportedService & { readonly callersBehind: ReadonlySet<string>; readonly isCloned: boolean },
  rotation: Rotation | null,
  revision: number | undefined,
): Participant {
  const { name, secret, probe, problem, reportsUsage, isGone, isCloned, callersBehind } = service;
  const id = serviceId(host.id, name);
  const isFromVendor = service.check !== undefined && hub.secrets.declaration(secret).expiries !== undefined;
  return withLiveEvidence({
    ...host,
    id,
    kind: 'service',
    callersBehind,
    verifies: !isHealthCheck(service),
    hadListener: false,
    isClosed: false,
    isGone,
    isCloned,
    sends: false,
    probedBy: 'itself',
    probe: probe !== null && probe.revision === revision ? probe : null,
    probeError: undefined,
    ...(problem === null ? {} : { problem }),
    ...(needsUsage(service) && { reportsUsage }),
    ...(service.check !== undefined && { check: coverageOf(service.check, isFromVendor) }),
    setCommand:
      service.setCommand && (service.setCommand.revision === revision ? service.setCommand : { state: 'pending' }),
    gaps: service.gaps,
    wrapper: service.wrapper,
    readEvidence: () =>
      rotation !== null && isRunning(rotation) ? hub.evidence.of(id, secret, retiringVersion(rotation)) : null,
    tokenFiles: [],
  });
}

/**
 * Whether a host that is no longer a participant may still send the token: it has not yet sent a heartbeat without it.
 * Evicted and invited hosts cannot send heartbeats.
 */
function mayStillSend({ host, held }: HostFacts): boolean {
  if (held === undefined || host.status === 'evicted' || host.status === 'invited') return false;
  const { wanted } = held;
  return wanted === undefined || (isDrop(wanted) && wanted.ackedRevision !== wanted.revision);
}

function isDamaged(held: AssignmentEntry | undefined): boolean {
  return held !== undefined && held.wanted === undefined;
}

/** Marks a host that is no longer a participant. The rotation waits only for its heartbeat without the token. */
function toReleased(participant: Participant): Participant {
  return { ...participant, isReleased: true, verifies: false, probe: null, provenVersion: null, tokenFiles: [] };
}

function toTokenFile(
  file: TokenFileReport,
  revision: number | undefined,
  running: Rotation | null,
  obstacle: Instance | undefined,
): TokenFileState {
  const { name, problem, holds, reloadedRevision, checksTokens, restartsAtSwitch, gaps, store, cause } = file;
  const isDown =
    (obstacle?.state === 'crashed' || obstacle?.state === 'stopped') &&
    (!obstacle.hasTurn || obstacle.endedAtMs !== undefined);
  return {
    name,
    path: file.path,
    problem,
    cause: cause ?? store?.cause,
    store: store && changesOfStore(store),
    waitsFor: obstacle?.host,
    downService: isDown ? obstacle.service : undefined,
    takesTurns: file.programs !== undefined && file.skipsTurns !== true,
    checksTokens,
    hasList: file.hasList,
    hasSecondary: file.hasSecondary,
    onlySigns: file.onlySigns,
    reencrypters: file.reencrypters,
    programs: file.programs,
    restartsAtSwitch,
    gaps,
    isCurrent: running === null || holds === stayingVersion(running),
    isReloaded: reloadedRevision === revision,
  };
}

/**
 * Returns whether the host sends a different version than its assignment specifies. Two instances of an agent may
 * alternate, so a use of the other version counts for as long as it takes a silent host to become stale.
 */
function isSendingOther({ clock }: Pick<Hub, 'clock'>, held: AssignmentEntry | undefined, intervalMs: number): boolean {
  const other = held?.sentOther ?? null;
  if (other === null) return false;
  return other.isLast || clock.monotonic() - other.monotonicMs <= staleAfterMs(intervalMs);
}

/** Returns the snapshot of a verifier without an agent. The hub probes its URL, but does not learn who calls it. */
function toVerifier({ probes }: Using<'evidence'>, rotation: Rotation | null, id: string): Participant {
  const probe = rotation === null ? null : probes.find(rotation.secret, id, probedPhaseOf(rotation));
  const probeError = rotation === null ? undefined : probes.problemOf(rotation.secret, id, probedPhaseOf(rotation));
  return {
    ...emptyParticipant(id),
    kind: 'service',
    verifies: true,
    reportsUsage: false,
    probe,
    probeError,
    evidence: null,
  };
}

function thisReplica(hub: Using<'evidence'>, secret: string, rotation: Rotation | null): Participant {
  const running = rotation !== null && isRunning(rotation) ? rotation : null;
  const probe = running === null ? null : probeOfReplica(hub, running);
  const evidence = running === null ? null : hub.evidence.watch(secret, retiringVersion(running));
  return { ...emptyParticipant(REPLICA), kind: 'replica', verifies: true, probe, evidence };
}

/**
 * Returns the snapshot of a caller without an agent, about which the hub knows nothing. The only evidence that it has
 * switched is that verifiers see no more uses of the old version.
 */
function toDeclaredCaller(participant: string): Participant {
  return { ...emptyParticipant(participant), kind: 'caller', verifies: false, probe: null, evidence: null };
}
