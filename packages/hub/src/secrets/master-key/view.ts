/** A master key rotation and the observations needed to advance it. */

import { RollcallError } from '@rollcall/core/errors';
import { findMasterBlockers } from '@rollcall/core/internal/blockers';
import {
  type Blocker,
  isWindowOpen,
  type RegisteredHost,
  type Rotation,
  type Sweep,
  startSweep,
} from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Caches, Hub, Using } from '../../hub.ts';
import { REPLICA } from '../evidence/evidence.ts';
import { findRotation } from '../rotation/rotations.ts';
import { listMasterVersions, type MasterVersionRecord } from '../versions/master-versions.ts';
import { observeRegistry } from './observe-registry.ts';

interface RegistryView {
  readonly masterVersions: readonly MasterVersionRecord[];
  readonly sweep: Sweep;
}

export interface RotationView extends RegistryView {
  readonly hosts: readonly RegisteredHost[];
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
  /** When the hub stops accepting the old version; `null` if that version no longer exists, or was revoked. */
  readonly verifyUntilMs: number | null;
}

/** `db`: see `Registry.visitAll`. The result does not retain the hosts; pass `visit` to collect them. */
export async function viewRegistry(
  hub: Using<'evidence'>,
  db: Db,
  rotation: Rotation | null,
  visit?: (host: RegisteredHost) => void,
): Promise<RegistryView> {
  const masterVersions = (await listMasterVersions(db, hub.vault)).map((version) => {
    // After a restore, the trust record can reject the old version before its deadline.
    const hasEndedEarly = isWindowOpen(version.verifyUntilMs, hub.clock.now()) && hub.trust.refuses(version.value);
    return hasEndedEarly ? { ...version, verifyUntilMs: null } : version;
  });
  const sweep = startSweep(masterVersions, hub.clock.now());
  await observeRegistry(hub, db, rotation, masterVersions, (host) => {
    sweep.add(host);
    visit?.(host);
  });
  return { masterVersions, sweep: sweep.end() };
}

export async function viewRotation(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<RotationView> {
  const hosts: RegisteredHost[] = [];
  const view = await viewRegistry(hub, db, rotation, (host) => hosts.push(host));
  const verifyUntilMs = view.masterVersions.find(({ version }) => version === rotation.from)?.verifyUntilMs ?? null;
  return { ...view, hosts, rotation, verifyUntilMs, blockers: blockersOf(hub, rotation, hosts, verifyUntilMs) };
}

/** Finds a rotation by id, or the latest rotation of the named secret. */
export async function readRotation(hub: Pick<Hub, 'vault'>, db: Db, idOrSecret: string): Promise<Rotation> {
  const rotation = await findRotation(db, hub.vault, idOrSecret);
  if (rotation === undefined) throw new RollcallError('rotation_unknown');
  return rotation;
}

function blockersOf(
  hub: Caches,
  rotation: Rotation,
  hosts: readonly RegisteredHost[],
  verifyUntilMs: number | null,
): readonly Blocker[] {
  const replicas = [thisReplica(hub, rotation)];
  const observations = { hosts, participants: [], replicas, verifyUntilMs };
  return findMasterBlockers(rotation, observations, { quietWindowMs: 0, reportedWithinMs: 0 }, hub.clock.now());
}

/**
 * This replica's versions come from the object that verifies requests, not from the database.
 */
function thisReplica(hub: Caches, rotation: Rotation) {
  const holds = [hub.secrets.masterVersion('current')?.version, hub.secrets.masterVersion('previous')?.version];
  return {
    id: REPLICA,
    holds: holds.filter((version): version is number => version !== undefined),
    sinceMs: rotation.phaseStartedAtMs,
  };
}
