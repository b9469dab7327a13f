/**
 * Converts between a host's in-memory entry and its row in the table `liveness`. Through that row, replicas (hub
 * processes) share what they observe in the host's heartbeats. `liveness.ts` decides when to write and read it.
 */

import { type InstanceState, isAhead, isFresh, isUnsynchronized, noInstances } from '@rollcall/core/liveness';
import { intern } from '../../database/intern.ts';
import type { LivenessTable } from '../../database/schema.ts';
import type { AssignmentEntry } from '../../secrets/assignments/assignment-entries.ts';
import { type HostEntry, nullIfNever } from '../registry/host-entry.ts';
import type { Summary } from './stored-liveness.ts';
import { mergeUsedVersions } from './used-versions.ts';

/** A smaller change of a host's clock skew causes no write. */
const SKEW_STORED_MS = 5_000;

/** Fields that describe the last heartbeat and have no column. A merge keeps the values of the later heartbeat. */
const latestFields = [
  'certificate',
  'reportsOverdue',
  'skewMs',
  'nextSpki',
  'publishing',
  'unusableKey',
  'upgrade',
  'revocations',
  'unprovenServers',
] as const;

/** Fields that contain a time of the hub's clock. A merge keeps the later time. */
const timeFields = ['withoutKeyAt', 'weakerCredentialSeenAt'] as const;

/** Fields that contain a monotonic time, which is stored as an age. A merge keeps the later time. */
const monotonicFields = ['strongestSeenMonotonic', 'pinSeenMonotonic', 'refusedMonotonic', 'cloneAlertedAt'] as const;

type Copied = (typeof latestFields | typeof timeFields)[number] | 'incarnation' | 'behind' | 'pinSeenFrom';
type Aged = (typeof monotonicFields)[number] | 'seenMonotonic' | 'presentedOld';

/**
 * The JSON in the column `details`. Each monotonic time is replaced by its age, because the monotonic clocks of
 * different processes cannot be compared.
 */
export interface Details extends Pick<HostEntry, Copied | Aged | 'usedVersions'> {
  readonly pinSeenAt: number | null;
  readonly superseded: InstanceState['superseded'];
  readonly pending: readonly [string, NonNullable<ReturnType<HostEntry['pendingHeartbeats']['get']>>][];
  readonly sentOther: readonly (NonNullable<AssignmentEntry['sentOther']> & { secret: string; revision: number })[];
}

/**
 * Returns the row for an entry. `witness` is the id of the replica that receives the host's heartbeats, or `null`.
 * `nowMs` is monotonic.
 */
export function toRow(entry: HostEntry, witness: string | null, nowMs: number): Omit<LivenessTable, 'mac'> {
  return {
    host: entry.id,
    last_seen_at: nullIfNever(entry.lastSeenAt) ?? 0,
    interval_ms: entry.intervalMs,
    instance: entry.instances.current?.instance ?? '',
    seq: entry.instances.current?.seq ?? 0,
    address: entry.address ?? '',
    bundle: entry.bundleId,
    reissuing: Number(entry.isReissuing),
    reloading: Number(entry.isReloading),
    agent_version: entry.agentVersion ?? '',
    auth_method: entry.authMethod ?? '',
    version: entry.version,
    skew_ms: entry.skewMs ?? 0,
    certificate_expires_at: entry.certificateExpiresAt,
    witness,
    details: JSON.stringify(toDetails(entry, nowMs)),
  };
}

function toDetails(entry: HostEntry, nowMs: number): Partial<Details> {
  const age = (atMs: number) => Math.floor(nowMs - atMs);
  const { incarnation, behind, pinSeenFrom, seenMonotonic, presentedOld } = entry;
  const details: Partial<Details> = {
    incarnation,
    behind,
    pinSeenAt: nullIfNever(entry.pinSeenAt),
    pinSeenFrom,
    usedVersions: entry.usedVersions,
    seenMonotonic: seenMonotonic === null ? null : Math.ceil(nowMs - seenMonotonic),
    presentedOld: presentedOld && { ...presentedOld, monotonicMs: age(presentedOld.monotonicMs) },
    superseded: entry.instances.superseded,
    pending: pendingOf(entry),
    sentOther: entry.assignments.flatMap(({ secret, wanted, sentOther: sent }) =>
      sent && wanted ? { ...sent, monotonicMs: age(sent.monotonicMs), secret, revision: wanted.revision } : [],
    ),
  };
  copy<Partial<Details>>(details, entry, [...latestFields, ...timeFields]);
  for (const field of monotonicFields) details[field] = entry[field] === null ? null : age(entry[field]);
  return details;
}

/**
 * Copies the row's columns, which survive a restart of all replicas, into the entry. Does nothing if the host has never
 * been seen. None of these values makes the host count as online.
 */
export function applyColumns(
  entry: HostEntry,
  row: LivenessTable,
  superseded: Details['superseded'] = noInstances.superseded,
): void {
  if (row.last_seen_at === 0) return;
  // Restore the sequence number, so that replays are still detected after a hub restart.
  if (row.instance !== '') entry.instances = { current: { instance: row.instance, seq: row.seq }, superseded };
  entry.lastSeenAt = row.last_seen_at;
  entry.intervalMs = row.interval_ms;
  entry.address = row.address;
  entry.bundleId = intern(row.bundle);
  entry.isReissuing = row.reissuing !== 0;
  entry.isReloading = row.reloading !== 0;
  entry.agentVersion = intern(row.agent_version);
  entry.authMethod = intern(row.auth_method);
  // The row may be from a replica that has not seen the host's certificate yet.
  entry.certificateExpiresAt = row.certificate_expires_at ?? entry.certificateExpiresAt;
  entry.version = row.version;
  entry.skewMs = row.skew_ms;
}

/**
 * Merges the observations in another replica's row into the entry. Ages are counted back from `nowMs`, although the row
 * is slightly older, so a warning lasts a little too long rather than too short.
 */
export function mergeRow(entry: HostEntry, row: LivenessTable, details: Details, nowMs: number): void {
  // Keep this replica's higher heartbeat count for a former agent instance. Otherwise frequent writes could hide a
  // cloned host.
  const superseded = details.superseded.map(
    (stored) =>
      entry.instances.superseded.find((own) => own.instance === stored.instance && own.seq > stored.seq) ?? stored,
  );
  const current = row.instance === '' ? null : { instance: row.instance, seq: row.seq };
  if (!isAhead(entry.instances, { current, superseded })) {
    // Drop the cached result of the last published key, or the next heartbeat could not correct these two fields.
    if (entry.publishing !== details.publishing || entry.unusableKey !== details.unusableKey) entry.publication = null;
    applyColumns(entry, row, superseded);
    copy<Pick<HostEntry, Copied>>(entry, details, latestFields);
  }
  entry.behind = details.behind;
  mergeUsedVersions(entry, details.usedVersions);
  if (details.pinSeenAt !== null && details.pinSeenAt > entry.pinSeenAt) {
    entry.pinSeenAt = details.pinSeenAt;
    entry.pinSeenFrom = details.pinSeenFrom;
  }
  for (const field of timeFields) entry[field] = later(entry[field], details[field]);
  for (const field of monotonicFields) {
    if (details[field] !== null) entry[field] = later(entry[field], nowMs - details[field]);
  }
  entry.presentedOld = laterUse(entry.presentedOld, details.presentedOld, nowMs);
  for (const { secret, revision, ...sent } of details.sentOther) {
    const assignment = entry.assignments.find(
      (candidate) => candidate.secret === secret && candidate.wanted?.revision === revision,
    );
    if (assignment !== undefined) assignment.sentOther = laterUse(assignment.sentOther, sent, nowMs);
  }
  for (const [fingerprint, seen] of details.pending) {
    const own = entry.pendingHeartbeats.get(fingerprint);
    if (seen.lastSeenAt > (own?.lastSeenAt ?? 0))
      entry.pendingHeartbeats = new Map(entry.pendingHeartbeats).set(fingerprint, seen);
  }
}

/** Returns the entry's values whose change other replicas must learn. An ordinary heartbeat changes none of them. */
export function summarize(entry: HostEntry): Summary {
  const pending = pendingOf(entry);
  const { strongestSeenMonotonic, intervalMs } = entry;
  let sentOther = '';
  for (const { sentOther: sent } of entry.assignments) if (sent !== null) sentOther += JSON.stringify(sent);
  return [
    entry.skewMs,
    intervalMs,
    isUnsynchronized(entry.skewMs),
    entry.incarnation,
    entry.instances.current?.instance,
    entry.address,
    entry.bundleId,
    entry.isReissuing,
    entry.isReloading,
    entry.revocations,
    entry.unprovenServers?.length && JSON.stringify(entry.unprovenServers),
    entry.agentVersion,
    entry.authMethod,
    entry.version,
    entry.certificate?.digest,
    entry.reportsOverdue,
    entry.nextSpki,
    entry.upgrade && `${entry.upgrade.rollout} ${entry.upgrade.problem}`,
    entry.publishing,
    entry.unusableKey,
    entry.publishing === null ? null : entry.withoutKeyAt,
    // An operator who reviews a pending key needs to know which of the keys are in use.
    pending.length === 0 ? null : [entry.pinSeenAt, ...pending.map(([, seen]) => seen.lastSeenAt)].join(),
    isFresh(strongestSeenMonotonic, intervalMs, entry.seenMonotonic ?? strongestSeenMonotonic ?? 0),
    entry.weakerCredentialSeenAt !== null,
    entry.cloneAlertedAt,
    entry.behind?.instance,
    entry.presentedOld?.monotonicMs,
    sentOther,
    entry.usedVersions?.revision,
  ];
}

/** Returns the heartbeat statistics of the host's keys that await an operator's decision. */
function pendingOf({ otherKeys, pendingHeartbeats }: HostEntry): Details['pending'] {
  return otherKeys.flatMap(({ state, fingerprint }): Details['pending'] => {
    const seen = pendingHeartbeats.get(fingerprint);
    return state === 'pending' && seen !== undefined ? [[fingerprint, seen]] : [];
  });
}

/**
 * Returns whether two summaries are so similar that no write is needed. Ignores small changes of the clock skew, and
 * the heartbeat interval, whose change is not urgent.
 */
export function isSameSummary(a: Summary, b: Summary): boolean {
  const isSkewClose = Math.abs((a[0] ?? 0) - (b[0] ?? 0)) <= SKEW_STORED_MS;
  return isSkewClose && a.every((value, index) => index < 2 || value === b[index]);
}

/** Returns the later of two times, ignoring `null`. */
export function later(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.max(a, b);
}

/** Returns the later of two observations. In `aged`, `monotonicMs` is an age, which the result converts to a time. */
function laterUse<T extends { readonly monotonicMs: number }>(own: T | null, aged: T | null, nowMs: number): T | null {
  if (aged === null) return own;
  const monotonicMs = nowMs - aged.monotonicMs;
  return own !== null && own.monotonicMs > monotonicMs ? own : { ...aged, monotonicMs };
}

function copy<T>(to: T, from: T, fields: readonly (keyof T)[]): void {
  for (const field of fields) to[field] = from[field];
}
