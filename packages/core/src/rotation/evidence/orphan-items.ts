/**
 * Reports "orphans" as unverified items of a rotation. An orphan is a store or service that depends on the secret, but
 * that no agent updates anymore, for example because its host has vanished from an ephemeral pool.
 *
 * An unverified item is something that a phase depends on and Rollcall cannot observe. It stops the rotation until an
 * operator confirms it, unless it has a `warning`, which explains why it only warns.
 */

import { type Dependent, dependentId } from '../../dependents/dependent.ts';
import { POOL_PREFIX } from '../../keys/participant.ts';
import { limits } from '../../limits.ts';
import { mayLoseKey } from '../../uses/key-gate.ts';
import { isExcluded, stayingVersion } from '../model/participant.ts';
import { isEndingPhase, isRunning, type Rotation } from '../model/phases.ts';

/**
 * A pool's rule for its vanished hosts. `unset` is the default on a hub from before 0.4.0, and `deleted` means that the
 * pool was removed. Only `stop` stops rotations.
 */
export type PoolRule = 'stop' | 'warn' | 'unset' | 'deleted';

export interface OrphanItem {
  readonly who: string;
  readonly code: string;
  readonly place?: string;
  readonly count?: number;
  /** Why the item only warns. Absent if the item stops the rotation. */
  readonly warning?: string | undefined;
}

export interface OrphanEvidence {
  /** The stores and the vanished services of the secret. */
  readonly dependents?: readonly Dependent[];
  readonly ruleOf?: (pool: string) => PoolRule;
  /** Whether orphaned stores only warn, because a release before 0.4.0 set up the hub. */
  readonly storesOnlyWarn?: boolean;
  /** Whether stored data cannot be read without the secret. See `SecretKind`. */
  readonly locksData?: boolean;
}

const ON_OLDER_HUB =
  'The hub was set up before Rollcall 0.4.0. To make such stores stop rotations, set `unverified: stop` on the hub.';

/**
 * Returns the items for the orphans that the rotation's current phase affects. Vanished services with the same pool and
 * name share one item. Without `rotation`, it returns what the next rotation would find in any phase.
 */
export function findOrphanItems(evidence: OrphanEvidence, rotation?: Rotation): OrphanItem[] {
  const { dependents = [], ruleOf, storesOnlyWarn } = evidence;
  const excluded = new Set(rotation?.excluded);
  const ofHub = storesOnlyWarn ? ON_OLDER_HUB : undefined;
  const items: OrphanItem[] = [];
  const services: (Dependent & Pick<OrphanItem, 'warning'>)[] = [];
  for (const one of dependents) {
    const { kind, health, uri, count } = one;
    const isLeftOut = isExcluded(dependentId(one), excluded);
    const countsAsOrphan = health === 'orphaned' || (health === 'unknown' && isLeftOut);
    if (!countsAsOrphan) continue;
    if (wouldLoseKey(one, evidence, isLeftOut, rotation)) {
      services.push(one);
      continue;
    }
    if (rotation !== undefined && !isAffected(one, rotation)) continue;
    const warning = rotation && whyOnlyWarn(one, rotation, isLeftOut);
    const pool = one.pool ?? '';
    const code = codeOfStore(one);
    if (kind === 'service') services.push({ ...one, warning: describeRule(pool, ruleOf?.(pool)) ?? warning });
    else
      items.push({
        who: dependentId(one),
        code,
        ...(uri && { place: uri }),
        ...(count && { count }),
        warning: warning ?? ofHub,
      });
  }
  for (const same of Map.groupBy(services, (one) => `${inPool(one)} ${one.warning}`).values()) {
    const [first] = same;
    if (first !== undefined)
      items.push({ who: inPool(first), code: 'service_vanished', ...nameHosts(same), warning: first.warning });
  }
  return items;
}

/**
 * Returns whether ending this phase could take an encryption key away from a vanished service, without an operator's
 * confirmation. The host may return with data that was never re-encrypted.
 */
function wouldLoseKey(
  { kind, pool }: Dependent,
  { locksData, ruleOf }: OrphanEvidence,
  isLeftOut: boolean,
  rotation?: Rotation,
): boolean {
  const phaseKeepsVersion = rotation !== undefined && !isEndingPhase(rotation);
  if (kind !== 'service' || phaseKeepsVersion) return false;
  const rule = ruleOf?.(pool ?? '');
  const isConfirmed = isLeftOut || rule === 'warn' || rule === 'deleted';
  return !mayLoseKey(locksData ? 'declared' : 'none', { by: 'rotation', isConfirmed });
}

function codeOfStore({ host, health }: Dependent): string {
  if (host === null) return 'dependents_forgotten';
  return health === 'orphaned' ? 'store_orphaned' : 'store_excluded';
}

/** Returns the name `pool:POOL/SERVICE`. An acceptance under this name also covers hosts that vanish later. */
export function inPool({ pool, name }: Pick<Dependent, 'pool' | 'name'>): string {
  return `${POOL_PREFIX}${pool}/${name}`;
}

/** Returns whether the rotation, in its current phase, matters to this orphan. */
function isAffected({ kind, host, version, sinceMs = 0, checksTokens }: Dependent, rotation: Rotation): boolean {
  if (!isRunning(rotation) && sinceMs > rotation.phaseStartedAtMs) return false;
  // The old version stays, as in a rollback. A service never lost that version, and a store has the new one only if an
  // agent wrote it during this rotation.
  if (stayingVersion(rotation) === rotation.from) return kind === 'store' && sinceMs > rotation.startedAtMs;
  const mayVerify = kind === 'service' || checksTokens === true || host === null;
  // A verifier that has the new version still accepts the leaked one.
  if (rotation.reason === 'leak') return mayVerify || version !== rotation.to;
  return version !== rotation.to && (mayVerify || rotation.phase !== 'accept');
}

/**
 * Returns why the item only warns, or `undefined` if it stops the rotation. An item stops only a phase whose end would
 * harm the dependent.
 */
function whyOnlyWarn({ kind, health }: Dependent, { reason, phase }: Rotation, isLeftOut: boolean): string | undefined {
  if (reason === 'leak') return 'After a leak, a rotation does not wait for a store or service without an agent.';
  // Removing a host also excludes it, but that is not a decision about the host's stores, so orphaned stores still
  // count.
  const isOrphanedStore = kind !== 'service' && health === 'orphaned';
  if (isLeftOut && !isOrphanedStore) return 'The rotation excludes the host.';
  if (phase === 'accept') return undefined;
  if (kind === 'service') return 'Callers have switched already.';
  return phase === 'observe' || phase === 'reverting' ? undefined : 'The version is disabled already.';
}

/** Returns why the pool's rule lets rotations continue without its vanished hosts, or `undefined` if it stops them. */
export function describeRule(pool: string, rule: PoolRule = 'stop'): string | undefined {
  const optIn = `To stop them instead: \`rollcall pool set ${pool} --vanished-hosts stop\``;
  return {
    stop: undefined,
    warn: 'The pool has the rule `--vanished-hosts warn`.',
    unset: `The hub was set up before Rollcall 0.4.0, so rotations continue. ${optIn}`,
    deleted: 'An operator has removed the pool.',
  }[rule];
}

const NAMED_HOSTS = 3;

function nameHosts(services: readonly Dependent[]): Pick<OrphanItem, 'place' | 'count'> {
  const count = services.reduce((sum, one) => sum + (one.count ?? 1), 0);
  const hosts = services.flatMap(({ host }) => host ?? []).slice(-NAMED_HOSTS);
  const rest = count > hosts.length ? [`${count - hosts.length} more`] : [];
  return { count, place: [...hosts, ...rest].join(', ').slice(0, limits.placeCharacters) };
}
