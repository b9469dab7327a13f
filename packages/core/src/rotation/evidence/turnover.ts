/**
 * Lets the phases of a shared token end while the hosts of ephemeral pools come and go. A busy pool always has a host
 * that is starting and one that has just vanished, and none may live for a whole quiet window.
 */

import { POOL_PREFIX } from '../../keys/participant.ts';
import type { Blocker } from '../model/blocker.ts';
import type { EvidencePolicy } from '../model/observations.ts';
import { isExcluded, type Participant, retiringVersion, stayingVersion } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';
import { quietSinceMs } from './evidence.ts';

/** What the hosts that are gone from a pool have handed in during one rotation. */
export interface Departures {
  readonly pool: string;
  /** None of them has seen the retiring version since. */
  readonly quietSinceMs: number;
  /** How many left a gap in their evidence. */
  readonly vanished: number;
}

export interface Turnover {
  /** The hosts of ephemeral pools. `joinedAtMs` is `null` unless the host began its life by joining the pool. */
  readonly members: ReadonlyMap<string, { readonly pool: string; readonly joinedAtMs: number | null }>;
  /** Pools that may be partitioned. Their silent hosts block, like any other host. */
  readonly paused: ReadonlySet<string>;
  readonly departures: readonly Departures[];
}

export interface JudgedTurnover {
  readonly blockers: Blocker[];
  /** For each pool, the number of hosts whose last uses are unknown. */
  readonly vanished: ReadonlyMap<string, number>;
}

/** `HOST` for `HOST/SERVICE`. */
export function hostOfParticipant(id: string): string {
  return id.split('/', 1)[0] ?? id;
}

/** Takes the blockers of a fleet without turnover, and returns those that remain, not sorted. */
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

  const remaining = [...blockersOf].flatMap(([id, own]) => {
    const [member, parts = []] = [members.get(id), partsOf.get(id)];
    const host = parts.find(({ kind }) => kind === 'host');
    if (member === undefined || host === undefined) return own;
    const isNew = (member.joinedAtMs ?? 0) > Math.max(sinceMs, nowMs - reportedWithinMs);
    if (isNew && provenPools.has(member.pool) && isOnlyStarting(rotation, host, own)) return [];
    const isSilent = awaitsQuiet && !paused.has(member.pool) && own.every(({ code }) => code === 'host_offline');
    if (!isSilent || !parts.every((part) => hadFinished(rotation, part, nowMs - quietWindowMs))) return own;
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

/** Such a host never had another assignment than the one that the phase requires, and its first reports are not late yet. */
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

/** By its last report, the participant no longer needed the retiring version, and neither did its callers. */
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
