/**
 * The trust record: what the hub stores outside its database, so that restoring an older database cannot undo an
 * eviction, a revocation or the disabling of a version. These pure functions update the record, and compare a restored
 * database with it. The record only becomes stricter, except when an operator resumes a suspended host, enables a
 * disabled version, or allows an auth method again.
 *
 * A host's "incarnation" is a counter whose increase invalidates its earlier credentials. A "report" contains the
 * rejections of one replica's record, which that replica shares with the others when it finds that the database has
 * lost changes (see `shared-record.ts` in the hub).
 */
import type { HostStatus } from './pin.ts';
import {
  type CredentialsSeen,
  mergeCredentials,
  noCredentials,
  type RecordedCredentials,
  recordCredentials,
} from './recorded-credentials.ts';

/** The state of the audit log's Merkle tree at one size. */
export interface AuditTreeMark {
  readonly size: number;
  /** The hashes of the tree's perfect subtrees, in base64url. */
  readonly subtrees: readonly string[];
  /** While the hub is adopting existing audit records into the tree, this identifies the first of those records. */
  readonly adoptsFrom?: number | undefined;
}

export interface TrustRecord extends RecordedCredentials {
  /** The number of the database's latest trust change that this record includes. */
  readonly changes: number;
  /** Whether the database is older than this record, and no operator has accepted the restore yet. */
  readonly isBehind: boolean;
  /** The lowest accepted incarnation by host id. Hosts without an entry have no minimum. */
  readonly lowestIncarnations: ReadonlyMap<string, number>;
  /** Hosts whose lowest incarnation comes from a suspension alone, so that an operator may still resume them. */
  readonly suspended: ReadonlySet<string>;
  /** Evicted hosts that may not rejoin. Absent until the first ban. */
  readonly banned?: readonly string[];
  /** Operator tokens by their keyed digest, and the tokens and rules of pools by their id. `revoked` is final. */
  readonly operatorTokens: ReadonlyMap<string, 'valid' | 'revoked'>;
  /**
   * Dashboard links and sessions that have not expired. No report includes them, because a restore revokes them all.
   */
  readonly sessions?: readonly RecordedSession[];
  /**
   * Versions of secrets, by the keyed digest of their values. The version number is not a safe key, because it can be
   * reused for another value after a restore.
   */
  readonly versions: ReadonlyMap<string, RecordedVersion>;
  /** Verifier URLs and assignments that operators have removed. Only `hub accept-restore` uses them. */
  readonly removedGrants?: readonly string[];
  /**
   * The highest epoch in which a trust change happened. Hosts ignore assignments of an earlier epoch. Absent in the
   * first epoch.
   */
  readonly epoch?: number;
  /** The highest serial of a hub key that was activated. Absent before the first rotation. */
  readonly hubKeySerial?: number;
  /** The newest hub keys that this replica has used, encrypted. They are never part of a report. */
  readonly hubKeys?: { readonly serial: number; readonly ciphertext: string };
  /** Set if an earlier release wrote the record without credentials. The hub then reads those of all hosts once. */
  readonly lacksCredentials?: boolean;
  /**
   * The newest audit record at the time of the latest trust change. It reveals lost commits even if other replicas have
   * reused their numbers.
   */
  readonly lastAudit?: { readonly seq: number; readonly digest: string } | undefined;
  /** The newest tree of the audit log. The hub signs no tree that does not extend it. */
  readonly auditTree?: AuditTreeMark | undefined;
  /** While `isBehind`: the id of the report that an operator must accept. See `shared-record.ts`. */
  readonly openReport?: string | undefined;
  /** The ids of the accepted reports that this record includes. */
  readonly reports?: readonly string[];
}

export interface RecordedSession {
  readonly digest: string;
  readonly expiresAtMs: number;
  /** Whether the link or session has been removed from the database. This is final. */
  readonly hasEnded: boolean;
}

export interface RecordedVersion {
  readonly secret: string;
  readonly version: number;
  /** Why the version is refused, or `null` if it is not. `destroyed` is final. */
  readonly refused: 'disabled' | 'destroyed' | null;
  /**
   * When the version stops being accepted: the end of `secret enable`, or the deadline after a leak. Only an operator
   * can postpone it.
   */
  readonly expiresAtMs?: number;
  /** Set once a rotation after a leak has started to replace this version or a later one. This is final. */
  readonly isLeaked?: true;
  /**
   * The deadline of a planned rotation. The record does not enforce it, because hosts cannot switch versions while the
   * hub is being restored. See `findLostDeadline`.
   */
  readonly plannedDeadlineMs?: number;
  /** The newest version from which a rollback has returned to this one. */
  readonly rolledBackFrom?: number;
}

/** What the hub has read from the database since it last updated the record. */
export interface TrustSeen extends CredentialsSeen {
  readonly changes: number;
  readonly epoch?: number;
  readonly hosts: readonly RecordedHost[];
  /** The digests of all operator tokens in the database, changed or not. */
  readonly operatorTokens: readonly string[];
  readonly versions: readonly (RecordedVersion & { readonly digest: string })[];
  /** The complete list of removed grants, or `undefined` if the hub did not read it. */
  readonly removedGrants?: readonly string[] | undefined;
  /** All dashboard links and sessions in the database, and the current time, which decides which have expired. */
  readonly sessions?: { readonly present: readonly Omit<RecordedSession, 'hasEnded'>[]; readonly nowMs: number };
}

interface RecordedHost {
  readonly id: string;
  readonly status: HostStatus | 'removed';
  readonly incarnation: number;
  readonly banned?: number;
}

export const emptyTrustRecord: TrustRecord = {
  ...noCredentials,
  changes: 0,
  isBehind: false,
  lowestIncarnations: new Map(),
  suspended: new Set(),
  operatorTokens: new Map(),
  versions: new Map(),
};

/**
 * Returns the lowest incarnation that the hub may accept for a host with this row. For a suspended or removed host,
 * that is one above the current incarnation, because only an eviction increases the incarnation in the row.
 */
export function lowestIncarnation({ status, incarnation }: Omit<RecordedHost, 'id'>): number {
  return status === 'suspended' || status === 'removed' ? incarnation + 1 : incarnation;
}

/**
 * The kinds of facts in the record. Each also has a row in the hub's `restore/repairs.ts`, which writes the fact back
 * to a restored database.
 */
export type TrustFactKind =
  | 'hosts'
  | 'operators'
  | 'credentials'
  | 'grants'
  | 'versions'
  | 'epoch'
  | 'sessions'
  | 'hubKeys';

/** How one kind of fact enters the record. Both functions return the fields that they change. */
interface Fact {
  /** Adds what the hub has read from the database. */
  observe?(record: TrustRecord, seen: TrustSeen): Partial<TrustRecord>;
  /** Adds the rejections of another record. A kind of fact that lacks this function is never part of a report. */
  merge?(record: TrustRecord, other: TrustRecord): Partial<TrustRecord>;
}

const facts: Record<TrustFactKind, Fact> = {
  hosts: {
    observe: (record, { hosts }) =>
      raiseIncarnations(
        record,
        hosts.map((host) => [host.id, lowestIncarnation(host), host.status === 'suspended', host.banned === 1]),
      ),
    merge: (record, other) => {
      const banned = new Set([...(record.banned ?? []), ...(other.banned ?? [])]);
      return raiseIncarnations(
        record,
        [...other.lowestIncarnations].map(([id, lowest]) => [id, lowest, other.suspended.has(id), banned.has(id)]),
      );
    },
  },
  operators: {
    // A recorded token that is missing from the database counts as revoked, and stays revoked if it reappears.
    observe({ operatorTokens: before }, seen) {
      const operatorTokens = new Map(before);
      for (const digest of before.keys()) operatorTokens.set(digest, 'revoked');
      for (const digest of seen.operatorTokens) operatorTokens.set(digest, before.get(digest) ?? 'valid');
      return { operatorTokens };
    },
    merge(record, other) {
      const revoked = [...other.operatorTokens].filter(([, state]) => state === 'revoked');
      return { operatorTokens: new Map([...record.operatorTokens, ...revoked]) };
    },
  },
  credentials: { observe: recordCredentials, merge: mergeCredentials },
  grants: {
    observe: (_record, { removedGrants }) => (removedGrants === undefined ? {} : { removedGrants }),
    merge(record, other) {
      const removedGrants = [...new Set([...(record.removedGrants ?? []), ...(other.removedGrants ?? [])])];
      return removedGrants.length > 0 ? { removedGrants } : {};
    },
  },
  versions: {
    observe(record, seen) {
      const versions = new Map(record.versions);
      for (const { digest, ...version } of seen.versions)
        versions.set(digest, stricterVersion(versions.get(digest), version));
      return { versions };
    },
    merge(record, other) {
      const versions = new Map(record.versions);
      for (const [digest, version] of other.versions) {
        if ((version.refused ?? version.expiresAtMs ?? version.plannedDeadlineMs) === undefined) continue;
        const own = versions.get(digest);
        const deadlines = [own?.plannedDeadlineMs, version.plannedDeadlineMs].filter((ms) => ms !== undefined);
        const planned = deadlines.length > 0 && { plannedDeadlineMs: Math.min(...deadlines) };
        versions.set(digest, { ...stricterVersion(own, version), ...planned });
      }
      return { versions };
    },
  },
  epoch: { observe: laterEpoch, merge: laterEpoch },
  sessions: {
    observe: (record, { sessions }) => (sessions ? recordSessions(record, sessions.present, sessions.nowMs) : {}),
  },
  // There is no `observe`, because the hub records its keys when it starts to use them.
  hubKeys: {
    merge: (record, other) => ({ hubKeySerial: Math.max(record.hubKeySerial ?? 1, other.hubKeySerial ?? 1) }),
  },
};

/** Returns the record with the database's changes added. Hosts, tokens and versions that it refused stay refused. */
export function recordTrust(record: TrustRecord, seen: TrustSeen): TrustRecord {
  const next = { ...record, changes: seen.changes };
  for (const fact of Object.values(facts)) Object.assign(next, fact.observe?.(next, seen));
  return next;
}

/** Returns `record` with the rejections of `other` added, so that the result rejects everything that either rejects. */
export function mergeRejections(record: TrustRecord, other: TrustRecord): TrustRecord {
  const next = { ...record };
  for (const fact of Object.values(facts)) Object.assign(next, fact.merge?.(next, other));
  return next;
}

/**
 * Raises the lowest accepted incarnation of each host, never lowering it, and updates the suspended and banned hosts.
 */
function raiseIncarnations(
  record: TrustRecord,
  hosts: readonly (readonly [id: string, lowest: number, isSuspended: boolean, isBanned: boolean])[],
): Partial<TrustRecord> {
  const lowestIncarnations = new Map(record.lowestIncarnations);
  const suspended = new Set(record.suspended);
  const banned = new Set(record.banned);
  for (const [id, lowest, isSuspended, isBanned] of hosts) {
    const before = lowestIncarnations.get(id) ?? 1;
    if (lowest > before) lowestIncarnations.set(id, lowest);
    // An eviction after a suspension has the same lowest incarnation. The strict comparison keeps an older row from
    // turning that eviction back into a suspension.
    if (isSuspended && lowest > before) suspended.add(id);
    if (!isSuspended && lowest >= before) suspended.delete(id);
    if (isBanned && lowest >= before) banned.add(id);
    if (!isBanned && !isSuspended && lowest >= before) banned.delete(id);
  }
  return {
    lowestIncarnations,
    suspended,
    ...((record.banned !== undefined || banned.size > 0) && { banned: [...banned] }),
  };
}

function laterEpoch(a: Pick<TrustRecord, 'epoch'>, b: Pick<TrustRecord, 'epoch'>): Pick<TrustRecord, 'epoch'> {
  const epoch = Math.max(a.epoch ?? 1, b.epoch ?? 1);
  return epoch > 1 ? { epoch } : {};
}

/** Returns `later`, but keeps the refusal, the expiry and the leak mark of `before` where those are stricter. */
function stricterVersion(before: RecordedVersion | undefined, later: RecordedVersion): RecordedVersion {
  if (before === undefined) return later;
  const refused = before.refused === 'destroyed' ? before.refused : (later.refused ?? before.refused);
  const expiries = [before.expiresAtMs, later.expiresAtMs].filter((ms) => ms !== undefined);
  const leak = before.isLeaked && { isLeaked: before.isLeaked };
  const rollback = before.rolledBackFrom !== undefined && { rolledBackFrom: before.rolledBackFrom };
  return {
    ...rollback,
    ...later,
    ...leak,
    refused,
    ...(expiries.length > 0 && { expiresAtMs: Math.min(...expiries) }),
  };
}

/** Returns why the record refuses a version at `nowMs`, or `null` if it does not. An expired version is `disabled`. */
export function refusalAt(version: RecordedVersion | undefined, nowMs: number): RecordedVersion['refused'] {
  return version?.refused ?? (version?.expiresAtMs !== undefined && nowMs >= version.expiresAtMs ? 'disabled' : null);
}

/**
 * Returns the recorded time at which a version must stop being accepted, if the restored database (`stored`) would
 * accept it for longer. Returns `undefined` otherwise, and if the version is unrecorded or already refused. A planned
 * deadline is postponed to at least `soonestMs`, as after any other downtime of the hub.
 */
export function findLostDeadline(
  recorded: RecordedVersion | undefined,
  stored: RecordedVersion,
  soonestMs: number,
): number | undefined {
  if (recorded?.refused !== null || stored.refused !== null) return undefined;
  const never = Number.POSITIVE_INFINITY;
  const untilMs = Math.min(recorded.expiresAtMs ?? never, Math.max(recorded.plannedDeadlineMs ?? never, soonestMs));
  return untilMs < (stored.expiresAtMs ?? stored.plannedDeadlineMs ?? never) ? untilMs : undefined;
}

/**
 * Returns the record with its dashboard links and sessions updated from those `present` in the database. A recorded
 * session that is missing there is marked as ended. Expired sessions are dropped.
 */
export function recordSessions(
  record: TrustRecord,
  present: readonly Omit<RecordedSession, 'hasEnded'>[],
  nowMs: number,
): TrustRecord {
  const added = new Map(present.map((session) => [session.digest, { ...session, hasEnded: false }]));
  const known = (record.sessions ?? []).map((session) => {
    const isPresent = added.delete(session.digest);
    return { ...session, hasEnded: session.hasEnded || !isPresent };
  });
  return { ...record, sessions: [...known, ...added.values()].filter(({ expiresAtMs }) => expiresAtMs > nowMs) };
}

/** Returns whether the record contains an eviction, removal, suspension or incarnation that is later than this row. */
export function isOutdatedHost(record: TrustRecord, host: RecordedHost): boolean {
  const lowest = record.lowestIncarnations.get(host.id) ?? 1;
  // A suspended host’s row keeps its incarnation, but the lowest accepted incarnation is one higher.
  const isSuspended = host.status === 'suspended' && record.suspended.has(host.id);
  return host.incarnation + (isSuspended ? 1 : 0) < lowest;
}

/**
 * Returns the action that makes a host's row in a restored database agree with the record, or `null` if none is needed.
 * An active host is suspended if the record shows only a suspension of the same incarnation. Other outdated hosts are
 * evicted. A host that is already evicted is evicted again only to restore its ban.
 */
export function decideRestoredHost(
  record: TrustRecord,
  { id, status, incarnation, banned }: RecordedHost,
): 'suspend' | 'evict' | null {
  const lowest = record.lowestIncarnations.get(id) ?? 1;
  if (incarnation >= lowest) return null;
  if (status === 'evicted') return banned === 0 && record.banned?.includes(id) ? 'evict' : null;
  if (!record.suspended.has(id) || lowest !== incarnation + 1) return 'evict';
  if (status === 'suspended') return null;
  return status === 'active' ? 'suspend' : 'evict';
}

/**
 * Returns the record with a disabled version accepted again, and without that version's earlier expiry. The record is
 * unchanged if the version is unknown or destroyed.
 */
export function recordEnabled(record: TrustRecord, digest: string): TrustRecord {
  const before = record.versions.get(digest);
  if (before === undefined || before.refused === 'destroyed') return record;
  const { secret, version, isLeaked } = before;
  const enabled = { secret, version, refused: null, ...(isLeaked && { isLeaked }) };
  return { ...record, versions: new Map(record.versions).set(digest, enabled) };
}

/**
 * Returns the record with a suspended host accepted again in its current incarnation. The record is unchanged unless
 * the host's lowest accepted incarnation is exactly one higher, as a suspension leaves it.
 */
export function recordResumed(record: TrustRecord, host: string, incarnation: number): TrustRecord {
  if (record.lowestIncarnations.get(host) !== incarnation + 1) return record;
  const suspended = new Set(record.suspended);
  suspended.delete(host);
  return { ...record, lowestIncarnations: new Map(record.lowestIncarnations).set(host, incarnation), suspended };
}
