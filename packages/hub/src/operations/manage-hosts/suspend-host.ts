/** Suspends and resumes hosts. A suspended host is rejected, but stays in the registry. */

import { RollcallError } from '@rollcall/core/errors';
import { decideRestoredHost } from '@rollcall/core/pins';
import type { HostChangeAnswer } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { writeLiftedBan } from '../../continuity/trust-changes/lifted-bans.ts';
import type { Tx } from '../../database/schema.ts';
import { type HostRecord, readHost, updateHost } from '../../fleet/hosts/host-rows.ts';
import { type RevokedJoinTokens, revokeTokenOfHost } from '../../fleet/join-tokens/join-tokens.ts';
import type { Caches, Using } from '../../hub.ts';
import { describeUnrevocable } from '../../keys/certificates/certificates.ts';
import { warnOfLostCertificates } from '../../keys/revocations/list-gaps.ts';
import { gapOf } from '../../secrets/assignments/hosts-ahead.ts';
import { issueAllAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { commitChange } from '../../transactions/refresh.ts';

export async function suspendHost(hub: Caches, id: string, actor: Actor): Promise<HostChangeAnswer> {
  let revoked: RevokedJoinTokens = {};
  const answer = await change(hub, id, { action: 'host.suspended', actor }, async (tx, host) => {
    if (host.status !== 'active') throw new RollcallError('host_not_active', { host: id, status: host.status });
    revoked = await revokeTokenOfHost(hub, tx, id, actor);
    return { ...host, status: 'suspended' };
  });
  const lost = await warnOfLostCertificates(hub, hub.db);
  return { ...answer, ...revoked, ...lost, ...(await describeUnrevocable(hub.db, id, hub.clock.now())) };
}

/** The host gets new assignments, because they may have changed while it was suspended. */
export function resumeHost(hub: Using<'evidence'>, id: string, actor: Actor): Promise<HostChangeAnswer> {
  return change(hub, id, { action: 'host.resumed', actor }, async (tx, host) => {
    if (host.status !== 'suspended') throw new RollcallError('host_not_suspended', { host: id, status: host.status });
    const entry = hub.registry.get(id);
    const mayHaveNewer = (secret: string) =>
      entry !== undefined && gapOf(hub, { ...entry, status: 'active' }, secret) !== null;
    await issueAllAssignments(hub, tx, id, { keeps: mayHaveNewer });
    return { ...host, status: 'active' };
  });
}

/** The host stays evicted, but can rejoin. */
export function unbanHost(hub: Caches, id: string, actor: Actor): Promise<HostChangeAnswer> {
  return change(hub, id, { action: 'host.unbanned', actor }, async (_tx, host) => {
    if (host.banned !== 1) throw new RollcallError('host_not_banned', { host: id });
    return { ...host, banned: 0 };
  });
}

async function change(
  hub: Caches,
  id: string,
  { action, actor }: { readonly action: string; readonly actor: Actor },
  decide: (tx: Tx, host: HostRecord) => Promise<HostRecord>,
): Promise<HostChangeAnswer> {
  const after = await commitChange(hub, async (tx) => {
    const host = await readHost(tx, hub.vault, id);
    await hub.trust.readLiftedBans(tx);
    // Suspending an outdated row would not end the current incarnation, and resuming it would have no effect.
    const isEvicted = decideRestoredHost(hub.trust.record, host) === 'evict';
    const changed = await decide(tx, isEvicted ? { ...host, status: 'evicted' } : host);
    await updateHost(tx, hub.vault, changed);
    if (action === 'host.resumed')
      await writeLiftedBan(tx, hub.vault, hub.trust.record, { host: id, incarnation: changed.incarnation });
    await auditChange(hub, tx, actor, action, id);
    return changed;
  });
  hub.nudgeRotation();
  return { host: id, status: after.status, incarnation: after.incarnation, heldSecrets: [] };
}
