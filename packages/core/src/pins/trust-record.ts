/**
 * What the hub stores outside its database, so that restoring an older database cannot undo a ban. The record only gets
 * stricter, except when an operator resumes a suspended host, enables a disabled version, or allows an auth method again.
 */
import type { HostStatus } from './pin.ts';
import {
  type CredentialsSeen,
  mergeCredentials,
  noCredentials,
  type RecordedCredentials,
  recordCredentials,
} from './recorded-credentials.ts';

export interface AuditTreeMark {
  readonly size: number;
  /** The hashes of its perfect subtrees, in base64url. */
  readonly subtrees: readonly string[];
  /** While the hub adopts records: the first of them. */
  readonly adoptsFrom?: number | undefined;
}

export interface TrustRecord extends RecordedCredentials {
  /** The number of the latest trust change of the database that this record includes. */
  readonly changes: number;
  /** The database is older than this record, and no operator has accepted it yet. */
  readonly isBehind: boolean;
  /** The lowest accepted incarnation by host id. Hosts without an entry have no minimum. */
  readonly lowestIncarnations: ReadonlyMap<string, number>;
  /** Hosts whose lowest incarnation comes from a suspension alone, so that an operator may still resume them. */
  readonly suspended: ReadonlySet<string>;
  /** Evicted hosts that may not rejoin. Absent until the first ban. */
  readonly banned?: readonly string[];
  /** Operator tokens by their keyed digest, and the tokens and rules of pools by their id. `revoked` is final. */
  readonly operatorTokens: ReadonlyMap<string, 'valid' | 'revoked'>;
  /** Dashboard links and sessions that have not expired. They are never part of a report, because a restore ends all. */
  readonly sessions?: readonly RecordedSession[];
  /** Versions of secrets by the keyed digest of their values. After a restore, a number can get another value. */
  readonly versions: ReadonlyMap<string, RecordedVersion>;
  /** Verifier URLs and assignments that operators have removed. Only `hub accept-restore` uses them. */
  readonly removedGrants?: readonly string[];
  /** The highest epoch of a trust change. Hosts ignore assignments of an earlier one. Absent in the first epoch. */
  readonly epoch?: number;
  /** The highest serial of a hub key that was activated. Absent before the first rotation. */
  readonly hubKeySerial?: number;
  /** The newest hub keys that this replica has used, encrypted. They are never part of a report. */
  readonly hubKeys?: { readonly serial: number; readonly ciphertext: string };
  /** An earlier release wrote the record without credentials, so the hub reads all hosts once. */
  readonly lacksCredentials?: boolean;
  /** The newest audit record at that change. It reveals lost commits even if other replicas have reused their numbers. */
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
  /** Final. */
  readonly hasEnded: boolean;
}

export interface RecordedVersion {
  readonly secret: string;
  readonly version: number;
  /** `destroyed` is final. `null`: it is not refused. */
  readonly refused: 'disabled' | 'destroyed' | null;
  /** The end of `secret enable`, or the deadline after a leak. Only an operator moves it later. */
  readonly expiresAtMs?: number;
  /** A rotation after a leak has started to replace it or a later version. Final. */
  readonly isLeaked?: true;
  /** The deadline of a planned rotation. It does not apply by itself, because hosts cannot switch during a restore. */
  readonly plannedDeadlineMs?: number;
  /** The newest version from which a rollback has returned to this one. */
  readonly rolledBackFrom?: number;
}

/** Changes in the database since the last record. */
export interface TrustSeen extends CredentialsSeen {
  readonly changes: number;
  readonly epoch?: number;
  readonly hosts: readonly RecordedHost[];
  /** The digests of all operator tokens in the database, changed or not. */
  readonly operatorTokens: readonly string[];
  readonly versions: readonly (RecordedVersion & { readonly digest: string })[];
  /** The whole list, if it was read. */
  readonly removedGrants?: readonly string[] | undefined;
  /** All links and sessions in the database, and the time by which they expire. */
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
 * The lowest accepted incarnation. Eviction increases the incarnation itself. Suspension and removal do not, so the
 * current incarnation must be refused too.
 */
export function lowestIncarnation({ status, incarnation }: Omit<RecordedHost, 'id'>): number {
  return status === 'suspended' || status === 'removed' ? incarnation + 1 : incarnation;
}

/** Each kind also has a row in the hub's `restore/repairs.ts`, which writes it back to a restored database. */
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
  /** Adds what the database shows. */
  observe?(record: TrustRecord, seen: TrustSeen): Partial<TrustRecord>;
  /** Adds the rejections of another record. A fact without it is never part of a report. */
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
    // A token is revoked once it has left the database.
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
  // Not observed: the hub records its keys when it starts to use them.
  hubKeys: {
    merge: (record, other) => ({ hubKeySerial: Math.max(record.hubKeySerial ?? 1, other.hubKeySerial ?? 1) }),
  },
};

/** Adds the changes to the record. Everything that it refused before is still refused. */
export function recordTrust(record: TrustRecord, seen: TrustSeen): TrustRecord {
  const next = { ...record, changes: seen.changes };
  for (const fact of Object.values(facts)) Object.assign(next, fact.observe?.(next, seen));
  return next;
}

/** The result rejects everything that either record rejects. */
export function mergeRejections(record: TrustRecord, other: TrustRecord): TrustRecord {
  const next = { ...record };
  for (const fact of Object.values(facts)) Object.assign(next, fact.merge?.(next, other));
  return next;
}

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
    // An eviction after a suspension has the same lowest incarnation. An older row must not turn it back.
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

/** `later`, with the refusal, the expiry and the leak of `before` if those are stricter. */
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

/** Why the record refuses a version at `nowMs`; `null` if it does not. */
export function refusalAt(version: RecordedVersion | undefined, nowMs: number): RecordedVersion['refused'] {
  return version?.refused ?? (version?.expiresAtMs !== undefined && nowMs >= version.expiresAtMs ? 'disabled' : null);
}

/**
 * When a version must end, if a restored database would accept it for longer. A planned deadline is postponed to
 * `soonestMs`, as after any other downtime of the hub.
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

/** A link or session has ended once it has left the database. It is forgotten when it expires. */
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

/** Whether the record has a later eviction, removal, suspension or incarnation of the host than this row. */
export function isOutdatedHost(record: TrustRecord, host: RecordedHost): boolean {
  const lowest = record.lowestIncarnations.get(host.id) ?? 1;
  // A suspended host’s row keeps its incarnation, but the lowest accepted incarnation is one higher.
  const isSuspended = host.status === 'suspended' && record.suspended.has(host.id);
  return host.incarnation + (isSuspended ? 1 : 0) < lowest;
}

/** What brings a host of a restored database in line with the record; `null`: nothing. */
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

/** Accepts a disabled version again, and forgets its earlier expiry. */
export function recordEnabled(record: TrustRecord, digest: string): TrustRecord {
  const before = record.versions.get(digest);
  if (before === undefined || before.refused === 'destroyed') return record;
  const { secret, version, isLeaked } = before;
  const enabled = { secret, version, refused: null, ...(isLeaked && { isLeaked }) };
  return { ...record, versions: new Map(record.versions).set(digest, enabled) };
}

/** Accepts a suspended host again in its current incarnation. */
export function recordResumed(record: TrustRecord, host: string, incarnation: number): TrustRecord {
  if (record.lowestIncarnations.get(host) !== incarnation + 1) return record;
  const suspended = new Set(record.suspended);
  suspended.delete(host);
  return { ...record, lowestIncarnations: new Map(record.lowestIncarnations).set(host, incarnation), suspended };
}
