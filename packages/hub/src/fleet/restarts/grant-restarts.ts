/** Tells a host which programs it may restart: those whose turn it is, and those that cannot wait for a turn. */
import { skipsRestartQueue } from '@rollcall/core/rotation';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { Using } from '../../hub.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { versionsOnHost } from '../../secrets/versions/unconfirmed-hosts.ts';
import { queueWrite } from '../../transactions/queue-write.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';
import type { HostEntry } from '../registry/host-entry.ts';
import type { HostInstance } from './instances.ts';

/** Present even if it is empty, because an agent takes a missing field for a hub that grants no turns. */
export const NO_TURNS = ',"turns":[]';

/** The programs in `held` get no new turn. */
export function grantRestarts(
  hub: Using<'evidence'>,
  { sender: { entry }, body, isFollowed }: RecordedHeartbeat,
  held: readonly string[] = [],
): Part {
  const { askedTurns = [] } = body;
  const answer = (granted: readonly HostInstance[]): string => {
    const urgent = listUrgentRestarts(hub, entry, body);
    const names = new Set([...granted.flatMap(({ tokenFiles }) => tokenFiles), ...urgent]);
    return (
      field('restart', [...names]) +
      field('urgentRestart', urgent) +
      field('turnHolders', askedTurns.length > 0 ? hub.restartTurns.listHolders(entry, askedTurns) : []) +
      (field(
        'turns',
        granted.map(({ id }) => id),
      ) || NO_TURNS)
    );
  };
  const granted = isFollowed ? hub.restartTurns.take(entry, (write) => queueWrite(hub, write), held, askedTurns) : [];
  if (Array.isArray(granted)) return (body.tokenFiles ?? body.askedTurns) === undefined ? NO_TURNS : answer(granted);
  return granted
    .catch((error: unknown) => postpone(hub, 'the hub cannot grant a restart', entry.id, error))
    .then(answer);
}

/** Returns names of token files. Reads only this host's state and the cache, so no other host can delay the restart. */
function listUrgentRestarts(hub: Using<'evidence'>, entry: HostEntry, { tokenFiles = [] }: HeartbeatBody): string[] {
  return tokenFiles.flatMap(({ name, secret, state, revision }) => {
    const assignment = assignmentOf(entry, secret);
    if (assignment?.wanted === undefined) return [];
    // An outdated file gets its delivery in the same response, so the restart needs no further heartbeat.
    if (state !== 'unreloaded' && revision === assignment.wanted.revision) return [];
    const facts = {
      accept: assignment.wanted.accept,
      mayAccept: versionsOnHost(hub, entry, assignment),
      versions: hub.secrets.versions(secret),
      rotation: hub.secrets.rotation(secret),
    };
    return skipsRestartQueue(facts, hub.clock.now()) ? [name] : [];
  });
}
