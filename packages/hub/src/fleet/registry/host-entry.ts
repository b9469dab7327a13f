/**
 * Defines the in-memory entry that the registry (`registry.ts`) caches for each host. It combines the host's trust
 * state from the database with what its heartbeats have shown. A host's *incarnation* is a counter whose increase
 * invalidates its earlier credentials, and its *pinned key* is the public key that the hub has recorded for it.
 *
 * Each entry is one flat object, and functions accept only the part that they need. An ordinary heartbeat stores no new
 * object in the entry, because in a large fleet the garbage collector would have to move each one.
 */

import { type AuthMethodPolicy, type ClientCertificate, noPolicy } from '@rollcall/core/auth-methods';
import { hasWitness, type InstanceState, noInstances, witnessForMs } from '@rollcall/core/liveness';
import { type HostStatus, noProofs, type PinAnswer, type ProofHistory } from '@rollcall/core/pins';
import { type HostKeySuite, suiteOf } from '@rollcall/core/seal';
import type { HeartbeatBody, RefusedRequest } from '@rollcall/protocol';
import { applyHostTokens, type HostTokenEntry } from '../../access/host-tokens/host-tokens.ts';
import { intern } from '../../database/intern.ts';
import type { HeartbeatBudget } from '../../operations/heartbeat/heartbeat-budget.ts';
import { type AssignmentEntry, applyAssignments } from '../../secrets/assignments/assignment-entries.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { identitiesOf } from '../hosts/host-rows.ts';
import type { HostInventory } from '../inventory/inventories.ts';
import type { StoredLiveness, UsedVersions } from '../liveness/stored-liveness.ts';
import { type HostKeyRecord, historyOf, keysInState, type PinnedKey } from '../pins/host-keys.ts';
import type { StoredTrust } from './stored-trust.ts';

/**
 * Stands for "never" in the times that every heartbeat sets, instead of `null`. V8 overwrites a field in place if it
 * only ever contains numbers, but allocates each new value of a field that may be `null`.
 */
export const NEVER: number = Number.NEGATIVE_INFINITY;

/** Returns `null` for `NEVER` and `undefined`, and any other time unchanged. */
export function nullIfNever(ms: number | undefined): number | null {
  return ms === undefined || ms === NEVER ? null : ms;
}

/**
 * Returns the hub time of the host's last heartbeat, or `null` if there was none. `nowMs` is monotonic. If another
 * replica (the `witness`) receives the heartbeats, it does not store each one. The result is then the earliest time at
 * which the last heartbeat can have arrived.
 */
export function lastSeenAt(
  { clock }: { readonly clock: { now(): number } },
  entry: HostEntry,
  nowMs: number,
): number | null {
  if (!hasWitness(entry, nowMs)) return nullIfNever(entry.lastSeenAt);
  return Math.max(entry.lastSeenAt, clock.now() - witnessForMs(entry.intervalMs));
}

export interface HostEntry extends HostTrust, HostLiveness, StoredLiveness, HostInventory, PublishedKeys, HostAlerts {}

/** The host's trust state, reloaded from the database after every change. */
export interface HostTrust {
  readonly id: string;
  /** The host's status, or `unreadable` if its row is corrupt. */
  status: HostStatus | 'unreadable';
  incarnation: number;
  formerIncarnationUntil: number | null;
  /** Where others may connect to the host; `null` if it is outbound-only, or its row is corrupt. */
  reachableAt: string | null;
  isBanned: boolean;
  /** `null` if the host is in no pool, or that row is corrupt. */
  pool: string | null;
  inPoolSince: number;
  /** Whether the host was first registered by joining its pool, at `inPoolSince`. */
  isBornInPool: boolean;
  /** The service identities that are assigned to the host. */
  identities: readonly string[];
  /** The master key version that the host already had when it was added. */
  knownMasterVersion: number | null;
  /** The highest master key version with which the host authenticated in this incarnation. */
  provenVersion: number | null;
  pinState: 'none' | 'pinned' | 'unreadable';
  pinFingerprint: string;
  /** The algorithm of the pinned key. The key itself is not cached: see `readPinnedKey`. */
  pinSuite: HostKeySuite | null;
  pinSince: number;
  pinTrustSource: PinnedKey['trust_source'] | null;
  proofs: ProofHistory;
  /** All keys but the pinned one. Empty if a row is corrupt. */
  otherKeys: readonly HostKeyRecord[];
  /**
   * The versions that the host should accept and send, for each secret that it has or had. The master key comes first.
   */
  assignments: readonly AssignmentEntry[];
  /** The valid random tokens issued to this host. */
  hostTokens: readonly HostTokenEntry[];
  /** `false` if any token row is corrupt. */
  areHostTokensReadable: boolean;
  /** `false` if any key row is corrupt. The pinned key may still be intact. */
  areKeysReadable: boolean;
  /**
   * Whether the row says `active` although the trust record has a later ban or incarnation. `status` is then `evicted`.
   */
  isOutdated: boolean;
  /** Whether a token issued to this host was ever used in this incarnation. */
  wasSeenByToken: boolean;
  /** This host's auth method overrides. */
  authMethods: AuthMethodPolicy;
}

/** Data from heartbeats. Written in batches, and never used to authenticate a request. */
interface HostLiveness {
  /** `NEVER` before the first heartbeat. */
  lastSeenAt: number;
  /**
   * The monotonic time of the last known heartbeat. Another replica may have received later ones, so use `isHostFresh`
   * to decide whether the host is online.
   */
  seenMonotonic: number | null;
  /** When a heartbeat with this host's id was last refused; monotonic. Its sender is unverified. */
  refusedMonotonic: number | null;
  intervalMs: number;
  instances: InstanceState;
  /** The agent instances (runs of the agent) that send a weaker credential than the host has used before. */
  weakerInstances: InstanceState;
  /** When the host last used the strongest credential that it has proven; monotonic. */
  strongestSeenMonotonic: number | null;
  address: string | null;
  /** The trust bundle that the host reported; empty if none. */
  bundleId: string;
  /** Whether the host has a certificate that is not from the issuing authority in that bundle. */
  isReissuing: boolean;
  isReloading: boolean;
  /**
   * The host's servers that are not proven to have a current certificate; `undefined` if the host has not reported
   * this.
   */
  unprovenServers: HeartbeatBody['served'];
  /** The sequence number of the host's revocation list, if it asks for one. */
  revocations: number | undefined;
  agentVersion: string | null;
  /** Why the agent did not install the release that a rollout offered. */
  upgrade: HeartbeatBody['upgrade'];
  authMethod: string | null;
  /** The verified record of the client certificate in the last heartbeat. */
  certificate: PeerCertificate | null;
  /**
   * When the host's certificate expires. Set once the host has presented a certificate of this incarnation, after which
   * its reports require one.
   */
  certificateExpiresAt: number | null;
  /** Whether the agent reports that the renewal of a certificate is overdue. */
  reportsOverdue: boolean;
  version: number | null;
  skewMs: number | null;
  /** The hub's next TLS key, as the host last reported it. */
  nextSpki: string | undefined;
  usedVersions: UsedVersions | undefined;
  /** The rate limits for heartbeats with only the host's derived token, and with its certificate. */
  tokenBudget: HeartbeatBudget | undefined;
  certificateBudget: HeartbeatBudget | undefined;
}

export interface PeerCertificate extends ClientCertificate {
  /** SHA-256 of the certificate. */
  readonly digest: string;
}

/** Host keys that heartbeats published. */
interface PublishedKeys {
  /** Fingerprint of the key in the last heartbeat; `null` if it had no usable key. */
  publishing: string | null;
  unusableKey: boolean;
  /**
   * When the host last sent no usable key. An old agent does that, and an attacker could then publish a key for this
   * host.
   */
  withoutKeyAt: number | null;
  /** When and from where the pinned key itself was last published; `NEVER` if it was not. */
  pinSeenAt: number;
  pinSeenMonotonic: number | null;
  pinSeenFrom: string | null;
  /** The last published key and its result, cached so that a repeat needs no database query. */
  publication: { readonly text: string; readonly answer: PinAnswer } | null;
  /** Heartbeats with keys that an operator has not decided on, by fingerprint. */
  pendingHeartbeats: ReadonlyMap<string, { heartbeats: number; lastSeenAt: number; address: string }>;
}

const NO_PENDING: PublishedKeys['pendingHeartbeats'] = new Map();
const NONE: readonly never[] = [];

/** Returns a blank entry for `applyTrust` to fill in. */
export function createEntry(id: string): HostEntry {
  return {
    // A job reads the fields before `id` for many hosts each second, so they stay next to each other in memory.
    dirty: false,
    isInventoryDirty: false,
    settledUntilSeconds: 0,
    isWitnessedHere: false,
    witness: null,
    seenMonotonic: null,
    intervalMs: 0,
    refusedMonotonic: null,
    storedRefusal: null,
    id,
    status: 'unreadable',
    incarnation: 1,
    formerIncarnationUntil: null,
    reachableAt: null,
    isBanned: false,
    pool: null,
    inPoolSince: 0,
    isBornInPool: false,
    identities: [],
    knownMasterVersion: null,
    provenVersion: null,
    pinState: 'none',
    pinFingerprint: '',
    pinSuite: null,
    pinSince: 0,
    pinTrustSource: null,
    proofs: noProofs,
    otherKeys: NONE,
    assignments: [],
    hostTokens: [],
    areHostTokensReadable: true,
    areKeysReadable: true,
    isOutdated: false,
    wasSeenByToken: false,
    authMethods: noPolicy,
    lastSeenAt: NEVER,
    instances: noInstances,
    weakerInstances: noInstances,
    strongestSeenMonotonic: null,
    address: null,
    bundleId: '',
    isReissuing: false,
    isReloading: false,
    unprovenServers: undefined,
    revocations: undefined,
    agentVersion: null,
    upgrade: undefined,
    authMethod: null,
    certificate: null,
    certificateExpiresAt: null,
    reportsOverdue: false,
    version: null,
    skewMs: null,
    nextSpki: undefined,
    usedVersions: undefined,
    stored: null,
    storedMonotonic: NEVER,
    inventory: null,
    ceilings: null,
    publishing: null,
    unusableKey: false,
    withoutKeyAt: null,
    pinSeenAt: NEVER,
    pinSeenMonotonic: null,
    pinSeenFrom: null,
    publication: null,
    pendingHeartbeats: NO_PENDING,
    presentedOld: null,
    behind: null,
    weakerCredentialSeenAt: null,
    cloneAlertedAt: null,
    tokenReuseAlertedAt: null,
    refusals: NONE,
    tokenBudget: undefined,
    certificateBudget: undefined,
  };
}

/** Returns the host's assignment of the master key, or `undefined` if there is none yet or its row is corrupt. */
export function masterOf({ assignments }: Pick<HostTrust, 'assignments'>): AssignmentEntry['wanted'] {
  const [first] = assignments;
  return first?.secret === MASTER ? first.wanted : undefined;
}

/**
 * Returns the status that decisions should use. A host with a corrupt or outdated row counts as active, so that it
 * blocks rotations instead of being skipped.
 */
export function statusOf({ status, isOutdated }: Pick<HostTrust, 'status' | 'isOutdated'>): HostStatus {
  return status === 'unreadable' || isOutdated ? 'active' : status;
}

/** Whether the host has never used a credential that proves its identity. */
export function isUnproven({ pinState, provenVersion, wasSeenByToken }: HostTrust): boolean {
  return pinState === 'none' && provenVersion === null && !wasSeenByToken;
}

/** Whether a row of this host is corrupt. */
export function isUnreadable(entry: HostTrust): boolean {
  const { status, areKeysReadable, assignments, areHostTokensReadable } = entry;
  const areAssigned = assignments.every(({ wanted }) => wanted !== undefined);
  return status === 'unreadable' || !areKeysReadable || !areAssigned || !areHostTokensReadable;
}

/**
 * Updates the entry's trust state from the host's stored rows. If the incarnation has changed, also discards what
 * heartbeats of the former incarnation have shown.
 */
export function applyTrust(entry: HostEntry, stored: StoredTrust): void {
  const { host, keys, intactPin, assignments, hostTokens, authMethods } = stored;
  const [pin] = keys === 'unreadable' ? [intactPin] : keysInState(keys, 'pinned');
  if (host !== undefined && host.incarnation !== entry.incarnation) forgetFormerIncarnation(entry);
  entry.publication = null;
  entry.status = host === undefined || host.status === 'removed' ? 'unreadable' : intern(host.status);
  entry.incarnation = host?.incarnation ?? entry.incarnation;
  entry.formerIncarnationUntil = host?.former_incarnation_until ?? null;
  entry.reachableAt = host?.address ?? null;
  entry.identities = identitiesOf(host);
  entry.isBanned = host?.banned === 1;
  entry.knownMasterVersion = host?.known_master_version ?? null;
  entry.provenVersion = host?.proven_version ?? null;
  entry.areKeysReadable = keys !== 'unreadable';
  entry.pinState = pin !== undefined ? 'pinned' : keys === 'unreadable' ? 'unreadable' : 'none';
  entry.pinFingerprint = pin?.fingerprint ?? '';
  entry.pinSuite = pin === undefined ? null : suiteOf(pin.public);
  entry.pinSince = pin?.since ?? 0;
  entry.pinTrustSource = pin === undefined ? null : intern(pin.trust_source);
  entry.proofs = historyOf(pin);
  const others = keys === 'unreadable' ? NONE : keys.filter((key) => key !== pin);
  entry.otherKeys = others.length === 0 ? NONE : others;
  entry.assignments = applyAssignments(entry.assignments, assignments);
  applyHostTokens(entry, hostTokens);
  entry.authMethods = authMethods;
  entry.ceilings = stored.ceilings;
  applyMember(entry, stored);
}

function applyMember(entry: HostEntry, { member }: StoredTrust): void {
  const isMember = typeof member === 'object' && member.state === 'member';
  entry.pool = isMember ? intern(member.pool) : null;
  entry.inPoolSince = isMember ? member.since : 0;
  entry.isBornInPool = isMember && member.joined_by !== null;
}

/** Discards the observations of the former incarnation, which do not apply to the new one. */
function forgetFormerIncarnation(entry: HostEntry): void {
  entry.version = null;
  entry.inventory = null;
  entry.certificate = null;
  entry.certificateExpiresAt = null;
  entry.presentedOld = null;
  entry.behind = null;
  entry.cloneAlertedAt = null;
  entry.weakerCredentialSeenAt = null;
  entry.instances = noInstances;
  entry.weakerInstances = noInstances;
  entry.strongestSeenMonotonic = null;
  entry.pinSeenAt = NEVER;
  entry.pinSeenMonotonic = null;
  entry.pinSeenFrom = null;
  entry.pendingHeartbeats = NO_PENDING;
  entry.unusableKey = false;
  entry.withoutKeyAt = null;
}

/** Signs of a cloned host or an attacker. */
interface HostAlerts {
  /** When the host last authenticated with an older version than it has proven. */
  presentedOld: { readonly version: number; readonly monotonicMs: number } | null;
  /** An instance that used an older version since the current instance's last heartbeat. */
  behind: { readonly instance: string; readonly address: string } | null;
  /** When the hub last got a heartbeat for this host with a weaker credential than the host itself uses. */
  weakerCredentialSeenAt: number | null;
  cloneAlertedAt: number | null;
  tokenReuseAlertedAt: number | null;
  /** The requests in this host's name that this replica has refused: one item for each reason, newest first. */
  refusals: readonly (Omit<RefusedRequest, 'at'> & { readonly atMs: number })[];
}
