/**
 * Computes the changes that `rollcall apply` must make so that a hub matches a "fleet file", which declares the hub's
 * hosts, pools, secrets and operators. The hub's current state is expressed as a fleet file too, and both are compared
 * as flat lists of entries (see `entries.ts`). "Pruning" removes what the hub has but the file does not declare.
 */
import { canonicalJson, type JsonValue } from '../json.ts';
import { POOL_PREFIX } from '../keys/participant.ts';
import { normalizePolicy } from '../policy/policy.ts';
import { type Entry, idOf, listEntries, referencesOf, sectionOf } from './entries.ts';
import { camelKeys, type DeclaredOperator, type FleetFile, findNamed } from './file.ts';

/** The hub's current state. */
export interface HubSetup {
  /**
   * The state as a fleet file. It omits what hosts have only through their pool, and pool members that joined by
   * themselves.
   */
  readonly file: FleetFile;
  readonly hosts: ReadonlyMap<string, KnownHost>;
  /** Secrets that have no value until a Kubernetes Secret is adopted. */
  readonly waiting?: readonly string[];
  /** The values to which pruning resets a pool's settings. */
  readonly poolDefaults: Readonly<Record<string, unknown>>;
}

export interface KnownHost {
  /** The host's status. An `away` host may return to its pool, so it must not be registered again. */
  readonly status: string;
  readonly pool: string | undefined;
  readonly identities: readonly string[];
}

export interface Change extends Entry {
  readonly action: 'add' | 'change' | 'remove';
  /** The entry's current value on the hub. */
  readonly before?: unknown;
  /** For a host that is added to a pool: the pool that it leaves. */
  readonly leaves?: string;
  /** Whether the change reduces an operator's access, which revokes their token. */
  readonly revokesToken?: boolean;
  /** The change cannot be made until these hosts have responded. */
  readonly waitsFor?: readonly string[];
}

export interface Difference {
  readonly changes: readonly Change[];
  /** The removals that are not made, because they require `prune`. */
  readonly kept: readonly Change[];
}

/**
 * Returns the additions, changes and removals that make the hub match `wanted`. Without `prune`, an undeclared entry is
 * removed only if the file replaces it (see `isReplaced`). Nothing is removed from a section that the file omits.
 */
export function findDifference(wanted: FleetFile, hub: HubSetup, prune: boolean): Difference {
  const declared = byId(wanted);
  const present = byId(hub.file);
  const stays = (entry: Entry): boolean =>
    present.has(idOf(entry)) && (!prune || declared.has(idOf(entry)) || wanted[sectionOf(entry)] === undefined);
  const added = [...declared].flatMap(([id, entry]): Change | [] => {
    const found = present.get(id);
    if (found === undefined) return isImplied(entry, hub) ? [] : toAddition(entry, hub);
    if (isSame(found.value, entry.value)) return [];
    const revokesToken = entry.kind === 'operator' && losesAccess(found, entry, stays);
    return { ...entry, action: 'change', before: found.value, ...(revokesToken && { revokesToken }) };
  });
  const moved = new Set(added.filter(({ kind }) => kind === 'member').map(({ key }) => key));
  const extra = [...present.values()]
    .filter((entry) => !declared.has(idOf(entry)) && isPrunable(entry, wanted, hub))
    .filter(({ kind, key }) => kind !== 'member' || !moved.has(key))
    .map(({ value, ...entry }): Change => ({ ...entry, action: 'remove', before: value }));
  const { removed = [], kept = [] } = Object.groupBy(extra, (entry) =>
    prune || isReplaced(entry, wanted) ? 'removed' : 'kept',
  );
  return { changes: [...added, ...removed], kept };
}

function byId(file: FleetFile): Map<string, Entry> {
  return new Map(listEntries(file).map((entry) => [idOf(entry), entry]));
}

function isSame(a: unknown = null, b: unknown = null): boolean {
  return canonicalJson(a as JsonValue) === canonicalJson(b as JsonValue);
}

/** Returns whether the entry is already true on the hub, although the hub's own fleet file does not list it. */
function isImplied({ kind, name, key, value }: Entry, { hosts }: HubSetup): boolean {
  if (kind === 'host') return hosts.has(name);
  if (kind === 'declaration') return value === 'none';
  if (kind === 'member') return hosts.get(key)?.pool === name;
  if (kind === 'identity') return hosts.get(key)?.identities.includes(name) === true;
  return kind === 'policy' && isSame(normalizePolicy(camelKeys({ [key]: value })), {});
}

function toAddition(entry: Entry, { hosts }: HubSetup): Change {
  const leaves = entry.kind === 'member' ? hosts.get(entry.key)?.pool : undefined;
  const away = referencesOf(entry).find(({ kind, name }) => kind === 'host' && hosts.get(name)?.status === 'away');
  return { ...entry, action: 'add', ...(leaves !== undefined && { leaves }), ...(away && { waitsFor: [away.name] }) };
}

/**
 * Returns whether pruning may remove this undeclared entry. Hosts, declarations and the master key are never pruned.
 */
function isPrunable(entry: Entry, wanted: FleetFile, { poolDefaults }: HubSetup): boolean {
  const { kind, name, key, value } = entry;
  if (kind === 'host' || wanted[sectionOf(entry)] === undefined) return false;
  // An outdated file must never remove the declaration that a secret is an encryption key.
  if (kind === 'declaration') return false;
  // Settings and issuers are deleted along with their pool or secret, so they need no removal of their own then.
  if (kind === 'setting') return findNamed(wanted.pools, name) !== undefined && poolDefaults[key] !== value;
  if (kind === 'issuer') return findNamed(wanted.secrets, name) !== undefined;
  return kind !== 'secret' || name !== 'master';
}

/**
 * Returns whether an undeclared entry is removed even without pruning. A policy's `every` replaces its `schedule`, and
 * the reverse. A permission to adopt that an admin has deleted from an `adopt_from` list must not stay in effect.
 */
function isReplaced({ kind, name, key }: Entry, { secrets }: FleetFile): boolean {
  if (kind === 'adoption') return findNamed(secrets, name)?.adopt_from !== undefined;
  const { every, schedule } = findNamed(secrets, name)?.policy ?? {};
  return kind === 'policy' && (key === 'every' || key === 'schedule') && (every ?? schedule) !== undefined;
}

const ranks: Readonly<Record<DeclaredOperator['role'], number>> = {
  viewer: 0,
  'control-plane': 1,
  operator: 2,
  admin: 3,
};

/**
 * Returns whether an operator gets a lower role or a narrower scope. Dropping a pool or secret that is being removed
 * anyway does not count.
 */
function losesAccess(before: Entry, after: Entry, stays: (entry: Entry) => boolean): boolean {
  const [old, next] = [before.value, after.value] as [DeclaredOperator, DeclaredOperator];
  if (ranks[next.role] < ranks[old.role]) return true;
  if (next.pools === undefined) return false;
  const kept = new Set(referencesOf(after).map(idOf));
  return old.pools === undefined || referencesOf(before).some((entry) => stays(entry) && !kept.has(idOf(entry)));
}

/** Returns whether the change takes something away, so that the operator must confirm it. */
export function isRemoval(change: Change): boolean {
  return change.action === 'remove' || describeHiddenRemoval(change) !== undefined;
}

/** Describes what an addition or a change takes away as a side effect. Returns `undefined` if there is nothing. */
export function describeHiddenRemoval({
  kind,
  action,
  value,
  before,
  leaves,
  revokesToken,
}: Change): string | undefined {
  if (leaves !== undefined) return `removes the host from the pool ${leaves}`;
  if (revokesToken) return 'reduces the access of the operator, and so revokes their token';
  if (kind !== 'operator' || action !== 'change') return undefined;
  const [old, next] = [before, value] as [DeclaredOperator, DeclaredOperator];
  return old.pools && !next.pools ? 'removes the limits of the operator' : undefined;
}

/** Returns a function that tells whether a host has a secret after the changes. */
export function foreseeHolders(hub: HubSetup, changes: readonly Change[]): (secret: string, host: string) => boolean {
  const entries = new Set(byId(hub.file).keys());
  const pools = new Map([...hub.hosts].map(([id, { pool }]) => [id, pool]));
  for (const change of changes) {
    const isGone = change.action === 'remove';
    if (change.kind === 'member') pools.set(change.key, isGone ? undefined : change.name);
    else if (isGone) entries.delete(idOf(change));
    else entries.add(idOf(change));
  }
  return (name, host) =>
    ['all', host, POOL_PREFIX + (pools.get(host) ?? '')].some((key) =>
      entries.has(idOf({ kind: 'assignment', name, key })),
    );
}
