/** A shared token's rotation and the observations needed to advance it. */
import {
  type Blocker,
  type Caller,
  findBlockers,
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
  const blockers = (await isHandoverOver(hub, db, rotation)) ? [] : blockersOf(hub, rotation, participants);
  return { rotation, participants, callersBehind, blockers };
}

/** Once the version of a superseded rehearsal is refused, waiting for its callers no longer helps them. */
async function isHandoverOver({ vault, clock }: Hub, db: Db, { phase, secret }: Rotation): Promise<boolean> {
  if (phase !== 'planned') return false;
  return !(await listVersions(db, vault, secret)).some((version) => isEnabled(version, clock.now()));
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
