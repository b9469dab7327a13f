/**
 * Lets the phases of a shared token's rotation end while hosts join and leave ephemeral pools (groups whose hosts
 * expire when they stop sending heartbeats). A busy pool always has one host that is starting and one that has just
 * vanished. It may be that no host lives for a whole "quiet window", the time for which the old version must be unused.
 */

import { POOL_PREFIX } from '../../keys/participant.ts';
import type { Blocker } from '../model/blocker.ts';
import type { EvidencePolicy } from '../model/observations.ts';
import { isExcluded, type Participant, retiringVersion, stayingVersion } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';
import { quietSinceMs } from './evidence.ts';

/** The combined last evidence of the hosts that have left a pool during one rotation. */
export interface Departures {
  readonly pool: string;
  /** The time since which none of these hosts has seen the retiring version. */
  readonly quietSinceMs: number;
  /** How many of these hosts left a gap in their evidence. */
  readonly vanished: number;
}

export interface Turnover {
  /** The hosts of ephemeral pools. `joinedAtMs` is `null` unless the host began its life by joining the pool. */
  readonly members: ReadonlyMap<string, { readonly pool: string; readonly joinedAtMs: number | null }>;
  /**
   * The pools whose expiry is paused because the network may be partitioned. Their silent hosts block like any other.
   */
  readonly paused: ReadonlySet<string>;
  readonly departures: readonly Departures[];
}

export interface JudgedTurnover {
  readonly blockers: Blocker[];
  /** For each pool, the number of hosts whose last uses are unknown. */
  readonly vanished: ReadonlyMap<string, number>;
}

/** Returns `HOST` for the id `HOST/SERVICE`, and any other id unchanged. */
export function hostOfParticipant(id: string): string {
  return id.split('/', 1)[0] ?? id;
}

/**
 * Adjusts a phase's blockers for ephemeral pools, and returns them unsorted, with the number of vanished hosts.
 * - A host that has just joined and is only starting does not block, if another host of its pool has passed the phase.
 * - In `observe` and `reverting`, an offline host that had finished counts as vanished instead of blocking.
 * - In those phases, each pool blocks until the quiet window has passed for the hosts that have left it.
 */
export function judgeTurnover(
  {
    rotation,
    participants,
    blockers,
  }: {
    readonly rotation: Rotation;
    readonly participants: readonly Participant[];
    readonly blockers: readonly Blocker[];
  },
  { members, paused, departures }: Turnover,
  { quietWindowMs, reportedWithinMs }: EvidencePolicy,
  nowMs: number,
): JudgedTurnover {
  const { phase, phaseStartedAtMs: sinceMs } = rotation;
  const awaitsQuiet = phase === 'observe' || phase === 'reverting';
  const partsOf = Map.groupBy(participants, ({ id }) => hostOfParticipant(id));
  const blockersOf = Map.groupBy(blockers, ({ who }) => hostOfParticipant(who));
  const excluded = new Set(rotation.excluded);
  const passed = participants.filter(
    ({ id, fresh, status }) => fresh && status === 'active' && !blockersOf.has(id) && !isExcluded(id, excluded),
  );
  const provenPools = new Set(passed.map(({ id }) => members.get(id)?.pool));
  const vanished = new Map(awaitsQuiet ? departures.map(({ pool, vanished }) => [pool, vanished]) : []);

  const remaining = [...blockersOf].flatMap(([id, hostBlockers]) => {
    const member = members.get(id);
    const parts = partsOf.get(id) ?? [];
    const host = parts.find(({ kind }) => kind === 'host');
    if (member === undefined || host === undefined) return hostBlockers;
    const isNew = (member.joinedAtMs ?? 0) > Math.max(sinceMs, nowMs - reportedWithinMs);
    if (isNew && provenPools.has(member.pool) && isOnlyStarting(rotation, host, hostBlockers)) return [];
    const isSilent =
      awaitsQuiet && !paused.has(member.pool) && hostBlockers.every(({ code }) => code === 'host_offline');
    if (!isSilent || !parts.every((part) => hadFinished(rotation, part, nowMs - quietWindowMs))) return hostBlockers;
    vanished.set(member.pool, (vanished.get(member.pool) ?? 0) + 1);
    return [];
  });
  for (const departed of awaitsQuiet ? departures : []) {
    const untilMs = departed.quietSinceMs + quietWindowMs;
    if (!(untilMs <= nowMs))
      remaining.push({ who: POOL_PREFIX + departed.pool, code: 'quiet_window', sinceMs, untilMs });
  }
  return { blockers: remaining, vanished: new Map([...vanished].filter(([, count]) => count > 0)) };
}

/**
 * Returns whether a new host's blockers mean only that its first reports are still to come. Such a host has never had
 * an assignment other than the one that the phase requires.
 */
function isOnlyStarting(rotation: Rotation, host: Participant, blockers: readonly Blocker[]): boolean {
  // A host that joins during the switch phase may have started with the old version.
  if (rotation.phase === 'switch' && !host.switched) return false;
  // A store is older than the host that takes it over, and may still have the old version.
  if (host.tokenFiles?.some(({ store, isReloaded }) => store !== undefined && !isReloaded)) return false;
  return blockers.every((blocker) => {
    if (blocker.code === 'host_offline') return host.lastSeenAtMs === null;
    // An agent reports no usage until it has found its own probes in it.
    return blocker.code === 'usage_unreported' || (blocker.code !== 'quiet_window' && !needsFix(blocker));
  });
}

/** Returns whether the participant's last report shows that neither it nor its callers needed the retiring version. */
function hadFinished(
  rotation: Rotation,
  { provenVersion, tokenFiles, evidence, scan }: Participant,
  windowStartMs: number,
): boolean {
  return (
    provenVersion === stayingVersion(rotation) &&
    tokenFiles?.every(({ isCurrent }) => isCurrent) === true &&
    scan?.copies.some(({ version }) => version === retiringVersion(rotation)) !== true &&
    (evidence === null || quietSinceMs(evidence) <= windowStartMs)
  );
}
