/** Issues a shared token's assignment again if a heartbeat shows that the stored one cannot bring the host up to date. */
import { classifyAssignment } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { transact } from '../../database/transaction.ts';
import { type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { type AssignmentRecord, issueRevisions, listAssignments } from '../../secrets/assignments/assignments.ts';
import { gapOf } from '../../secrets/assignments/hosts-ahead.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { findLaterVersions } from '../../secrets/assignments/withhold-tokens.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { queueWrite } from '../../transactions/queue-write.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { keepLaterTokens } from '../turnover/redeem-ticket.ts';

/** Corrects one secret per heartbeat. Adds no field, because the new assignment is among the deliveries. */
export function correctAssignments(
  hub: Using<'evidence'>,
  { sender: { entry }, body, isFollowed }: RecordedHeartbeat,
): Part {
  if (!isFollowed || hub.trust.problem !== null) return '';
  const later = entry.assignments.flatMap(({ wanted }) => (wanted && findLaterVersions(hub, body, wanted)) ?? []);
  const write = (change: () => Promise<void>): Part =>
    queueWrite(hub, () => change().then(() => catchUp(hub)))
      .catch((error: unknown) =>
        postpone(hub, 'the hub cannot correct the secret versions assigned to a host', entry.id, error),
      )
      .then(() => '');
  if (later.length > 0)
    return write(() => transact(hub.db, (tx) => keepLaterTokens(hub, tx, { host: entry.id, held: later })));
  for (const { secret, wanted } of entry.assignments) {
    if (secret === MASTER || wanted === undefined) continue;
    const isDiverged = classifyAssignment(body.held[secret], wanted) === 'diverged';
    if (!isDiverged && !hasMissedDisable(hub, entry, wanted)) continue;
    return write(() => reissue(hub, wanted, isDiverged));
  }
  return '';
}

/** A restored hub disables a version at once, but tells a host only when it knows that host's tokens. */
export function hasMissedDisable(hub: Using<'evidence'>, entry: HostEntry, wanted: AssignmentRecord): boolean {
  const { secret, epoch, accept, send } = wanted;
  if (epoch >= hub.epoch || accept.length < 2 || hub.secrets.retiring(secret) !== null) return false;
  const accepted = hub.secrets.accepts(secret);
  const isOutdated = accepted.includes(send) && accept.some((version) => !accepted.includes(version));
  return isOutdated && gapOf(hub, entry, secret) === null;
}

async function reissue(
  hub: Using<'evidence'>,
  { host, secret, revision }: AssignmentRecord,
  always: boolean,
): Promise<void> {
  await transact(hub.db, async (tx) => {
    const before = (await listAssignments(tx, hub.vault, secret, [host])).get(host);
    if (typeof before !== 'object' || before.revision !== revision) return;
    if (!isDrop(before)) await issueAssignments(hub, tx, secret, [host], { always });
    else await issueRevisions(tx, hub.vault, [{ ...before, epoch: hub.epoch, issuedAt: hub.clock.now(), before }]);
  });
}
