/**
 * The periodic cleanup for pools (named groups of hosts that join with a shared pool token). It deletes a replaced pool
 * token once its overlap with the new token has expired, and purges the rows of hosts that left or expired more than a
 * week ago. Until then, such a host can return with its key.
 */

import { RETURN_MS } from '@rollcall/core/internal/turnover';
import { auditChange, hubActor } from '../../audit/audit.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import { recordChange } from '../../database/changes.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, numberAbove } from '../../database/trust-row.ts';
import { findHost } from '../../fleet/hosts/host-rows.ts';
import { openLease } from '../../fleet/leases/lease-rows.ts';
import {
  deleteMember,
  findMembers,
  listPools,
  type Member,
  type Pool,
  readablePools,
  readPool,
  writeMember,
  writePool,
} from '../../fleet/pools/pool-rows.ts';
import { type Purged, purgedRecord, readPurged } from '../../fleet/pools/purged-hosts.ts';
import { deleteJoinOf, deleteJoinsOfOtherTokens } from '../../fleet/pools/used-joins.ts';
import type { Basics, Using } from '../../hub.ts';
import { findAssignments } from '../../secrets/assignments/assignments.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { deleteReports } from './depart.ts';
import { clearDeparted } from './former-members.ts';

const HOSTS_PER_TRANSACTION = 200;

/**
 * Deletes expired replaced tokens, and purges up to 200 departed hosts. Returns whether the batch was full, in which
 * case more hosts may be due. `fence` aborts the purge if this replica is no longer the leader.
 */
export async function cleanUpPools(hub: Using<'pools'>, fence?: Fence): Promise<boolean> {
  const { db, vault } = hub;
  const nowMs = hub.clock.now();
  for (const { name, tokens } of hub.pools.all()) {
    const [, replaced] = tokens;
    if (replaced === undefined || replaced.expiresAtMs > nowMs) continue;
    // A backup may contain this token with its original lifetime. Deleting the token adds its revocation to the trust
    // record, so that a restore cannot make it valid again.
    await commitChange(hub, async (tx) => {
      const pool = await readPool(tx, vault, name);
      await writePool(tx, vault, { ...pool, tokens: pool.tokens.filter(({ id }) => id !== replaced.id) });
      await auditChange(hub, tx, hubActor, 'pool.token_revoked', name, { issuedBy: replaced.issuedBy });
    });
  }
  await sweepJoins(hub);
  const beforeMs = nowMs - RETURN_MS;
  const due = await db
    .selectFrom('pool_members')
    .select('host')
    .where('state', 'in', ['left', 'expired', 'purged'])
    .where('since', '<', beforeMs)
    .where((e) =>
      e.or([
        e('state', '<>', 'purged'),
        e.not(e.exists(e.selectFrom('hosts').select('id').whereRef('id', '=', 'pool_members.host'))),
      ]),
    )
    // Skip hosts with unexpired certificates, because revocation lists need those rows.
    .where((e) =>
      e.not(
        e.exists(
          e
            .selectFrom('certificates')
            .select('serial')
            .whereRef('certificates.host', '=', 'pool_members.host')
            .where('not_after', '>', nowMs),
        ),
      ),
    )
    .limit(HOSTS_PER_TRANSACTION)
    .execute();
  if (due.length === 0) return false;
  await transact(db, async (tx) => {
    await fence?.(tx);
    let purged = await readPurged(tx, vault, nowMs);
    const ids = due.map(({ host }) => host);
    for (const member of (await findMembers(tx, vault, ids)).values()) {
      if (member !== 'unreadable' && member.state !== 'member' && member.since < beforeMs)
        purged = await purge(hub, tx, member, purged);
    }
    await purgedRecord.write(tx, vault, purged);
    // Add a new change first. The newest row in `changes` must not be deleted, because the next number follows from it.
    await recordChange(tx);
    await tx
      .deleteFrom('changes')
      .where('host', 'in', ids)
      .where('host', 'not in', tx.selectFrom('hosts').select('id').where('id', 'in', ids))
      .execute();
  });
  return due.length === HOSTS_PER_TRANSACTION;
}

/**
 * Deletes the records of joins with pool tokens that no longer exist. Runs only after the set of tokens has changed,
 * and deletes nothing while any pool is damaged.
 */
async function sweepJoins({ db, vault, pools }: Using<'pools'>): Promise<void> {
  const idsOf = (all: readonly Pool[]): string[] => all.flatMap(({ tokens }) => tokens.map(({ id }) => id));
  const current = idsOf(pools.all()).join();
  if (current === pools.sweptTokens) return;
  await transact(db, async (tx) => {
    const stored = await listPools(tx, vault);
    const readable = readablePools(stored);
    if (readable.length === stored.size) await deleteJoinsOfOtherTokens(tx, idsOf(readable));
  });
  pools.sweptTokens = current;
}

/**
 * Deletes a departed host's rows. Returns `before`, raised to the host's incarnation, revisions, fencing number and
 * departure time, so that a later host with the same id never reuses a number. If the host's own row is damaged or is
 * not marked as removed, deletes only its pool membership.
 */
async function purge(
  hub: Basics,
  tx: Tx,
  { host: id, pool, incarnation, since }: Member,
  before: Purged,
): Promise<Purged> {
  const { vault } = hub;
  const host = await awaitOrUnreadable(findHost(tx, vault, id));
  await deleteMember(tx, id);
  if (host === 'unreadable' || (host !== undefined && host.status !== 'removed')) return before;
  const unknown = numberAbove(hub.clock.now());
  const revisions = (await findAssignments(tx, vault, id)).map(({ assignment }) =>
    assignment === 'unreadable' ? unknown : assignment.revision,
  );
  const row = await tx.deleteFrom('leases').where('host', '=', id).returningAll().executeTakeFirst();
  const lease = row && openLease(vault, row).lease;
  await clearDeparted(hub, tx, id);
  await deleteReports(tx, [id]);
  for (const table of ['certificates', 'assignments', 'restart_turns'] as const)
    await tx.deleteFrom(table).where('host', '=', id).execute();
  // Keep the host's row if the machine knows a master key, because nothing else records that.
  if (host?.known_master_version === null) await tx.deleteFrom('hosts').where('id', '=', id).execute();
  else if (host !== undefined)
    await writeMember(tx, vault, { host: id, pool, incarnation, since, state: 'purged', joined_by: null });
  await deleteJoinOf(tx, pool, id);
  return {
    incarnation: Math.max(before.incarnation, incarnation ?? 0, host?.incarnation ?? 0),
    revision: Math.max(before.revision, ...revisions),
    fencingNumber: Math.max(before.fencingNumber, lease === 'unreadable' ? unknown : (lease?.fencingNumber ?? 0)),
    departedAtMs: Math.max(before.departedAtMs, since),
  };
}
