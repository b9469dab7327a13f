/** A shared token's rotation and the observations needed to advance it. */
import {
  type Blocker,
  type Caller,
  findBlockers,
  findHandoverBlockers,
  isEnabled,
  isRunning,
  type Participant,
  type Rotation,
  retiringVersion,
} from '@rollcall/core/rotation';
import type { Db } from '../database/schema.ts';
import type { Hub, HubData, HubPorts } from '../hub.ts';
import { reportedWithinMs } from '../secrets/evidence.ts';
import { listVersions } from '../secrets/secrets.ts';
import { observeParticipants } from './observe-participants.ts';

export interface TokenView {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
  readonly blockers: readonly Blocker[];
  /** Callers whose latest request used the retiring version, newest first. */
  readonly callersBehind: readonly Caller[];
}

export async function viewToken(hub: Hub, db: Db, rotation: Rotation): Promise<TokenView> {
  const participants: Participant[] = [];
  await observeParticipants(hub, db, rotation.secret, rotation, (participant) => participants.push(participant));
  const callersBehind = isRunning(rotation) ? hub.callers.behind(rotation.secret, retiringVersion(rotation)) : [];
  const blockers =
    rotation.phase === 'planned'
      ? await blockersOfHandover(hub, db, rotation, participants)
      : blockersOf(hub, rotation, participants);
  return { rotation, participants, callersBehind, blockers };
}

async function blockersOfHandover(
  hub: Hub,
  db: Db,
  rotation: Rotation,
  participants: readonly Participant[],
): Promise<readonly Blocker[]> {
  const { quietWindowMs, heartbeatMs } = hub.settings;
  const clock = { nowMs: hub.clock.now(), quietWindowMs, heartbeatMs };
  const outgoing = (await listVersions(db, hub.vault, rotation.secret)).find((one) => isEnabled(one, clock.nowMs));
  // Once the version of the superseded rotation is refused, waiting for its callers no longer helps them.
  if (outgoing === undefined) return [];
  const callers = hub.callers.behind(rotation.secret, outgoing.version);
  return [...blockersOf(hub, rotation, participants), ...findHandoverBlockers(rotation, callers, clock)];
}

function blockersOf(
  hub: HubData & HubPorts,
  rotation: Rotation,
  participants: readonly Participant[],
): readonly Blocker[] {
  const policy = {
    quietWindowMs: hub.settings.quietWindowMs,
    reportedWithinMs: reportedWithinMs(hub.settings),
  };
  const observations = { hosts: [], participants, replicas: [], verifyUntilMs: null };
  return findBlockers(rotation, observations, policy, hub.clock.now());
}
