/** Keeps this replica in step with the others, and tells them what it has loaded. */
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

/** Call once at startup. Writing transactions then use the stored time, epoch, keys, authorities and audit tree. */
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

/** Calls `syncReplica` only when needed, because each statement costs both the hub and PostgreSQL a wake-up. */
export class ReplicaJob {
  readonly #hub: Using<'releases' | 'evidence' | 'keys' | 'replicas'>;
  #syncedMark = '';
  #running: readonly Rotation[] = [];
  #busyUntilMs = Number.NEGATIVE_INFINITY;
  /** The last round found other replicas, no recent change of trust, and only rotations that observe without a deadline. */
  isQuiet = false;
  /** Like `isQuiet`, without any running rotation. */
  isIdle = false;

  constructor(hub: Using<'releases' | 'evidence' | 'keys' | 'replicas'>) {
    this.#hub = hub;
  }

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

/** Returns the running rotations that this replica has loaded for its report. */
export async function syncReplica(hub: Using<'evidence' | 'keys' | 'replicas'>): Promise<readonly Rotation[]> {
  if (hub.replicas.others().length === 0) {
    // A replica may have changed the keys just before it stopped.
    await reloadKeys(hub, hub.db);
    await recordHubKeys(hub, hub.keys.get());
    // No other replica needs a report. The renewal notices a new replica.
    await hub.replicas.publish({ holds: {}, settings: { ...hub.settings }, recordedUntilMs: 0 });
    if (hub.replicas.others().length === 0) return [];
  }
  const running = await load(hub);
  await report(hub, running);
  await recordHubKeys(hub, hub.keys.get());
  await hub.trust.save();
  return running;
}

async function report(hub: Using<'evidence' | 'keys' | 'replicas'>, running: readonly Rotation[]): Promise<void> {
  const applied = running.filter((rotation) => rotatorOf(rotation.secret).hasPassedOwnProbe?.(hub, rotation) ?? true);
  const holds = holdingsOf(hub, applied);
  const recordedUntilMs = await hub.evidence.flush();
  await hub.replicas.publish({ holds, settings: { ...hub.settings }, recordedUntilMs });
}

/** This replica comes first. Without the database, it reports itself and what it last knew about the others. */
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

/** Reads the rotations first, so that the caches are at least as new as the phases that this replica reports. */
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

/** A corrupt row must not stop all writes. The replica keeps the keys that it has. */
async function reloadKeys({ vault, keys, authorities }: Using<'keys'>, db: Db): Promise<void> {
  await awaitOrUnreadable(reloadHubKeys(db, vault, keys));
  await awaitOrUnreadable(authorities.reload(db));
}

/** Reads the instructions for hosts that another replica may have changed: the rollout, restart turns and scans. */
export async function reloadInstructions(hub: Using<'releases' | 'evidence'>): Promise<void> {
  await hub.releases.reload();
  await hub.restartTurns.reload();
  await reloadScanRequests(hub);
}
