/**
 * Keeps this replica in step with the other hub processes that share its database. It loads their changes to the time,
 * keys and secrets, and publishes what it has loaded (its "holdings"). A rotation advances only when every replica has
 * loaded its current phase.
 */
import { hash } from 'node:crypto';
import { limits } from '@rollcall/core/limits';
import { findLacks, type Holdings, holdingOf, type Rotation } from '@rollcall/core/rotation';
import { type ReplicaRow, version } from '@rollcall/protocol';
import { keepAuditTree } from '../../audit/audit.ts';
import { readChangeMark } from '../../database/changes.ts';
import type { Db } from '../../database/schema.ts';
import { beforeWrites, readSnapshot } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { idOfKeys, reloadHubKeys } from '../../keys/hub-keys/hub-keys.ts';
import { recordHubKeys } from '../../keys/hub-keys/recorded-hub-keys.ts';
import { listRunning } from '../../secrets/rotation/rotations.ts';
import { reloadScanRequests } from '../../secrets/scans/request-scans.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { followTime } from '../restore/accept-time.ts';
import { rotatorOf } from '../rotate/rotator-of.ts';

type Deps = Using<'keys' | 'replicas'>;

/**
 * Makes each writing transaction first load the audit tree and, if other replicas exist, the stored time, epoch, keys
 * and certificate authorities. Call it once at startup.
 */
export function followReplicas(hub: Deps): void {
  hub.clock.onFollow((epoch, hasJumped) => {
    hub.epoch = Math.max(hub.epoch, epoch);
    // Skews measured against the old time must not confirm another jump.
    if (hasJumped) for (const entry of hub.registry.cached()) entry.skewMs = null;
  });
  beforeWrites(hub.db, async (tx) => {
    keepAuditTree(tx, hub.vault);
    if (hub.replicas.others().length === 0) return;
    const follow = await hub.clock.prepareToFollow(tx);
    follow();
    await reloadKeys(hub, tx);
  });
}

/**
 * The periodic job that synchronizes this replica. It calls `syncReplica` only when needed, because each SQL statement
 * costs both the hub and PostgreSQL a wake-up.
 */
export class ReplicaJob {
  readonly #hub: Using<'releases' | 'evidence' | 'keys' | 'replicas'>;
  #syncedMark = '';
  #running: readonly Rotation[] = [];
  #busyUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether the last round found other replicas and no recent trust change, and every running rotation was in the
   * observe phase without a deadline.
   */
  isQuiet = false;
  /** Whether `isQuiet` is true and no rotation is running. */
  isIdle = false;

  constructor(hub: Using<'releases' | 'evidence' | 'keys' | 'replicas'>) {
    this.#hub = hub;
  }

  /**
   * Runs one round. While `isQuiet`, it only publishes this replica's report, and otherwise it synchronizes in full.
   */
  async run(): Promise<void> {
    const hub = this.#hub;
    // A replica that is alone loads no rotations, so a new replica counts as a change.
    const mark = JSON.stringify([await readChangeMark(hub.db), hub.replicas.others().map(({ id }) => id)]);
    const hasChanged = mark !== this.#syncedMark;
    const isMoving = this.#running.some(({ phase, terms }) => phase !== 'observe' || terms.deadlineMs !== null);
    const isBusy = hasChanged || isMoving || hub.clock.monotonic() <= this.#busyUntilMs;
    this.isQuiet = !isBusy && hub.replicas.others().length > 0;
    this.isIdle = this.isQuiet && this.#running.length === 0;
    if (this.isQuiet) return report(hub, this.#running);
    const running = await syncReplica(hub);
    // Stay busy for a while, because a new time is stored shortly after its audit record.
    if (hasChanged) this.#busyUntilMs = hub.clock.monotonic() + limits.replicaRenewMs;
    this.#running = running;
    this.#syncedMark = mark;
  }
}

/**
 * Loads the other replicas' changes, publishes this replica's report, and saves the trust record. Returns the running
 * rotations that it loaded. A replica that is alone only reloads its keys, and returns an empty list.
 */
export async function syncReplica(hub: Using<'evidence' | 'keys' | 'replicas'>): Promise<readonly Rotation[]> {
  if (hub.replicas.others().length === 0) {
    // A replica may have changed the keys just before it stopped.
    await reloadKeys(hub, hub.db);
    await recordHubKeys(hub, hub.keys.get());
    // No other replica needs a full report. Publishing renews this replica's row, and notices a new replica.
    await hub.replicas.publish({ holds: {}, settings: { ...hub.settings }, recordedUntilMs: 0 });
    if (hub.replicas.others().length === 0) return [];
  }
  const running = await load(hub);
  await report(hub, running);
  await recordHubKeys(hub, hub.keys.get());
  await hub.trust.save();
  return running;
}

/** Publishes what this replica has loaded, and up to when it has stored its evidence of token use. */
async function report(hub: Using<'evidence' | 'keys' | 'replicas'>, running: readonly Rotation[]): Promise<void> {
  const applied = running.filter((rotation) => rotatorOf(rotation.secret).hasPassedOwnProbe?.(hub, rotation) ?? true);
  const holds = holdingsOf(hub, applied);
  const recordedUntilMs = await hub.evidence.flush();
  await hub.replicas.publish({ holds, settings: { ...hub.settings }, recordedUntilMs });
}

/**
 * Returns the state of each replica, with this one first. If the database is unavailable, or `isDatabaseSilent` says
 * so, it reports itself and what it last knew about the others.
 */
export async function listReplicas(hub: Deps, isDatabaseSilent = false): Promise<ReplicaRow[]> {
  const { replicas } = hub;
  const running = isDatabaseSilent ? undefined : await load(hub).catch(() => undefined);
  const wanted = running === undefined ? {} : holdingsOf(hub, running);
  const own = { id: replicas.id, name: replicas.name, version, isSilent: !replicas.isCurrent(), holds: wanted };
  return [own, ...replicas.others()].map((replica) => {
    const lacks = findLacks(wanted, replica.holds);
    const state = replica.isSilent ? 'silent' : lacks.length > 0 ? 'behind' : 'current';
    return { name: replica.name, version: replica.version, state, leader: replica.id === replicas.leader(), lacks };
  });
}

/**
 * Updates the caches, and returns the running rotations. Reads the rotations first, so that the caches are at least as
 * new as the phases that this replica reports.
 */
async function load(hub: Deps): Promise<Rotation[]> {
  const running = await readSnapshot(hub.db, async (tx) => {
    await hub.replicas.read(tx);
    await reloadKeys(hub, tx);
    return listRunning(tx, hub.vault);
  });
  await followTime(hub);
  await hub.registry.catchUp();
  // The rotation job reports corrupt rotations.
  return [...running.values()].filter((rotation) => rotation !== 'unreadable');
}

function holdingsOf(hub: Using<'keys'>, rotations: readonly Rotation[]): Holdings {
  const { secrets } = hub;
  const accepted = [MASTER, ...secrets.tokens()].sort().map((name) => [name, secrets.accepts(name)]);
  const loaded = {
    epoch: String(hub.epoch),
    'hub keys': idOfKeys(hub.keys.get()),
    'trust bundle': hub.authorities.bundleId,
    'secret versions': hash('sha256', JSON.stringify(accepted), 'base64url'),
  };
  return Object.assign(loaded, ...rotations.map(holdingOf)) as Holdings;
}

/**
 * Reloads the hub keys and authorities. If a row is corrupt, the replica keeps what it has, so that writes continue.
 */
async function reloadKeys({ vault, keys, authorities }: Using<'keys'>, db: Db): Promise<void> {
  await awaitOrUnreadable(reloadHubKeys(db, vault, keys));
  await awaitOrUnreadable(authorities.reload(db));
}

/** Reloads the instructions for hosts that another replica may have changed: the rollout, restart slots and scans. */
export async function reloadInstructions(hub: Using<'releases' | 'evidence'>): Promise<void> {
  await hub.releases.reload();
  await hub.restartTurns.reload();
  await reloadScanRequests(hub);
}
