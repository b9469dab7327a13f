/** Removes a host of an ephemeral pool. No rotation excludes it, because it hands in its evidence. */

import { type Actor, auditChange, hubActor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { readHost, updateHost } from '../../fleet/hosts/host-rows.ts';
import { revokeJoinTokens } from '../../fleet/join-tokens/join-tokens.ts';
import { findIntactPin } from '../../fleet/pins/host-keys.ts';
import { withPoolIdentities } from '../../fleet/pools/pool-identities.ts';
import { findMember, type Pool, writeMember } from '../../fleet/pools/pool-rows.ts';
import { type HostEntry, nullIfNever } from '../../fleet/registry/host-entry.ts';
import { toTimeOrNull } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { keepDependents } from '../../secrets/dependents/keep-dependents.ts';
import { countDeparture } from '../../secrets/phases/departed-hosts.ts';
import { markCallersGone } from '../../secrets/shared-tokens/caller-hosts.ts';
import { handInEvidence } from '../../secrets/shared-tokens/departed-evidence.ts';
import { clearDeparted } from './former-members.ts';

/**
 * A host that has `stopped` has left, but keeps its key to return with. `stillRunning`: the names of the services that
 * outlive an orderly leave.
 */
export async function depart(
  hub: Using<'evidence'>,
  tx: Tx,
  entry: HostEntry,
  pool: Pool,
  how: 'left' | 'stopped' | 'expired',
  actor: Actor,
  stillRunning: readonly string[] = [],
): Promise<void> {
  const { vault } = hub;
  const { id } = entry;
  const state = how === 'stopped' ? 'left' : how;
  const host = await readHost(tx, vault, id);
  const { incarnation } = host;
  const joined_by =
    (state === 'left'
      ? (await findIntactPin(tx, vault, id))?.fingerprint
      : (await findMember(tx, vault, id))?.joined_by) ?? null;
  await handInEvidence(hub, tx, entry, pool.name, state === 'left');
  await countDeparture(hub, tx, entry);
  if (how === 'left' && stillRunning.length === 0) await markCallersGone(hub, tx, entry);
  // With `pool expire`, an operator says that the machines are gone.
  await keepDependents(hub, tx, id, how === 'expired' && actor !== hubActor ? 'ended' : state, stillRunning);
  // A host that returns gets the identities that its pool has then.
  await updateHost(tx, vault, { ...withPoolIdentities(host, { from: pool }), status: 'removed' });
  await writeMember(tx, vault, { host: id, pool: pool.name, state, since: hub.clock.now(), incarnation, joined_by });
  await revokeJoinTokens(tx, [id]);
  if (how === 'left') await clearDeparted(hub, tx, id);
  else await tx.deleteFrom('host_keys').where('host', '=', id).where('state', '<>', 'pinned').execute();
  await deleteReports(tx, [id]);
  const lastSeenAt = toTimeOrNull(nullIfNever(entry.lastSeenAt));
  await auditChange(hub, tx, actor, state === 'left' ? 'host.left' : 'host.expired', id, {
    pool: pool.name,
    incarnation,
    lastSeenAt,
  });
}

export async function deleteReports(tx: Tx, hosts: readonly string[]): Promise<void> {
  for (const table of ['liveness', 'inventories', 'host_reports', 'host_scans'] as const)
    await tx.deleteFrom(table).where('host', 'in', hosts).execute();
}
