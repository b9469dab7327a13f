/**
 * Lets a rotation account for turnover, that is, for pool hosts that join and depart while it runs. When a host
 * departs, its evidence about uses of the retiring version is merged into one summary for its pool. If that evidence is
 * incomplete, the host counts as vanished, and the hub cannot rule out that it served callers of that version.
 */

import { isOwnToken } from '@rollcall/core/internal/declaring';
import { needsUsage } from '@rollcall/core/internal/phase-evidence';
import { findRiskIn, withoutAccepted } from '@rollcall/core/internal/risks';
import {
  type Blocker,
  type Departures,
  isExcluded,
  isRunning,
  judgeTurnover,
  quietSinceMs,
  type Rotation,
  retiringVersion,
  serviceId,
  sortBlockers,
  stayingVersion,
  type TokenEvidence,
  type Turnover,
} from '@rollcall/core/rotation';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Basics, Using } from '../../hub.ts';
import { assignmentOf } from '../assignments/assignment-entries.ts';
import { listTokensOf } from '../assignments/participants.ts';
import { reportedWithinMs } from '../evidence/evidence.ts';
import type { ReportedService } from '../evidence/host-reports.ts';
import { readOrphans } from '../evidence/orphan-records.ts';
import { quietWindowOf } from '../policy/policy.ts';
import { listAcceptances } from '../rotation/acceptances.ts';
import { findRunning } from '../rotation/rotations.ts';
import { textOf } from '../versions/value-text.ts';

interface Stored {
  /** The rotation and its retiring version, which a rollback changes. */
  readonly of: string;
  readonly departures: readonly Departures[];
}

const keyOf = (rotation: Rotation): string => `${rotation.id} ${retiringVersion(rotation)}`;

const departureRecords = keyedRecord<Stored>('departures');

/**
 * Merges a departing host's evidence into its pool's summary, for each running rotation of its secrets. Call it in the
 * transaction that removes the host. `hasReported` says that the host has just sent its last heartbeat.
 */
export async function handInEvidence(
  hub: Using<'evidence'>,
  tx: Tx,
  entry: HostEntry,
  pool: string,
  hasReported: boolean,
): Promise<void> {
  const { id } = entry;
  const report = hub.reports.of(id, entry.incarnation);
  for (const secret of await listTokensOf(tx, hub.vault, id)) {
    const rotation = await findRunning(tx, hub.vault, secret);
    if (rotation === undefined || rotation.excluded.includes(id)) continue;
    const findRisk = findRiskIn({ acceptances: await listAcceptances(tx, hub.vault, secret), poolOf: () => pool });
    const isAccepted = (code: string, name: string) => findRisk(code, serviceId(id, name)) !== undefined;
    const hasNoCallers = ({ name, reportsUsage }: ReportedService) =>
      !reportsUsage &&
      isAccepted('usage_unreported', name) &&
      hub.evidence.of(serviceId(id, name), secret, retiringVersion(rotation)) === null;
    const services = report.services.filter(
      (one) =>
        one.secret === secret &&
        needsUsage(one) &&
        !hasNoCallers(one) &&
        !isExcluded(serviceId(id, one.name), new Set(rotation.excluded)),
    );
    const verifiers = [...(report.listener === null ? [] : [id]), ...services.map(({ name }) => serviceId(id, name))];
    const records = verifiers.map((verifier) => hub.evidence.of(verifier, secret, retiringVersion(rotation)));
    // After a last heartbeat, the evidence has a gap only if a verifier could not observe all uses. Without one, it has
    // a gap if the host verified the token, its report is damaged, or it had not proven its switch.
    const hasGap = hasReported
      ? records.includes(null) ||
        services.some(
          ({ name, isGone, reportsUsage, gaps = [] }) =>
            isGone || !reportsUsage || gaps.some(({ code }) => hidesUses(code) && !isAccepted(code, name)),
        )
      : verifiers.length > 0 || hub.reports.isDamaged(id) || !hasSwitched(entry, rotation);
    if (records.length === 0 && !hasGap) continue;
    const all = await readDepartures(hub, tx, rotation);
    const before = all.find((one) => one.pool === pool);
    const after: Departures = {
      pool,
      quietSinceMs: Math.max(
        before?.quietSinceMs ?? 0,
        ...records.map((record) => (record === null ? 0 : quietSinceMs(record))),
      ),
      vanished: (before?.vanished ?? 0) + Number(hasGap),
    };
    const stored: Stored = { of: keyOf(rotation), departures: [...all.filter((one) => one !== before), after] };
    await departureRecords.write(tx, hub.vault, secret, stored);
  }
}

/** Returns whether this gap could hide a use. Gaps about open connections cannot, because those close with the host. */
function hidesUses(gap: string): boolean {
  return !gap.startsWith('connections_');
}

function hasSwitched(entry: HostEntry, rotation: Rotation): boolean {
  const wanted = assignmentOf(entry, rotation.secret)?.wanted;
  return wanted?.send === stayingVersion(rotation) && wanted.ackedRevision === wanted.revision;
}

/** Returns the summaries of this rotation, one for each pool. A damaged row counts as one vanished host. */
async function readDepartures({ vault }: Basics, db: Db, rotation: Rotation): Promise<readonly Departures[]> {
  const found = await awaitOrUnreadable(departureRecords.find(db, vault, rotation.secret));
  if (found === 'unreadable') return [{ pool: 'unknown', quietSinceMs: rotation.phaseStartedAtMs, vanished: 1 }];
  return found?.of === keyOf(rotation) ? found.departures : [];
}

/**
 * Returns the facts that `findUnverified` needs about hosts in ephemeral pools, and whether the current version was
 * imported instead of generated by the hub, which matters for host names that no host has used yet.
 */
export function describeTurnover(
  hub: Using<'pools'>,
  secret: string,
): Pick<TokenEvidence, 'ephemeralHosts' | 'isImported' | 'poolOf'> {
  const current = hub.secrets.versions(secret).find(({ state }) => state === 'current');
  const { generated = [] } = hub.secrets.declaration(secret);
  const isGenerated =
    current !== undefined && (generated.includes(current.version) || isOwnToken(textOf(current) ?? ''));
  return {
    ephemeralHosts: listEphemeralHosts(hub),
    isImported: !isGenerated,
    poolOf: (host) => hub.registry.get(host)?.pool,
  };
}

function listEphemeralHosts({ pools, registry }: Using<'pools'>): Turnover['members'] {
  const ephemeral = new Set(pools.all().flatMap(({ name, expireAfterMs }) => (expireAfterMs === null ? [] : name)));
  const members = new Map<string, { pool: string; joinedAtMs: number | null }>();
  for (const { id, pool, inPoolSince, isBornInPool } of ephemeral.size === 0 ? [] : registry.entries()) {
    if (pool !== null && ephemeral.has(pool)) members.set(id, { pool, joinedAtMs: isBornInPool ? inPoolSince : null });
  }
  return members;
}

/**
 * Returns the blockers from `found` that remain after allowing for accepted risks and for hosts that join and depart.
 * Also returns the number of vanished hosts in each pool.
 */
export async function allowForTurnover(
  hub: Using<'pools'>,
  db: Db,
  rotation: Rotation,
  evidence: TokenEvidence,
  found: readonly Blocker[],
): Promise<{ readonly blockers: readonly Blocker[]; readonly vanished: ReadonlyMap<string, number> }> {
  const { participants, ephemeralHosts: members = new Map() } = evidence;
  const quietWindowMs = quietWindowOf(hub, rotation.secret);
  const blockers = withoutAccepted(found, evidence, { windowMs: quietWindowMs, nowMs: hub.clock.now() });
  const departures = isRunning(rotation) ? await readDepartures(hub, db, rotation) : [];
  if (members.size === 0 && departures.length === 0) return { blockers, vanished: new Map() };
  const { pools, settings, clock } = hub;
  // Survey the pools only if a host is offline. The survey visits the whole fleet, and whether a pool's expiry is
  // paused matters only for offline hosts.
  const surveyed = blockers.some(({ code }) => code === 'host_offline') ? [...pools.survey()] : [];
  const paused = new Set(surveyed.flatMap(([name, { isPaused }]) => (isPaused || !pools.isSettled ? name : [])));
  const policy = { quietWindowMs, reportedWithinMs: reportedWithinMs(settings) };
  const evaluated = judgeTurnover(
    { rotation, participants, blockers },
    { members, paused, departures },
    policy,
    clock.now(),
  );
  return { ...evaluated, blockers: sortBlockers(evaluated.blockers) };
}

/**
 * Returns the pools for which an operator can accept the risk `hosts_vanished`, even before any host has vanished. Each
 * pool maps to a count of 0.
 */
export async function listVanishing(hub: Using<'pools'>, db: Db, secret: string): Promise<ReadonlyMap<string, number>> {
  const rotation = await findRunning(db, hub.vault, secret);
  const departed = rotation === undefined ? [] : await readDepartures(hub, db, rotation);
  const holders = hub.registry
    .entries()
    .filter((entry) => entry.pool !== null && assignmentOf(entry, secret) !== undefined);
  const orphans = await readOrphans(db, hub.vault, secret);
  const pools = [...new Set([...holders, ...orphans].map(({ pool }) => pool ?? ''))].filter(
    (name) => hub.pools.get(name)?.expireAfterMs,
  );
  return new Map([...pools, ...departed.map(({ pool }) => pool)].map((pool) => [pool, 0]));
}
