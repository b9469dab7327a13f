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
    .catch((error: unknown) => postpone(hub, 'the hub cannot grant a restart slot', entry.id, error))
    .then(answer);
}

/**
 * Returns the names of the token files and checks whose programs may accept a version after its deadline. Reads only this
 * host's state and the cache, so no other host can delay the restart.
 */
function listUrgentRestarts(hub: Using<'evidence'>, entry: HostEntry, body: HeartbeatBody): string[] {
  const { tokenFiles = [], services = [] } = body;
  const isOverdue = (secret: string, accept: readonly number[], mayAccept: readonly number[]): boolean => {
    const facts = { accept, mayAccept, versions: hub.secrets.versions(secret), rotation: hub.secrets.rotation(secret) };
    return skipsRestartQueue(facts, hub.clock.now());
  };
  const files = tokenFiles.filter(({ secret, state, revision }) => {
    const assignment = assignmentOf(entry, secret);
    if (assignment?.wanted === undefined) return false;
    // An outdated file gets its delivery in the same response, so the restart needs no further heartbeat.
    if (state !== 'unreloaded' && revision === assignment.wanted.revision) return false;
    return isOverdue(secret, assignment.wanted.accept, versionsOnHost(hub, entry, assignment));
  });
  // A check shows that a reload has had no effect. A host that only loses the secret leaves its server's files as they are.
  const checks = services.filter(({ secret, check, probe }) => {
    if (check === undefined || probe === null) return false;
    const accept = assignmentOf(entry, secret)?.wanted?.accept ?? [];
    return accept.length > 0 && isOverdue(secret, accept, probe.accepts);
  });
  return [...files, ...checks].map(({ name }) => name);
}
