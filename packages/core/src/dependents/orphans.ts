/**
 * The rules for "orphans": the stores and services that rely on a secret, but that no agent reports any more, for
 * example because their host has left. The hub remembers them, because they may still use an old version. These
 * functions decide when an orphan is added to a secret's list, and when it is removed again.
 */
import type { Rotation } from '../rotation/model/phases.ts';
import { type Dependent, UNLISTED } from './dependent.ts';

export interface Orphan
  extends Pick<Dependent, 'name' | 'host' | 'pool' | 'uri' | 'site' | 'checksTokens' | 'version' | 'count'> {
  readonly kind: 'service' | 'store';
  readonly sinceMs: number;
}

/**
 * How a host departed. `left`: its agent announced it. `expired`: it stopped sending heartbeats. `ended`: an operator
 * removed or evicted it.
 */
export type Departure = 'left' | 'expired' | 'ended';

/** How many orphans are listed by name for each secret, kind and pool. Further ones are only counted. */
export const NAMED_ORPHANS = 100;

/**
 * Returns the key that identifies an orphan. A store is identified by its URI, whichever agent writes it, so stores at
 * different sites can share a key.
 */
export function keyOfOrphan({
  kind,
  uri,
  host,
  pool,
  name,
}: Omit<Orphan, 'kind' | 'sinceMs'> & Pick<Dependent, 'kind'>): string {
  return uri === undefined ? `${kind} ${host ?? `pool:${pool ?? ''}`} ${name}` : `${kind} at ${uri}`;
}

/** Returns a placeholder for an unknown number of dependents, which may be of any kind. */
export function unknownOrphans(sinceMs: number): Orphan {
  return { kind: 'store', name: UNLISTED, host: null, pool: null, sinceMs };
}

/**
 * Returns both lists merged. An added orphan replaces one with the same key and site. Orphans beyond `NAMED_ORPHANS`
 * are folded into an entry with a count.
 */
export function addOrphans(before: readonly Orphan[], added: readonly Orphan[]): Orphan[] {
  const all = new Map([...before, ...added].map((one) => [`${keyOfOrphan(one)} ${one.site}`, one]));
  return [...Map.groupBy(all.values(), ({ kind, pool }) => `${kind} ${pool ?? ''}`).values()].flatMap(limitGroup);
}

/**
 * Limits the orphans of one kind and pool. The newest services are kept, because their hosts may return. The oldest
 * stores are kept, so that a flood of new URIs cannot displace one.
 */
function limitGroup(group: readonly Orphan[]): readonly Orphan[] {
  const named = group.filter(({ host }) => host !== null);
  const [first] = named;
  if (first === undefined || named.length <= NAMED_ORPHANS) return group;
  const { kind, pool } = first;
  const kept = new Set(kind === 'store' ? named.slice(0, NAMED_ORPHANS) : named.slice(-NAMED_ORPHANS));
  const rest = group.filter((one) => !kept.has(one));
  const count = rest.reduce((sum, one) => sum + (one.count ?? 1), 0);
  const sinceMs = Math.max(...rest.map((one) => one.sinceMs));
  return [{ kind, name: UNLISTED, host: null, pool, count, sinceMs }, ...kept];
}

/** The host that is currently registered under the id of a vanished one. */
export interface Successor {
  readonly isEvicted: boolean;
  readonly joinedAtMs: number;
  /** The time of the last heartbeat whose report the hub has processed. */
  readonly reportedAtMs: number | null;
  /** The host's heartbeat interval. */
  readonly intervalMs: number;
}

/**
 * Returns whether the successor's state supersedes the orphan: the host is evicted, or its own report now shows whether
 * the service exists. An agent's first heartbeat may lack its services, so the report must be more than one interval
 * newer than both the join and the orphan.
 */
export function isSettledBy({ sinceMs }: Orphan, host: Successor | undefined): boolean {
  if (host === undefined) return false;
  return host.isEvicted || (host.reportedAtMs ?? 0) > Math.max(sinceMs, host.joinedAtMs) + host.intervalMs;
}

export interface DepartingHost {
  readonly id: string;
  readonly departure: Departure;
  /** `undefined` if the host had departed already. */
  readonly registered: Successor | undefined;
  /** The stores and services in its last report. */
  readonly reported: readonly Orphan[];
  /** The names of the services that keep running after the agent has left in an orderly way. */
  readonly stillRunning: readonly string[];
}

/**
 * Returns the orphans after a host has departed. Its stores always become orphans. Its services do if the host merely
 * expired, or if they are in `stillRunning`. The host's earlier orphaned services are removed, unless it expired before
 * its reports superseded them.
 */
export function decideDeparture(before: readonly Orphan[], host: DepartingHost): Orphan[] {
  const { id, departure, registered, reported, stillRunning } = host;
  const isSettled = (one: Orphan) =>
    one.kind === 'service' && one.host === id && (departure !== 'expired' || isSettledBy(one, registered));
  return addOrphans(
    before.filter((one) => !isSettled(one)),
    reported.filter(({ kind, name }) => kind === 'store' || departure === 'expired' || stillRunning.includes(name)),
  );
}

/**
 * Returns whether a finished rotation lets the hub forget a vanished service: the rotation listed the service and still
 * continued, and no caller has the service's version any more.
 * Only planned rotations without a deadline count. A deadline continues without anyone's decision, and after a leak the
 * service may still admit the intruder.
 */
export function isEndedBy({ kind, sinceMs, version }: Orphan, rotation: Rotation): boolean {
  const { phase, reason, terms, startedAtMs, to } = rotation;
  const isPlannedWithoutDeadline = reason === 'planned' && terms.deadlineMs === null;
  if (kind !== 'service' || phase !== 'done' || !isPlannedWithoutDeadline) return false;
  return version === undefined ? sinceMs <= startedAtMs : version < to;
}

/** Returns the orphan as a dependent with the health `orphaned` and the matching problem code. */
export function toDependent(secret: string, orphan: Orphan): Dependent {
  const ofStore = orphan.host === null ? 'dependents_forgotten' : 'store_orphaned';
  return { ...orphan, secret, health: 'orphaned', problem: orphan.kind === 'service' ? 'service_vanished' : ofStore };
}

/** Removes the orphans that an agent reports again. Of several orphans with the same key and site, keeps the newest. */
export function withoutTakenOver(dependents: readonly Dependent[]): readonly Dependent[] {
  const keyOf = (one: Dependent) => `${one.secret} ${keyOfOrphan(one)}`;
  const byAge = dependents
    .filter(({ health }) => health === 'orphaned')
    .sort((a, b) => (a.sinceMs ?? 0) - (b.sinceMs ?? 0));
  const orphans = new Map(byAge.map((one) => [`${keyOf(one)} ${one.site}`, one]));
  if (orphans.size === 0) return dependents;
  const attended = dependents.filter(({ health }) => health !== 'orphaned');
  const byKey = Map.groupBy(attended, keyOf);
  const isTakenOver = (orphan: Dependent): boolean =>
    (byKey.get(keyOf(orphan)) ?? []).some(({ site }) => !site || !orphan.site || site === orphan.site);
  return [...attended, ...[...orphans.values()].filter((one) => !isTakenOver(one))];
}
