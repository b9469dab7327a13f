/** Keeps this replica in step with the others, and tells them what it has loaded. */
import { hash } from 'node:crypto';
import { findLacks, type Holdings, holdingOf, type Rotation } from '@rollcall/core/rotation';
import { type ReplicaRow, version } from '@rollcall/protocol';
import { idOfKeys, reloadHubKeys } from '../certificates/hub-keys.ts';
import { recordHubKeys } from '../certificates/recorded-hub-keys.ts';
import type { Db, Tx } from '../database/schema.ts';
import { beforeWrites, readSnapshot } from '../database/transaction.ts';
import { awaitOrUnreadable } from '../database/trust-row.ts';
import type { Hub } from '../hub.ts';
import { kindOf } from '../rotation/kind-of.ts';
import { findRunning } from '../secrets/rotations.ts';
import { MASTER } from '../secrets/secrets.ts';
import { followTime } from './accept-time.ts';

/** Call once at startup. Writing transactions then use the stored time, epoch, keys and authorities. */
export function followReplicas(hub: Hub): void {
  hub.clock.onFollow((epoch, hasJumped) => {
    hub.epoch = Math.max(hub.epoch, epoch);
    // Skews measured against the old time must not confirm another jump.
    if (hasJumped) for (const entry of hub.registry.entries()) entry.skewMs = null;
  });
  beforeWrites(hub.db, async (tx) => {
    if (hub.replicas.others().length === 0) return;
    const follow = await hub.clock.prepareToFollow(tx);
    follow();
    await reloadKeys(hub, tx);
  });
}

export async function syncReplica(hub: Hub): Promise<void> {
  const settings = { ...hub.settings };
  if (hub.replicas.others().length === 0) {
    // A replica may have changed the keys just before it stopped.
    await reloadKeys(hub, hub.db);
    await recordHubKeys(hub, hub.keys.get());
    // No other replica needs a report. The renewal notices a new replica.
    await hub.replicas.publish({ holds: {}, settings, recordedUntilMs: 0 });
    if (hub.replicas.others().length === 0) return;
  }
  const { wanted, running } = await load(hub);
  const applied = running.filter((rotation) => kindOf(rotation.secret).hasPassedOwnProbe?.(hub, rotation) ?? true);
  const recordedUntilMs = await hub.evidence.flush();
  await hub.replicas.publish({ holds: withRotations(wanted, applied), settings, recordedUntilMs });
  await recordHubKeys(hub, hub.keys.get());
  await hub.trust.save();
}

/** This replica comes first. Without the database, it reports itself and what it last knew about the others. */
export async function listReplicas(hub: Hub): Promise<ReplicaRow[]> {
  const { replicas } = hub;
  const loaded = await load(hub).catch(() => undefined);
  const wanted = loaded === undefined ? {} : withRotations(loaded.wanted, loaded.running);
  const own = { id: replicas.id, name: replicas.name, version, isSilent: !replicas.isCurrent(), holds: wanted };
  return [own, ...replicas.others()].map((replica) => {
    const lacks = findLacks(wanted, replica.holds);
    const state = replica.isSilent ? 'silent' : lacks.length > 0 ? 'behind' : 'current';
    return { name: replica.name, version: replica.version, state, leader: replica.id === replicas.leader(), lacks };
  });
}

/** Reads the rotations first, so that the caches are at least as new as the phases that this replica reports. */
async function load(hub: Hub): Promise<{ readonly wanted: Holdings; readonly running: readonly Rotation[] }> {
  const { secrets } = hub;
  const running = await readSnapshot(hub.db, async (tx) => {
    await hub.replicas.read(tx);
    await reloadKeys(hub, tx);
    return listRunning(hub, tx);
  });
  await followTime(hub);
  await hub.registry.catchUp();
  const accepted = [MASTER, ...secrets.tokens()].sort().map((name) => [name, secrets.accepts(name)]);
  const wanted = {
    epoch: String(hub.epoch),
    'hub keys': idOfKeys(hub.keys.get()),
    'trust bundle': hub.authorities.bundleId,
    'secret versions': hash('sha256', JSON.stringify(accepted), 'base64url'),
  };
  return { wanted, running };
}

/** A corrupt row must not stop all writes. The replica keeps the keys that it has. */
async function reloadKeys({ vault, keys, authorities }: Hub, db: Db): Promise<void> {
  await awaitOrUnreadable(reloadHubKeys(db, vault, keys));
  await awaitOrUnreadable(authorities.reload(db));
}

/** Skips corrupt rotations, which the rotation job reports. */
async function listRunning({ vault }: Hub, tx: Tx): Promise<Rotation[]> {
  const query = tx.selectFrom('rotations').select('secret').where('phase', 'not in', ['done', 'rolled_back']);
  const running: Rotation[] = [];
  for (const { secret } of await query.orderBy('secret').execute()) {
    const rotation = await awaitOrUnreadable(findRunning(tx, vault, secret));
    if (rotation !== undefined && rotation !== 'unreadable') running.push(rotation);
  }
  return running;
}

function withRotations(holdings: Holdings, rotations: readonly Rotation[]): Holdings {
  return Object.assign({}, holdings, ...rotations.map(holdingOf)) as Holdings;
}
