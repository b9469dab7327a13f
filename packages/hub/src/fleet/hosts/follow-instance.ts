/**
 * Selects the agent instance whose heartbeats update a host's status, so that two machines with one identity do not
 * overwrite each other.
 */

import { limits } from '@rollcall/core/limits';
import { type InstanceNote, isHostFresh, isStillSeen, noteInstance } from '@rollcall/core/liveness';
import type { evaluateSender } from '../../access/authentication/strongest-credential.ts';
import { appendAudit } from '../../audit/audit.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics } from '../../hub.ts';
import type { HostEntry } from '../registry/registry.ts';
import type { ReceivedHeartbeat } from './received-heartbeat.ts';

interface FollowedInstance {
  readonly kind: InstanceNote['kind'] | 'behind' | 'weaker_credential';
  /** Whether this heartbeat updates the host's status. */
  readonly moves: boolean;
}

type Strength = ReturnType<typeof evaluateSender>;

export function followInstance(hub: Basics, heartbeat: ReceivedHeartbeat, strength: Strength): FollowedInstance {
  const followed = follow(heartbeat, strength);
  if (followed.kind !== 'rising') hub.counts.add('instances', followed.kind);
  return followed;
}

function follow({ sender, body, from, time }: ReceivedHeartbeat, strength: Strength): FollowedInstance {
  const { entry, version } = sender;
  const { current } = entry.instances;
  // Only the agent knows its instance id, so a matching id identifies it with a weaker token. It does not replace a
  // certificate: one high `seq` would turn the agent's later heartbeats into replays.
  const isAgent = strength === 'strongest' || (strength === 'weaker' && current?.instance === body.instance);
  if (!isAgent) return followWeaker({ sender, body, time });
  // A sender with an old master key version must not become the current instance of a host that has already switched.
  if (isBehind(entry, version)) {
    entry.behind = { instance: body.instance, address: from };
    return { kind: 'behind', moves: false };
  }
  // Weaker heartbeats keep the host fresh, but must not keep a replaced instance from returning.
  const isNowFresh =
    isStillSeen(entry, entry.strongestSeenMonotonic, time.monotonicMs) && isHostFresh(entry, time.monotonicMs);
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

/** A weaker heartbeat, from another program or an attacker, shows the host as online only while its agent is not. */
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

/** Records that two machines use the same identity. Alerts are rate limited. */
export async function recordClone(hub: Basics, { sender, from, time }: ReceivedHeartbeat): Promise<void> {
  const { entry } = sender;
  // The registry follows the agent that started last, so a heartbeat that reveals a clone comes from the earlier one.
  // An agent with an outdated master key version is never followed, so the order of the starts is unknown then.
  const addresses =
    entry.behind === null
      ? { startedFirst: from, startedLater: entry.address }
      : { upToDate: from, outdated: entry.behind.address };
  entry.behind = null;
  const now = hub.clock.monotonic();
  if (entry.cloneAlertedAt !== null && now - entry.cloneAlertedAt < limits.cloneAlertMs) return;
  entry.cloneAlertedAt = now;
  hub.log.warn('two agents use the same host identity; check that both addresses are yours', {
    host: entry.id,
    ...addresses,
  });
  await transact(hub.db, (tx) =>
    appendAudit(tx, {
      at: time.nowMs,
      actor: { id: entry.id, kind: 'host', authMethod: sender.authMethod, verified: true },
      action: 'host.cloned',
      target: entry.id,
      outcome: 'refused',
      // Without the instance id, with which a reader could use up the rate limit of the real agent.
      details: addresses,
    }),
  );
}
