/**
 * Selects the agent instance whose heartbeats update a host's status, so that two machines with one identity do not
 * overwrite each other.
 */
import { type InstanceNote, isHostFresh, isStillSeen, noteInstance } from '@rollcall/core/liveness';
import type { AuthenticatedHost } from '../auth/authenticate.ts';
import type { HubMemory } from '../hub.ts';
import type { HostEntry } from '../registry/registry.ts';
import type { ReceivedHeartbeat } from './received-heartbeat.ts';

export interface FollowedInstance {
  readonly kind: InstanceNote['kind'] | 'behind' | 'weaker_credential';
  /** Whether this heartbeat updates the host's status. */
  readonly moves: boolean;
}

export function followInstance(hub: HubMemory, heartbeat: ReceivedHeartbeat): FollowedInstance {
  const followed = follow(heartbeat);
  if (followed.kind !== 'rising') hub.counts.add('instances', followed.kind);
  return followed;
}

function follow({ sender, body, from, time }: ReceivedHeartbeat): FollowedInstance {
  const { entry, version } = sender;
  // Only the agent knows its instance id, so a matching id identifies it even with a weaker credential.
  const { current } = entry.instances;
  if (!isStrongest(sender) && current?.instance !== body.instance) return followWeaker({ sender, body, time });
  // A sender with an old master key version must not become the current instance of a host that has already switched.
  if (isBehind(entry, version)) {
    entry.behind = { instance: body.instance, address: from };
    return { kind: 'behind', moves: false };
  }
  const isNowFresh = isHostFresh(entry, time.monotonicMs);
  const note = noteInstance(entry.instances, body.instance, body.seq, isNowFresh);
  // In place, so that an ordinary heartbeat stores no new object in the entry.
  if (note.kind === 'rising' && current !== null) current.seq = body.seq;
  else entry.instances = note.state;
  // A host with a restored disk catches up under the same instance id. Heartbeats from another instance during that
  // time indicate a clone.
  if (entry.behind?.instance === body.instance) entry.behind = null;
  const hasSecondInstance = note.kind === 'rising' && entry.behind !== null;
  return hasSecondInstance ? { kind: 'clone', moves: true } : note;
}

/**
 * A heartbeat with a random token, from another program or an attacker, updates the host only while its agent is
 * offline.
 */
function followWeaker({ sender: { entry }, body, time }: Omit<ReceivedHeartbeat, 'from'>): FollowedInstance {
  const isAlone = !isStillSeen(entry, entry.strongestSeenMonotonic, time.monotonicMs);
  const isNowFresh = isHostFresh(entry, time.monotonicMs);
  const note = noteInstance(entry.weakerInstances, body.instance, body.seq, isNowFresh);
  entry.weakerInstances = note.state;
  if (isAlone || note.kind === 'replay') return note;
  entry.weakerCredentialSeenAt = time.nowMs;
  return { kind: 'weaker_credential', moves: false };
}

/** Whether `version` is older than the master key version that the host has proven. */
export function isBehind({ provenVersion }: HostEntry, version: number | null): boolean {
  return provenVersion !== null && version !== null && version < provenVersion;
}

/** A random token is weaker than the derived token of an agent. */
export function isStrongest({ version, entry }: AuthenticatedHost): boolean {
  return version !== null || entry.provenVersion === null;
}
