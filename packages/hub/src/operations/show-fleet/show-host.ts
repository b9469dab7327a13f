/**
 * Builds the responses for `host list` and `host show`, and defines the flags that mark a host's problems. Most of the
 * data comes from the registry, the hub's in-memory record of all hosts that have been added and not removed. A host is
 * fresh while its heartbeats arrive in time. An assignment tells a host which versions of a secret to accept and to
 * send.
 */

import { authMethods, noPolicy } from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { isAuthFailing, isHostFresh, isUnsynchronized } from '@rollcall/core/liveness';
import { judgeWaitingRecovery } from '@rollcall/core/pins';
import type { HubTime } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import type { HostRow, ListHostsAnswer, ShowHostAnswer } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { readHost } from '../../fleet/hosts/host-rows.ts';
import { hasTokenFileProblem, listTokenFileProblems } from '../../fleet/hosts/token-file-problems.ts';
import { isOverCeiling, showInventory } from '../../fleet/inventory/inventory.ts';
import { creatorOf, findJoinToken } from '../../fleet/join-tokens/join-tokens.ts';
import { listReverted, reversionsOf } from '../../fleet/liveness/show-reverted.ts';
import { keysInState } from '../../fleet/pins/host-keys.ts';
import { lastSeenAt } from '../../fleet/registry/host-entry.ts';
import { type HostEntry, isUnreadable, statusOf } from '../../fleet/registry/registry.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { hasOverdueRenewal } from '../../keys/certificates/overdue-renewal.ts';
import { hasOldAgent } from '../../legacy/old-agents.ts';
import type { AssignmentRecord } from '../../secrets/assignments/assignments.ts';
import { listDeclared } from '../../secrets/dependents/declared.ts';
import { listDependentsOfHosts, toDependentRow } from '../../secrets/dependents/list-dependents.ts';
import { hasServiceProblem } from '../../secrets/dependents/list-faults.ts';
import { reportedDependents } from '../../secrets/dependents/reported.ts';
import { heldSecrets, listMasterVersions } from '../../secrets/versions/master-versions.ts';
import { unconfirmedOf } from '../../secrets/versions/unconfirmed-hosts.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { toHostTokenRow } from '../manage-access/issue-host-token.ts';
import { toAuthMethodRow } from '../manage-access/show-auth-methods.ts';
import { listUnreadableRows } from '../pin-keys/repair-rows.ts';

type Deps = Using<'liveness' | 'leases' | 'evidence' | 'replicas'>;

/**
 * Returns one page of the hosts whose ids sort after `after`. If there are more, `next` is the `after` for the next
 * page. With `fresh` set to true, lists only hosts that are active and fresh, and with false, only the others. `pools`
 * restricts the list to the hosts of those pools.
 */
export async function listHosts(
  hub: Deps,
  after = '',
  fresh?: boolean,
  pools?: readonly string[],
): Promise<ListHostsAnswer> {
  await catchUp(hub);
  const isOnline = (entry: HostEntry) => entry.status === 'active' && isHostFresh(entry, hub.clock.monotonic());
  const hosts: HostRow[] = [];
  let next: string | undefined;
  const untilFull = function* (): Iterable<HostEntry> {
    for (const entry of hub.registry.entries()) {
      if (next !== undefined) return;
      yield entry;
    }
  };
  await inSlices(hub.clock, untilFull(), (entry) => {
    if (entry.id <= after) return;
    const failsFreshFilter = fresh !== undefined && fresh !== isOnline(entry);
    if (failsFreshFilter) return;
    if (pools?.includes(entry.pool ?? '') === false) return;
    next = hosts[limits.hostsPerPage - 1]?.id;
    if (next === undefined) hosts.push(toRow(hub, entry));
  });
  return next === undefined ? { hosts } : { hosts, next };
}

/**
 * Returns the details of one host, or throws `host_unknown`. A host with damaged database rows is still shown, and
 * `unreadable` lists the affected tables.
 */
export async function showHost(hub: Deps, id: string): Promise<ShowHostAnswer> {
  const { db, registry } = hub;
  const host = await awaitOrUnreadable(readHost(db, hub.vault, id));
  await catchUp(hub);
  const entry = registry.get(id);
  if (entry === undefined) throw new RollcallError('host_unknown', { host: id });
  const assignments = entry.assignments.flatMap(({ wanted }) => wanted ?? []);
  const reverted = await listReverted(hub, db, [entry]);
  const unconfirmed = unconfirmedOf(hub, entry);
  const masterVersions = await awaitOrUnreadable(listMasterVersions(db, hub.vault));
  return {
    host: toRow(hub, entry),
    seenFrom: entry.address,
    agentVersion: entry.agentVersion,
    addedAt: host === 'unreadable' ? null : toTime(host.added_at),
    assignments: assignments.filter((assignment) => !isDrop(assignment)).map(toAssignmentRow),
    released: assignments.filter((assignment) => isDrop(assignment) && !isProven(assignment)).map(toPositions),
    // If a row is damaged, assume that the host knows the master key.
    knowsMaster:
      host === 'unreadable' ||
      masterVersions === 'unreadable' ||
      heldSecrets(host, masterVersions, hub.clock.now()).length > 0,
    identities: [...entry.identities],
    tokens: host === 'unreadable' ? [] : entry.hostTokens.map(toHostTokenRow),
    ...(await showJoinToken(hub, id)),
    authMethods: authMethods.map((authMethod) =>
      toAuthMethodRow(authMethod, registry.fleetAuthMethods, entry.authMethods),
    ),
    refused: refusedBy(hub, entry).map(({ secret, reason }) => ({ secret, reason })),
    tokenFileProblems: listTokenFileProblems(hub, entry),
    dependents: await listDependentsOfHost(hub, entry),
    ...showProbes(hub, entry),
    refusedRequests: entry.refusals.map(({ atMs, ...refusal }) => ({ ...refusal, at: toTime(atMs) })),
    ...(reverted.length === 0 ? {} : { reverted }),
    ...(unconfirmed.length === 0 ? {} : { unconfirmed }),
    unreadable: await listUnreadableRows(hub, db, id),
  };
}

/**
 * Returns the services, programs, stores and issuers on this host that depend on a secret. Reads other hosts only if a
 * store is orphaned, because another agent may have taken it over. Control planes request single hosts often, so the
 * usual case must be cheap.
 */
async function listDependentsOfHost(hub: Deps, entry: HostEntry): Promise<DependentRow[]> {
  const reported = reportedDependents(hub, entry);
  if (reported.some(({ health }) => health === 'orphaned')) return listDependentsOfHosts(hub, hub.db, [entry.id]);
  const declared = (await listDeclared(hub, hub.db)).filter(({ host }) => host === entry.id);
  return [...reported, ...declared].map(toDependentRow);
}

function showProbes({ reports }: Deps, { id, incarnation }: HostEntry): Pick<ShowHostAnswer, 'probes'> {
  const probes = reports
    .of(id, incarnation)
    .services.flatMap(({ secret, name, probe, isGone }) =>
      probe === null || isGone ? [] : { secret, service: name, accepts: [...probe.accepts] },
    );
  return probes.length === 0 ? {} : { probes };
}

async function showJoinToken({ db, vault, clock }: Basics, id: string): Promise<Pick<ShowHostAnswer, 'joinToken'>> {
  const token = await awaitOrUnreadable(findJoinToken(db, vault, id));
  if (token === 'unreadable' || token?.state !== 'live' || token.expires_at <= clock.now()) return {};
  return { joinToken: { issuedBy: creatorOf(token), expiresAt: toTime(token.expires_at) } };
}

/**
 * Loads changes from the database, so that a client sees what it has just done on another replica, such as a reclaim.
 */
async function catchUp({ registry, replicas, updates }: Using<'replicas'>): Promise<void> {
  await registry.catchUp();
  if (replicas.others().length > 0) await updates.catchUp();
}

function isProven({ revision, ackedRevision }: AssignmentRecord): boolean {
  return ackedRevision === revision;
}

function toAssignmentRow(assignment: AssignmentRecord) {
  return {
    ...toPositions(assignment),
    isApplied: isProven(assignment),
    accept: [...assignment.accept],
    send: assignment.send,
  };
}

function toPositions({ secret, epoch, revision, ackedRevision }: AssignmentRecord) {
  return {
    secret,
    wanted: { epoch, revision },
    acked: ackedRevision === 0 ? null : { epoch, revision: ackedRevision },
  };
}

function refusedBy({ reports }: Using<'evidence'>, { id, incarnation }: HostEntry) {
  return reports.of(id, incarnation).refused;
}

/**
 * Returns whether the host keeps failing to authenticate. Only active hosts count, because the hub refuses the others
 * on purpose. `nowMs` is a monotonic time.
 */
export function failsToAuthenticate({ clock }: Pick<Hub, 'clock'>, entry: HostEntry, nowMs: number): boolean {
  return statusOf(entry) === 'active' && isAuthFailing(entry, clock.startedMonotonic, nowMs);
}

/** Converts a registry entry to a row of `host list`. `nowMs` is a monotonic time. */
export function toRow(hub: Deps, entry: HostEntry, nowMs = hub.clock.monotonic()): HostRow {
  const { pinFingerprint: fingerprint, pinTrustSource: trustSource, pinSuite: suite, provenVersion: version } = entry;
  return {
    id: entry.id,
    status: statusOf(entry),
    ...(entry.pool !== null && { pool: entry.pool }),
    address: entry.reachableAt,
    authMethod: entry.authMethod,
    certificateExpiresAt: toTimeOrNull(entry.certificateExpiresAt),
    fresh: isHostFresh(entry, nowMs),
    liveness: livenessAt(hub, entry, nowMs),
    authFailing: failsToAuthenticate(hub, entry, nowMs),
    ...showInventory(entry),
    lastSeenAt: toTimeOrNull(lastSeenAt(hub, entry, nowMs)),
    pin: trustSource === null || suite === null ? null : { fingerprint, trustSource, suite },
    pending: hasPendingKey(hub, entry),
    incarnation: entry.status === 'unreadable' ? 1 : entry.incarnation,
    proven: version === null ? {} : { master: { epoch: hub.epoch, version } },
    skewMs: entry.skewMs,
    lease: hub.leases.describe(entry.id),
    flags: flagsOf(hub, entry),
  };
}

type Check = (hub: Using<'liveness' | 'evidence' | 'replicas'>, entry: HostEntry, time: HubTime) => boolean;

/** Returns whether the host has presented a key that is waiting for an operator's approval. */
export const hasPendingKey = (_hub: Basics, { otherKeys }: HostEntry) =>
  otherKeys.some(({ state }) => state === 'pending');

/** For each flag that a host's row can show, the check for whether the flag applies. */
export const hostFlags = {
  unreadable: (_, entry) =>
    isUnreadable(entry) || (entry.authMethods !== noPolicy && Object.values(entry.authMethods).includes('unreadable')),
  banned: (_, entry) => entry.isBanned,
  approved_key_awaited: (_, entry) => keysInState(entry.otherKeys, 'approved').length > 0,
  stale: (hub, entry, time) => livenessAt(hub, entry, time.monotonicMs) === 'stale',
  auth_failing: (hub, entry, time) => failsToAuthenticate(hub, entry, time.monotonicMs),
  agent_too_old: (_, entry) => hasOldAgent(entry),
  over_ceiling: (_, entry) => isOverCeiling(entry),
  ceilings_unreadable: (_, entry) => entry.ceilings === 'unreadable',
  clock_unsynchronized: (_, entry, time) => isUnsynchronized(entry.skewMs) && time.aheadMs === 0,
  renewal_overdue: (_, entry, time) => hasOverdueRenewal(entry, time),
  unusable_key: (_, entry) => entry.unusableKey,
  weaker_credential_seen: (_, entry) => entry.weakerCredentialSeenAt !== null,
  copied_disk: isDiskCopied,
  recovery_needs_approval: (hub, entry) => recoveryOf(hub, entry) === 'waiting',
  cloned: (_, entry) => entry.cloneAlertedAt !== null,
  reverted: (hub, entry) => reversionsOf(hub, entry).length > 0,
  refuses_delivery: (hub, entry) => refusedBy(hub, entry).length > 0,
  token_file_problem: hasTokenFileProblem,
  service_problem: hasServiceProblem,
} satisfies Record<string, Check>;

const flagChecks = Object.entries<Check>(hostFlags);

function flagsOf(hub: Using<'liveness' | 'evidence' | 'replicas'>, entry: HostEntry): string[] {
  const time = hub.clock.read();
  return flagChecks.filter(([, applies]) => applies(hub, entry, time)).map(([flag]) => flag);
}

/**
 * Returns the state of the host's recovery that the hub refused pending approval: `waiting`, `copied` if heartbeats
 * since then show that a second machine has the host's key, or `ended`, also if there is no such recovery.
 */
export function recoveryOf(hub: Pick<Hub, 'clock'>, entry: HostEntry, { waiting } = entry.proofs) {
  // Return early, because the status and the metrics call this for every host.
  if (waiting === null) return 'ended';
  return judgeWaitingRecovery(waiting, lastSeenAt(hub, entry, hub.clock.monotonic()) ?? 0);
}

/** Returns whether the hub has detected that the host's disk, and with it the host's key, was copied. */
export function isDiskCopied(hub: Pick<Hub, 'clock'>, entry: HostEntry): boolean {
  return entry.proofs.isFrozen || recoveryOf(hub, entry) === 'copied';
}

/**
 * Returns whether the host is `fresh`, `unconfirmed` or `stale` at the monotonic time `nowMs`. A replica that is behind
 * may have missed heartbeats. It therefore reports `unconfirmed` instead of `stale`, unless the host was already stale
 * when the replica last caught up.
 */
export function livenessAt(
  hub: Pick<Hub, 'pacing' | 'liveness' | 'updates'>,
  entry: HostEntry,
  nowMs: number,
): HostRow['liveness'] {
  const at = (atMs: number) => hub.pacing.livenessOf(entry, atMs);
  const liveness = at(nowMs);
  if (liveness !== 'stale' || !hub.liveness.isBehind(nowMs)) return liveness;
  return at(hub.updates.asNewAtMs) === 'stale' ? 'stale' : 'unconfirmed';
}
